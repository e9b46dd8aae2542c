import { SerialQueue } from '../../../base/env/concurrency.ts';
import type { Offset, TopicId } from '../../../base/model/ids.ts';
import type { DurablePoint } from '../format/checkpoints.ts';
import type { LogIdentity } from '../log-identity.ts';
import type { Checkpointable, LogShared } from '../log-shared.ts';
import type { LogState } from '../log-state.ts';
import type { JournalUser } from './commit-journal.ts';
import type { Flushable } from './flusher.ts';
import { LogDisk } from './log-disk.ts';
import { LogJournal } from './log-journal.ts';
import type { BehindLog } from './write-behind.ts';
import type { HandleHolder } from './write-handles.ts';

/** With this much only in the journal, a log writes its file at once to free the memory. */
const BEHIND_BYTES_MAX = 256 * 1024;

/**
 * Makes the appended batches of one log durable. The flusher has it take all that is queued to the
 * commit journal or to the segment files. The writer then raises the flushed offset.
 *
 * All work on the files of the log runs in the writer's serial queue, one piece at a time. Commits
 * to the journal run outside it, and only beside writes of what the journal already has.
 */
export class LogWriter implements Flushable, Checkpointable, HandleHolder, JournalUser, BehindLog {
  readonly topicId: TopicId;
  /** Only work in the serial queue may use it. */
  readonly disk: LogDisk;
  readonly #shared: LogShared;
  readonly #state: LogState;
  readonly #journal: LogJournal;
  readonly #queue = new SerialQueue();
  readonly #folderIsFree: Promise<void>;
  readonly #onFlushed: (flushedOffset: Offset) => void;
  /** While an older log still has the folder: whether the flusher has asked for a cycle. */
  #putOff: { isDue: boolean } | null = { isDue: false };
  /** Some acknowledged records may not be fsynced. */
  #isUnsynced = false;
  /** The pieces of work in the serial queue that no commit to the journal may run beside. */
  #exclusive = 0;

