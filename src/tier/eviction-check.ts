import type { TierPointer } from '../metadata/tiers.ts';
import type { PartitionObjects } from './partition-objects.ts';

/** Makes sure that the bucket still has the chunks for the next eviction of one replica. */
export class EvictionCheck {
  readonly #objects: PartitionObjects;
  /** The chunks that earlier attempts have found. A first eviction may need thousands. */
  readonly #found = new Set<string>();

  constructor(objects: PartitionObjects) {
    this.#objects = objects;
  }

  /**
   * Returns the largest timestamp in the chunks from the pointer's `evictedTo` to `to`.
   *
   * @throws StoreError, and `DamageError` for a lost object
   */
  async run(pointer: TierPointer, to: number): Promise<number> {
    const { evictedTo } = pointer;
    const objects = this.#objects;
    const chunks = objects.chunks(
      await objects.rootOf(pointer),
      ({ baseOffset, endOffset }) => endOffset > evictedTo && baseOffset < to,
    );
    let maxTimestampMs = -1;
    for await (const chunk of chunks) {
      // An earlier eviction has checked one that begins before, and no disk could replace it now.
      if (chunk.baseOffset >= evictedTo && !this.#found.has(chunk.name))
        await objects.uncached.index(chunk);
      this.#found.add(chunk.name);
      maxTimestampMs = Math.max(maxTimestampMs, chunk.maxTimestampMs);
    }
    this.#found.clear();
    return maxTimestampMs;
  }
}
