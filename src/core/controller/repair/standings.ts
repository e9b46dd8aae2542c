import type { NodeId } from '../../../base/model/ids.ts';
import { isActive, type MetadataImage } from '../../metadata/image.ts';

/**
 * - `trusted`: it has been in service for long enough to get replicas.
 * - `steady`: for long enough to count as back, but it has been gone lately.
 * - `unsettled`: it has just come, or just left.
 * - `gone`: it is out of service, and has not been steady for `cluster.repair.delay.ms`.
 */
export type Standing = 'trusted' | 'steady' | 'unsettled' | 'gone';

const MAX_STEADY_MS = 60_000;
/** The wait for new replicas stops doubling at about an hour. */
const MAX_RELAPSES = 6;
/** A broker that has been in service for so many delays, a day by default, starts anew. */
const FORGIVEN_DELAYS = 96;

export const steadyMsOf = (delayMs: number): number => Math.min(MAX_STEADY_MS, delayMs / 15);

interface History {
  /** When it last came into service. */
  servingSinceMs: number;
  /** When it last was steady, or else when the clocks began. */
  steadyUntilMs: number;
  relapses: number;
}

/** How long each broker has been in or out of service, as the active controller has seen. Pure. */
export class Standings {
  readonly #histories = new Map<NodeId, History>();

  /** A new controller does not know how long anything has lasted, so all clocks begin again. */
  reset(image: MetadataImage, nowMs: number): void {
    this.#histories.clear();
    for (const nodeId of image.brokers.keys()) this.#historyOf(nodeId, nowMs);
  }

  follow(before: MetadataImage, after: MetadataImage, nowMs: number, delayMs: number): void {
    after.brokers.forEachChange(before.brokers, (nodeId, old, broker) => {
      // A replacement has the whole delay to come, and is not blamed for the old disk.
      if (broker === undefined || (broker.lostAs && !old?.lostAs)) this.#histories.delete(nodeId);
      if (broker === undefined) return;
      const history = this.#historyOf(nodeId, nowMs);
      if (isActive(old) === isActive(broker)) return;
      if (isActive(broker)) {
        if (nowMs - history.steadyUntilMs >= delayMs) history.relapses++;
        history.servingSinceMs = nowMs;
        return;
      }
      const servedMs = nowMs - history.servingSinceMs;
      if (servedMs >= steadyMsOf(delayMs)) history.steadyUntilMs = nowMs;
      if (servedMs >= FORGIVEN_DELAYS * delayMs) history.relapses = 0;
    });
  }

  of({ brokers }: MetadataImage, nodeId: NodeId, nowMs: number, delayMs: number): Standing {
    const [broker, history] = [brokers.get(nodeId), this.#histories.get(nodeId)];
    if (broker === undefined || history === undefined) return 'unsettled';
    if (!isActive(broker))
      return broker.state === 'fenced' && nowMs - history.steadyUntilMs >= delayMs
        ? 'gone'
        : 'unsettled';
    const times = (nowMs - history.servingSinceMs) / steadyMsOf(delayMs);
    if (times >= 2 ** Math.min(MAX_RELAPSES, history.relapses)) return 'trusted';
    return times >= 1 ? 'steady' : 'unsettled';
  }

  #historyOf(nodeId: NodeId, nowMs: number): History {
    const fresh = { servingSinceMs: nowMs, steadyUntilMs: nowMs, relapses: 0 };
    return this.#histories.get(nodeId) ?? this.#histories.set(nodeId, fresh).get(nodeId)!;
  }
}