  constructor(
    identity: LogIdentity,
    shared: LogShared,
    state: LogState,
    log: { readonly folderIsFree: Promise<void>; onFlushed(flushedOffset: Offset): void },
  ) {
    const { topicId, topicPartition } = identity;
    this.topicId = topicId;
    this.#shared = shared;
    this.#state = state;
    this.#folderIsFree = log.folderIsFree;
    const resume = (): void => {
      if (this.#putOff!.isDue) shared.flusher.schedule(this);
      this.#putOff = null;
    };
    log.folderIsFree.then(resume, resume);
    this.#onFlushed = log.onFlushed;
    this.disk = new LogDisk(identity, shared, this, state.segments.length > 0);
    const key = { topicId, partition: topicPartition.partition };
    this.#journal = new LogJournal(this, key, shared, state);
    state.tail.onHeldUp = () => shared.writeBehind.soon(this);
  }

  flushCycle(): Promise<void> {
    // To wait here would take one of the flusher's few places from all other logs.
    if (this.#putOff !== null) {
      this.#putOff.isDue = true;
      return Promise.resolve();
    }
    return this.run(() => this.#writeCycle());
  }

  // Hot path: called for each log that has something to write.
  commitToJournal(): boolean {
    const state = this.#state;
    if (state.config.durability !== 'durable' || this.#isUnsynced) return false;
    if (this.#exclusive > 0 || state.isIdle) return false;
    const { generation, logEndOffset } = state;
    const isTaken = this.#journal.commit(() => {
      // As with files, a commit that a truncation has overtaken does not count.
      if (generation !== state.generation) return;
      state.journaled(logEndOffset);
      this.#raiseFlushed(logEndOffset);
    });
    if (!isTaken) return false;
    const { writeBehind } = this.#shared;
    if (state.active!.journaledBytes >= BEHIND_BYTES_MAX) writeBehind.soon(this);
    else writeBehind.later(this);
    return true;
  }

  writeBehind(): Promise<void> {
    return this.#inQueue(() => this.#writeJournaled({ isDurable: false }));
  }

  settleJournal(): Promise<void> {
    return this.#inQueue(() => this.#writeJournaled({ isDurable: true }));
  }

  get isBusy(): boolean {
    return this.#queue.isBusy;
  }

  /** Closes the file that is open for writing. The next write opens it again. */
  async releaseHandle(): Promise<void> {
    try {
      // Closing the file must not wait for a commit, as the journal may be waiting for this very
      // handle.
      await this.#inQueue(() => this.disk.releaseHandle().finally(this.#shared.stalls.begin()));
    } catch {
      // The data directory is out of service, which was reported.
    }
  }

  snapshotSoon(): void {
    this.#state.bytesSinceSnapshot = Number.POSITIVE_INFINITY;
    this.#shared.checkpoints.changed(this);
  }

  /** Saves derived state and indexes before the checkpoints are written. */
  async prepareCheckpoint(): Promise<void> {
    // Indexes are saved only together with a snapshot, as an unclean start reads everything after
    // it.
    if (!this.#isSnapshotDue) return;
    await this.run(async () => {
      const { active, derived, logEndOffset } = this.#state;
      if (!this.#isSnapshotDue || !active?.isNamed || this.#state.isIdle) return;
      // During a truncation the derived state still includes batches beyond the end.
      if (this.#state.isTruncating) return;
      const isForced = !Number.isFinite(this.#state.bytesSinceSnapshot);
      this.#state.bytesSinceSnapshot = 0;
      await this.disk.saveSnapshot(logEndOffset, derived.snapshot());
      await this.disk.saveIndexes(active);
      // Recovery trusts no snapshot above the checkpoint, which a quiet log may not reach for days.
      if (isForced) await this.flushDurably();
    });
  }

  /**
   * Runs work in the serial queue, after the commits that are on their way to the journal. No other
   * commit begins meanwhile. An error takes the data directory out of service.
   */
  run(work: () => Promise<void>): Promise<void> {
    const { pending } = this.#journal;
    this.#exclusive++;
    return this.#inQueue(async () => {
      if (pending !== null) await pending;
      await work();
      // After a failure the state of the files is unknown, so no commit may follow.
      this.#exclusive--;
    });
  }

  /** In the serial queue: writes and fsyncs all that is queued, whatever the topic asks. */
  flushDurably(): Promise<void> {
    return this.#writeCycle({ isDurable: true });
  }

  /**
   * In the serial queue, before a truncation: writes all that is queued without counting it as
   * flushed, and cancels the entries in the journal. The bytes must be durable before the journal
   * forgets them.
   */
  async drain(): Promise<void> {
    // If nothing was written yet, an older log may still occupy the folder.
    await this.#folderIsFree;
    const { bytes } = await this.disk.writeQueued(this.#state.segments, true);
    this.#shared.flusher.settled(bytes);
    await this.#journal.void();
  }

  /** Cancels the entries of this log in the journal. */
  voidJournal(): Promise<void> {
    return this.#journal.void();
  }

  /** Waits for running work and closes the files without writing. */
  abandon(): Promise<void> {
    this.#exclusive++;
    const { pending } = this.#journal;
    // This task also runs when the directory is out of service.
    return this.#queue.run(() => Promise.allSettled([pending]).then(() => this.release()));
  }

  /** In the serial queue: gives up what is queued and closes the files. */
  async release(): Promise<void> {
    this.#state.isReleased = true;
    this.#forgetUnsynced();
    const { segments, tail } = this.#state;
    tail.clear();
    this.#shared.writeBehind.forget(this);
    this.#shared.readAhead.forget(this.#state);
    for (const segment of segments) {
      for (const chunk of segment.queue.slice(segment.journaledChunks)) {
        this.#shared.flusher.settled(chunk.length);
      }
      segment.queue = [];
      await this.#shared.readers.forget(segment);
    }
    await this.disk.close();
  }

  get #isSnapshotDue(): boolean {
    return this.#state.bytesSinceSnapshot >= this.#shared.config.producerSnapshotBytes;
  }

  #inQueue(work: () => Promise<void>): Promise<void> {
    return this.#queue.run(() => this.#shared.health.guard(work));
  }

  /** Writes to the file only what the journal has, so that the journal can take more meanwhile. */
  async #writeJournaled({ isDurable }: { readonly isDurable: boolean }): Promise<void> {
    const state = this.#state;
    const { tail } = this.#journal;
    if (tail === null || state.isIdle) return;
    const { segment, point } = tail;
    // No commit waits for this, so nothing else would notice that the file hangs.
    const endWatch = this.#shared.stalls.begin();
    const bytes = await this.disk.writeJournaled(segment, isDurable).finally(endWatch);
    // A truncation waits in the serial queue, and may remove these batches.
    if (state.isTruncating) return;
    if (bytes > 0) state.tail.written(point.endOffset);
    if (isDurable) this.#raiseDurable(point);
  }

  async #writeCycle(
    options = { isDurable: this.#state.config.durability === 'durable' },
  ): Promise<void> {
    const state = this.#state;
    if (this.#state.isIdle || state.active === undefined) return;
    await this.#folderIsFree;
    if (!options.isDurable && !this.#isUnsynced) {
      this.#isUnsynced = true;
      await this.#shared.unsynced.add(this);
    }
    const { generation, logEndOffset } = state;
    const { point, bytes } = await this.disk.writeQueued(state.segments, options.isDurable);
    this.#shared.flusher.settled(bytes);
    if (options.isDurable && this.#state.config.durability === 'durable') this.#forgetUnsynced();
    // What was appended meanwhile is for the next cycle. If a truncation has begun, this cycle does
    // not count, as it may have flushed batches that are being removed.
    if (generation === state.generation) this.flushed(logEndOffset, point);
    for (const segment of [...state.segments]) {
      const isComplete = segment.queue.length === 0 && segment.syncedBytes === segment.sizeInBytes;
      if (segment === state.active || segment.isFinished || !isComplete) continue;
      await this.disk.finish(segment, state.epochs.format());
      this.#shared.readers.charge(segment);
      this.#shared.checkpoints.changed(this);
    }
  }

  #forgetUnsynced(): void {
    if (!this.#isUnsynced) return;
    this.#isUnsynced = false;
    this.#shared.unsynced.delete(this);
    this.#shared.checkpoints.changed(this);
  }

  /** In the serial queue: all below `endOffset` is in the files, and fsynced up to `point`. */
  flushed(endOffset: Offset, point: DurablePoint | null): void {
    const state = this.#state;
    if (state.durable === null) {
      const { baseOffset } = state.segments[0]!;
      this.#raiseDurable({ endOffset: baseOffset, segmentBase: baseOffset, position: 0 });
    }
    if (point !== null) this.#raiseDurable(point);
    state.tail.written(endOffset);
    this.#raiseFlushed(endOffset);
  }

  #raiseDurable(point: DurablePoint): void {
    if (this.#state.synced(point)) this.#shared.checkpoints.changed(this);
  }

  #raiseFlushed(endOffset: Offset): void {
    if (this.#state.flushed(endOffset)) this.#onFlushed(endOffset);
  }
}
