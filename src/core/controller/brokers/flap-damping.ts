import type { NodeId } from '../../../base/model/ids.ts';
import { isActive, type MetadataImage } from '../../metadata/image.ts';

const LONGEST_WAIT_MS = 600_000;
/** After this long without a relapse, a broker starts at the shortest wait again. */
const FORGOTTEN_MS = 3 * LONGEST_WAIT_MS;

/** Counts how often each broker has had the same trouble, so that it waits longer each time. */
export class RelapseCounter {
  readonly #latest = new Map<NodeId, { readonly count: number; readonly atMs: number }>();

  add(nodeId: NodeId, nowMs: number): void {
    const last = this.#latest.get(nodeId);
    const count = last !== undefined && nowMs - last.atMs < FORGOTTEN_MS ? last.count + 1 : 1;
    this.#latest.set(nodeId, { count, atMs: nowMs });
  }

  forget(nodeId: NodeId): void {
    this.#latest.delete(nodeId);
  }

  latest(nodeId: NodeId): { readonly count: number; readonly atMs: number } | undefined {
    return this.#latest.get(nodeId);
  }

  /** `firstMs`, doubled for each time after the first. */
  waitMs(nodeId: NodeId, firstMs: number): number {
    const count = this.#latest.get(nodeId)?.count ?? 1;
    return Math.min(firstMs * 2 ** (count - 1), LONGEST_WAIT_MS);
  }
}

/**
 * Lets a broker that stalls now and then wait longer after each fence, before it gets its
 * leaderships back. Each stall would otherwise stop its partitions for a session. Every node keeps
 * this in memory, so a new controller knows it, too. Times are monotonic, in ms.
 */
export class FlapDamping {
  readonly #stepMs: number;
  readonly #returns = new RelapseCounter();

  /** @param stepMs the wait after the second fence; it doubles with each further one */
  constructor(stepMs: number) {
    this.#stepMs = stepMs;
  }

  follow(before: MetadataImage, after: MetadataImage, nowMs: number): void {
    after.brokers.forEachChange(before.brokers, (nodeId, old, broker) => {
      if (old === undefined || old.brokerEpoch !== broker?.brokerEpoch) {
        this.#returns.forget(nodeId);
        return;
      }
      const hasServed = old.servedEpoch === old.brokerEpoch;
      if (hasServed && !isActive(old) && isActive(broker)) this.#returns.add(nodeId, nowMs);
    });
  }

  mayLead(nodeId: NodeId, nowMs: number): boolean {
    const last = this.#returns.latest(nodeId);
    if (last === undefined || last.count === 1) return true;
    return nowMs - last.atMs >= this.#returns.waitMs(nodeId, this.#stepMs / 2);
  }
}
