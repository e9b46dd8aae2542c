import { FIXED_BYTES } from '../../base/model/fixed-costs.ts';
import type { StateHolder } from '../../base/model/state-budget.ts';
import type { LogShared } from './log-shared.ts';
import type { LogState } from './log-state.ts';
import { indexHolder } from './segment/index-memory.ts';
import type { LogWriter } from './write/log-writer.ts';

const SEGMENT_BYTES = 256;
/** Of a leader epoch, or an arrival. */
const ENTRY_BYTES = 64;

/**
 * Charges a log and the indexes of its active segment to the node's budget. Derived states and
 * `SegmentReaders` charge their own memory.
 */
export class LogMemory {
  readonly #shared: LogShared;
  readonly #state: LogState;
  readonly #writer: LogWriter;
  readonly #replica: StateHolder;
  readonly #indexes: StateHolder;
  #isThinning = false;
  #isReleased = false;

  constructor(topic: string, shared: LogShared, state: LogState, writer: LogWriter) {
    this.#shared = shared;
    this.#state = state;
    this.#writer = writer;
    this.#replica = { kind: 'partitions', name: topic };
    this.#indexes = indexHolder(
      shared.budget.offHeap,
      () => state.active?.indexes,
      () => this.#thinSoon(),
    );
    this.charge();
  }

  // Hot path: called for each append.
  charge(): void {
    if (this.#isReleased) return;
    const { heap, offHeap } = this.#shared.budget;
    const { segments, epochs, arrivals, active } = this.#state;
    heap.charge(
      this.#replica,
      FIXED_BYTES.replica +
        segments.length * SEGMENT_BYTES +
        (epochs.entries.length + arrivals.length) * ENTRY_BYTES,
    );
    offHeap.charge(this.#indexes, active?.indexes?.memoryBytes ?? 0);
  }

  release(): void {
    this.#isReleased = true;
    this.#shared.budget.heap.release(this.#replica);
    this.#shared.budget.offHeap.release(this.#indexes);
  }

  /** In the serial queue, as a save or a truncation must not see the indexes change. */
  #thinSoon(): void {
    if (this.#isThinning) return;
    this.#isThinning = true;
    // After a failure the data directory is out of service, which was reported.
    this.#writer.run(() => this.#thin()).catch(() => {});
  }

  async #thin(): Promise<void> {
    this.#isThinning = false;
    const { active } = this.#state;
    if (this.#isReleased || !active?.indexes?.canThin) return;
    active.indexes = active.indexes.thinned();
    // The files still match the checkpoint. The next save replaces their content.
    active.savedOffsetEntries = 0;
    active.savedTimeEntries = 0;
    this.charge();
    await this.#shared.readers.forget(active);
  }
}
