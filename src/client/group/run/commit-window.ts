import { packedGaps } from '../group-offset.ts';
import type { HeldPartition } from '../held-partition.ts';

/** Leaves room below `MAX_METADATA_BYTES` for the gaps that are added until the next check. */
const MAX_PACKED_BYTES = 3_000;
/** So many gaps fit however far apart they are, and any gaps within so many offsets. */
const SAFE_GAPS = 512;
const SAFE_OFFSETS = 8_192;
/** A check compresses the list, so its result holds for some added or finished records. */
const ADDED_BETWEEN_CHECKS = 256;
const FINISHED_BETWEEN_CHECKS = 32;

/** The unfinished records of a partition. */
interface Gaps {
  readonly held: HeldPartition;
  readonly size: number;
  /** Including those that are finished by now. */
  readonly addedCount: number;
  readonly oldest: { readonly offset: number } | undefined;
  toArray(): readonly { readonly offset: number }[];
}

/**
 * Lets a partition run ahead only as far as a commit's metadata can list its unfinished records.
 * Beyond that, the next owner would repeat finished ones. Pure.
 */
export class CommitWindow {
  #isOpen = true;
  /** The count of added records, or while closed of finished ones, at which to check again. */
  #checkAt = 0;

  isOpen(items: Gaps): boolean {
    const { size, addedCount, held } = items;
    // The gaps of an earlier commit add nothing to the next one.
    if (size < SAFE_GAPS || held.isReadingGaps) return true;
    const finishedCount = addedCount - size;
    if ((this.#isOpen ? addedCount : finishedCount) < this.#checkAt) return this.#isOpen;
    this.#isOpen = held.position - items.oldest!.offset < SAFE_OFFSETS || fits(items);
    this.#checkAt = this.#isOpen
      ? addedCount + ADDED_BETWEEN_CHECKS
      : finishedCount + FINISHED_BETWEEN_CHECKS;
    return this.#isOpen;
  }
}

const fits = (items: Gaps): boolean =>
  packedGaps(items.toArray().map(({ offset }) => offset)).length <= MAX_PACKED_BYTES;
