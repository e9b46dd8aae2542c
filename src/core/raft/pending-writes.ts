import { assert } from '../../base/model/assert.ts';
import type { Persist, ReceivedChunk } from './effects.ts';
import type { Entry, HardState } from './entry.ts';

/** One batch that the driver was asked to write. */
interface Write {
  readonly sequence: number;
  /** Index of the last log entry after this batch. */
  readonly lastIndex: number;
  /** How often the log had been truncated or replaced by then. */
  readonly truncations: number;
}

/** An action that waits until a batch is durable. */
interface Held {
  readonly sequence: number;
  run(): void;
}

/**
 * Tracks the writes that are not durable yet, and holds back what depends on them. A message that
 * others rely on leaves only when the state behind it would survive a crash.
 */
export class PendingWrites {
  /** The number of the newest batch that the driver was given. */
  #sequence = 0;
  #writes: Write[] = [];
  #held: Held[] = [];
  #truncations = 0;
  /** The log is durable up to here; `<=` the end of the log. */
  #persistedIndex: number;
  // The contents of the next batch.
  #hardState: HardState | null = null;
  #truncateFrom: number | null = null;
  #entries: readonly Entry[] = [];
  #chunk: ReceivedChunk | null = null;

  constructor(persistedIndex: number) {
    this.#persistedIndex = persistedIndex;
  }

  get persistedIndex(): number {
    return this.#persistedIndex;
  }

  hardState(state: HardState): void {
    this.#hardState = state;
  }

  append(entries: readonly Entry[]): void {
    this.#entries = [...this.#entries, ...entries];
  }

  /**
   * Truncates the log. An earlier write that completes no longer proves `index` or later durable.
   */
  truncateFrom(index: number): void {
    assert(this.#entries.length === 0, 'a batch cuts the log before it appends');
    this.#truncateFrom = Math.min(this.#truncateFrom ?? index, index);
    this.#truncations++;
    this.#persistedIndex = Math.min(this.#persistedIndex, index - 1);
  }

  chunk(chunk: ReceivedChunk): void {
    assert(
      this.#chunk === null && this.#entries.length === 0,
      'a batch holds one piece, or entries',
    );
    this.#chunk = chunk;
  }

  /** A snapshot has replaced the log. The state machine has everything up to `handedIndex`. */
  replaceAll(handedIndex: number): void {
    this.#truncations++;
    this.#persistedIndex = handedIndex;
  }

  /** Runs the action when everything written so far is durable: at once if it already is. */
  whenPersisted(run: () => void): void {
    if (this.#isDrafting()) this.#held.push({ sequence: this.#sequence + 1, run });
    else if (this.#writes.length > 0) this.#held.push({ sequence: this.#sequence, run });
    else run();
  }

  /** Returns everything since the last batch as a new one, or `null` if there is nothing. */
  flush(lastIndex: number): Persist | null {
    if (!this.#isDrafting()) return null;
    const batch: Persist = {
      kind: 'persist',
      sequence: ++this.#sequence,
      hardState: this.#hardState,
      truncateFrom: this.#truncateFrom,
      entries: this.#entries,
      chunk: this.#chunk,
    };
    this.#writes.push({ sequence: this.#sequence, lastIndex, truncations: this.#truncations });
    this.#hardState = null;
    this.#truncateFrom = null;
    this.#entries = [];
    this.#chunk = null;
    return batch;
  }

  /**
   * The batches up to this one are durable. A batch from before a truncation proves nothing about
   * the log as it is now: one of its entries may be durable, be about to be deleted by a later
   * batch, and be in the log again. The entry counts when that later batch is durable.
   */
  persisted(sequence: number): void {
    const isKnown = this.#writes.some((write) => write.sequence === sequence);
    assert(isKnown, 'what is durable was asked for, and is told once');
    const done = this.#writes.filter((write) => write.sequence <= sequence);
    this.#writes = this.#writes.filter((write) => write.sequence > sequence);
    for (const { truncations, lastIndex } of done) {
      if (truncations === this.#truncations)
        this.#persistedIndex = Math.max(this.#persistedIndex, lastIndex);
    }
    const held = this.#held.filter((one) => one.sequence <= sequence);
    this.#held = this.#held.filter((one) => one.sequence > sequence);
    for (const { run } of held) run();
  }

  #isDrafting(): boolean {
    return (
      this.#hardState !== null ||
      this.#truncateFrom !== null ||
      this.#entries.length > 0 ||
      this.#chunk !== null
    );
  }
}
