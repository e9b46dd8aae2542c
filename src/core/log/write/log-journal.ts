import { assert } from '../../../base/model/assert.ts';
import type { DurablePoint } from '../format/checkpoints.ts';
import type { JournalKey } from '../format/journal-format.ts';
import type { LogShared } from '../log-shared.ts';
import type { LogState } from '../log-state.ts';
import type { Segment } from '../segment/segment.ts';
import type { JournalUser } from './commit-journal.ts';

/** Where the newest entry of a log in the journal ends. */
export interface JournaledTail {
  readonly segment: Segment;
  readonly point: DurablePoint;
}

/** Commits the queued batches of one log to the journal that all logs of the directory share. */
export class LogJournal {
  readonly #owner: JournalUser;
  readonly #key: JournalKey;
  readonly #shared: Pick<LogShared, 'journal' | 'config' | 'flusher'>;
  readonly #state: LogState;
  #tail: JournaledTail | null = null;
  /** The bytes of the commits that are not durable yet. */
  #pendingBytes = 0;
  #lastCommit: Promise<void> = Promise.resolve();

  constructor(owner: JournalUser, key: JournalKey, shared: LogShared, state: LogState) {
    this.#owner = owner;
    this.#key = key;
    this.#shared = shared;
    this.#state = state;
  }

  /** `null` if the log has made no commit since it was opened or its entries were cancelled. */
  get tail(): JournaledTail | null {
    return this.#tail;
  }

  /** Resolves when the commits so far are durable; `null` if they are. */
  get pending(): Promise<void> | null {
    return this.#pendingBytes > 0 ? this.#lastCommit : null;
  }

  /**
   * Commits what is queued, if that is little and the journal may take it. Nothing else may be
   * writing those batches to the files, or have written any without an fsync.
   */
  // Hot path: called for each log that has something to write.
  commit(onDurable: () => void): boolean {
    const { journal, config, flusher } = this.#shared;
    const { active: segment, segments } = this.#state;
    if (segment === undefined || !segment.isNamed || !journal.hasCapacity) return false;
    if (segments.at(-2)?.isFinished === false) return false;
    const journaledTo = this.#tail?.segment === segment ? this.#tail.point.position : 0;
    const position = Math.max(segment.syncedBytes, journaledTo);
    assert(segment.writtenBytes <= position, 'the bytes before an entry are fsynced or journaled');
    const bytes = segment.sizeInBytes - position;
    // Pending commits count. Otherwise a fast stream of small appends would all be written twice.
    if (bytes === 0 || this.#pendingBytes + bytes > config.journalCommitMaxBytes) return false;
    const chunks = segment.queue.slice(segment.journaledChunks);
    segment.journaledChunks = segment.queue.length;
    segment.journaledBytes += bytes;
    const { baseOffset: segmentBase, endOffset } = segment;
    this.#tail = { segment, point: { endOffset, segmentBase, position: position + bytes } };
    this.#pendingBytes += bytes;
    const { topicId, partition } = this.#key;
    this.#lastCommit = journal.append(
      this.#owner,
      { kind: 'write', topicId, partition, segmentBase, position, chunks, bytes },
      () => {
        this.#pendingBytes -= bytes;
        flusher.settled(bytes);
        onDurable();
      },
    );
    return true;
  }

  /** Cancels this log's entries in the journal. The files must have all their bytes durably. */
  async void(): Promise<void> {
    const { journal } = this.#shared;
    this.#tail = null;
    if (journal.holds(this.#owner))
      await journal.append(this.#owner, { kind: 'void', ...this.#key });
  }
}
