import { hashOf, type ReaderParts } from './reader-parts.ts';
import type { RecordWalk } from './record-walk.ts';

const RECORDS_PER_STEP = 2_000;

/** Searches the log for the records that an earlier leader has blocked, as those are not stored. */
export class BlockedScan {
  readonly #parts: ReaderParts;
  #walk: RecordWalk | undefined;

  constructor(parts: ReaderParts) {
    this.#parts = parts;
  }

  /** Of the records that it has read ahead. */
  get bytes(): number {
    return this.#walk?.heldBytes ?? 0;
  }

  /** Whether it has still to find records, and memory for them. */
  get mayGoOn(): boolean {
    return this.#parts.jobs.scanOffset !== undefined && this.#parts.memory.mayScan;
  }

  forget(): void {
    this.#walk = undefined;
  }

  /** Looks at the next records. Rejects with `ApiError`. */
  async step(): Promise<void> {
    const { jobs, records, selector, blockedMarkers, memory, owner, events } = this.#parts;
    const walk = this.#walk ?? (await records.walkCommitted(jobs.scanOffset!));
    if (owner.signal.aborted) return;
    this.#walk = walk;
    for (let count = 0; count < RECORDS_PER_STEP && jobs.scanOffset !== undefined; count++) {
      const cursor = walk.seek(jobs.scanOffset, memory);
      if (cursor === undefined) {
        jobs.scanTo(walk.nextOffset);
        this.forget();
        break;
      }
      if (selector.isJob(cursor)) jobs.found(cursor.offset, hashOf(cursor.key));
      if (records.isMarker(cursor)) blockedMarkers.add(cursor.offset);
      jobs.scanTo(cursor.offset + 1);
    }
    if (jobs.scanOffset === undefined) this.forget();
    // A dying job that has waited for the search goes on with a save.
    if (jobs.hasDying) events.changed();
  }
}
