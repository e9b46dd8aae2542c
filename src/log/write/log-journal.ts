import { totalLength } from '../../codec/pieces.ts';
import type { JournalKey, JournalWrite } from '../format/journal-format.ts';
import type { LogShared } from '../log-shared.ts';
import type { LogState } from '../log-state.ts';
import type { Segment } from '../segment/segment.ts';
import { type JournalUser, SMALL_COMMIT_BYTES } from './commit-journal.ts';

/** With more than this only in the journal, a log writes its files to free the memory. */
const JOURNALED_BYTES_MAX = 256 * 1024;
/** A longer pause between two cycles ends a streak. */
const STREAK_PAUSE_MS = 250;

/** Commits the queued batches of one log to the journal that all logs of the directory share. */
export class LogJournal {
  readonly #owner: JournalUser;
  readonly #key: JournalKey;
  readonly #journal: LogShared['journal'];
  readonly #state: LogState;
  readonly #shared: Pick<LogShared, 'clock' | 'config'>;
  /** How many cycles have followed each other closely, and when the last began. */
  #streak = 0;
  #lastCycleMs = 0;

  constructor(owner: JournalUser, key: JournalKey, shared: LogShared, state: LogState) {
    this.#owner = owner;
    this.#key = key;
    this.#journal = shared.journal;
    this.#state = state;
    this.#shared = shared;
  }

  /**
   * Whether the log is busy, and little is queued. A log that seldom commits would write most of
   * its commits twice, and an idle broker would have to make a journal for each.
   */
  get isWorthwhile(): boolean {
    const { journalCommitsMin } = this.#shared.config;
    if (journalCommitsMin === 0 || this.#streakSoFar + 1 < journalCommitsMin) return false;
    const { active } = this.#state;
    if (active === undefined) return false;
    return active.sizeInBytes - active.writtenBytes - active.journaledBytes <= SMALL_COMMIT_BYTES;
  }

  /** Call it when a cycle begins, wherever it commits. */
  countCycle(): void {
    this.#streak = this.#streakSoFar + 1;
    this.#lastCycleMs = this.#shared.clock.monotonicMs();
  }

  /** Whether the journal may take what is queued now. */
  // Hot path: called for each log in each cycle when many logs are written to.
  get mayCommit(): boolean {
    return this.#journal.hasRoom && this.#tail !== undefined;
  }

  /**
   * Commits what is queued now and returns its size; `null` if it must go into the files. Runs in
   * the lane of the log. It does not check again whether the journal has room: otherwise a thousand
   * logs could all turn to their files at once.
   */
  async commit(): Promise<number | null> {
    const tail = this.#tail;
    if (tail === undefined) return null;
    const entry = this.#take(tail);
    await this.#journal.append(this.#owner, entry);
    return entry.bytes;
  }

  /** Writes to the files what is only in the journal, so that it can leave the memory. */
  settle(): void {
    if (this.#owner.isSettled) return;
    this.#owner.settleJournal().catch(() => {
      // The data directory is out of service, which was reported.
    });
  }

  /** Cancels this log's entries in the journal. The files must have all their bytes. */
  async void(): Promise<void> {
    if (!this.#journal.holds(this.#owner)) return;
    await this.#journal.append(this.#owner, { kind: 'void', ...this.#key });
  }

  get #streakSoFar(): number {
    const pauseMs = this.#shared.clock.monotonicMs() - this.#lastCycleMs;
    return pauseMs > STREAK_PAUSE_MS ? 0 : this.#streak;
  }

  /**
   * The active segment if the journal may take its queued batches. No other segment may have
   * anything left to write.
   */
  get #tail(): Segment | undefined {
    const { segments, active } = this.#state;
    if (active === undefined || !mayJournal(active)) return undefined;
    const isAlone = segments.length === 1 || segments[segments.length - 2]!.isFinished;
    return isAlone ? active : undefined;
  }

  /**
   * Takes the queued batches that the journal does not have. From now on they count as journaled.
   */
  #take(tail: Segment): JournalWrite {
    const chunks = tail.queue.slice(tail.journaledChunks);
    const bytes = totalLength(chunks);
    const position = tail.writtenBytes + tail.journaledBytes;
    tail.journaledChunks = tail.queue.length;
    tail.journaledBytes += bytes;
    const { baseOffset: segmentBase } = tail;
    return { kind: 'write', ...this.#key, segmentBase, position, chunks, bytes };
  }
}

/**
 * Whether the journal may hold the queued batches of the active segment for a while. The file must
 * exist durably, and must be fsynced up to where the batches begin.
 */
const mayJournal = (active: Segment): boolean =>
  active.isNamed &&
  active.syncedBytes === active.writtenBytes &&
  active.queue.length > active.journaledChunks &&
  active.sizeInBytes - active.writtenBytes <= JOURNALED_BYTES_MAX;
