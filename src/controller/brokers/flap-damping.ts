import { isActive, type MetadataImage } from '../../metadata/image.ts';
import type { NodeId } from '../../model/ids.ts';

const LONGEST_WAIT_MS = 600_000;
/** After this long without being fenced, a broker starts at the shortest wait again. */
const FORGOTTEN_MS = 3 * LONGEST_WAIT_MS;

/**
 * Lets a broker that stalls now and then wait longer after each fence, before it gets its
 * leaderships back. Each stall would otherwise stop its partitions for a session. Every node keeps
 * this in memory, so a new controller knows it, too. Times are monotonic, in ms.
 */
export class FlapDamping {
  readonly #stepMs: number;
  readonly #returns = new Map<NodeId, { readonly count: number; readonly atMs: number }>();

  /** @param stepMs the wait after the second fence; it doubles with each further one */
  constructor(stepMs: number) {
    this.#stepMs = stepMs;
  }

  follow(before: MetadataImage, after: MetadataImage, nowMs: number): void {
    after.brokers.forEachChange(before.brokers, (nodeId, old, broker) => {
      if (old === undefined || old.brokerEpoch !== broker?.brokerEpoch) {
        this.#returns.delete(nodeId);
        return;
      }
      const hasServed = old.servedEpoch === old.brokerEpoch;
      if (!hasServed || isActive(old) || !isActive(broker)) return;
      const last = this.#returns.get(nodeId);
      const count = last !== undefined && nowMs - last.atMs < FORGOTTEN_MS ? last.count + 1 : 1;
      this.#returns.set(nodeId, { count, atMs: nowMs });
    });
  }

  mayLead(nodeId: NodeId, nowMs: number): boolean {
    const last = this.#returns.get(nodeId);
    if (last === undefined || last.count === 1) return true;
    return nowMs - last.atMs >= Math.min(this.#stepMs * 2 ** (last.count - 2), LONGEST_WAIT_MS);
  }
}
