import type { PartitionReader } from '../consumer/partition-reader.ts';

/**
 * Tells whether a replay has missed tombstones in one partition. Pure.
 *
 * Compaction drops a tombstone after `delete.retention.ms`, and the leader knows from which offset
 * on it still has all. Nothing is missed while that offset is at most `seenTo`.
 */
export class TombstoneWatch {
  readonly #reader: Pick<PartitionReader, 'position' | 'unbrokenTo'>;
  #seenTo: number;
  /**
   * The reader has passed removed records, and the leader has not said yet that no tombstone was
   * among them.
   */
  #isInDoubt = false;

  /** @param seenTo below it, the replay has seen the tombstones of all records that it has read */
  constructor(reader: Pick<PartitionReader, 'position' | 'unbrokenTo'>, seenTo: number) {
    this.#reader = reader;
    this.#seenTo = seenTo;
  }

  get seenTo(): number {
    return this.#isInDoubt ? this.#seenTo : Math.max(this.#seenTo, this.#reader.unbrokenTo);
  }

  /** Whether the leader has to be asked now. Its response goes to `endCheck`. */
  beginCheck(): boolean {
    const reader = this.#reader;
    if (reader.position > this.seenTo && reader.position > reader.unbrokenTo) {
      this.#seenTo = this.seenTo;
      this.#isInDoubt = true;
    }
    // The response covers the gaps up to here.
    reader.unbrokenTo = reader.position;
    return this.#isInDoubt;
  }

  /** The replay has missed nothing, or has warned of it. */
  endCheck(tombstonesFrom: number): void {
    this.#isInDoubt = false;
    this.#seenTo = Math.max(this.#seenTo, tombstonesFrom);
  }
}
