import type { Offset } from '../../../base/model/ids.ts';

/** How many readers of one segment are remembered. */
const MAX_ENDS = 64;

/**
 * The positions where the last reads of a segment ended. A reader that continues there need not
 * search for its first batch. The index would lead to the batch before, which with large batches is
 * a quarter of what is read. The positions stay valid while the segment is open, as it is closed
 * before it is truncated.
 */
export class ReadEnds {
  /** By the offset of the batch that begins there, oldest first. */
  readonly #positions = new Map<Offset, number>();

  positionOf(offset: Offset): number | undefined {
    return this.#positions.get(offset);
  }

  add(offset: Offset, position: number): void {
    this.#positions.set(offset, position);
    if (this.#positions.size <= MAX_ENDS) return;
    for (const oldest of this.#positions.keys()) {
      this.#positions.delete(oldest);
      break;
    }
  }
}
