import { DamageError } from '../../base/object-store/store.ts';
import type { TierPointer } from '../../core/metadata/tiers.ts';
import type { PartitionObjects } from './partition-objects.ts';

/** Makes sure that the bucket still has the objects for the next eviction of one replica. */
export class EvictionCheck {
  /** Whether the bucket lacked one when it last answered. */
  hasFoundDamage = false;
  readonly #objects: PartitionObjects;
  /** The chunks that earlier attempts have found. A first eviction may need thousands. */
  readonly #found = new Set<string>();

  constructor(objects: PartitionObjects) {
    this.#objects = objects.uncached;
  }

  /**
   * Returns the largest timestamp in the chunks of a range.
   *
   * @throws StoreError, and `DamageError` for a lost object
   */
  async run(pointer: TierPointer, from: number, to: number): Promise<number> {
    const objects = this.#objects;
    let maxTimestampMs = -1;
    const foundEarlier: string[] = [];
    try {
      const chunks = objects.chunks(
        await objects.rootOf(pointer),
        ({ baseOffset, endOffset }) => endOffset > from && baseOffset < to,
      );
      for await (const chunk of chunks) {
        if (this.#found.has(chunk.name)) foundEarlier.push(chunk.name);
        else await objects.index(chunk);
        this.#found.add(chunk.name);
        maxTimestampMs = Math.max(maxTimestampMs, chunk.maxTimestampMs);
      }
      if (foundEarlier.length > 0) await this.#confirm(foundEarlier);
    } catch (error) {
      this.hasFoundDamage ||= error instanceof DamageError;
      throw error;
    }
    this.hasFoundDamage = false;
    this.#found.clear();
    return maxTimestampMs;
  }

  /** An earlier attempt may be days old. */
  async #confirm(names: readonly string[]): Promise<void> {
    const { bucket, folder } = this.#objects;
    const listed = await bucket.list(folder);
    const lost = names.find((name) => !listed.has(name));
    if (lost === undefined) return;
    this.#found.delete(lost);
    throw new DamageError(folder + lost, 'is missing in the bucket');
  }
}
