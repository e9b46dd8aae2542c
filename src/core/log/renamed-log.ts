import { SerialQueue } from '../../base/env/concurrency.ts';
import { isHiddenName } from '../../base/model/hidden-name.ts';
import { offset, partitionName, type TopicId, type TopicPartition } from '../../base/model/ids.ts';
import { BadSectorError } from './disk/bad-sectors.ts';
import { LogCorruptError } from './disk/disk-health.ts';
import type { LogCheckpoint } from './format/checkpoints.ts';
import { Log } from './log.ts';
import { type LogIdentity, logIdentity } from './log-identity.ts';
import type { LogShared } from './log-shared.ts';
import { emptyLog, type LogContent, newDerived } from './log-state.ts';
import { recoverLog } from './recovery/log-recovery.ts';

/** A smaller log is read again in less time than it takes to save its indexes and snapshots. */
const SAVED_FROM_BYTES = 1024 * 1024;

export interface RenameDeps {
  /** The data directory. */
  readonly root: string;
  readonly shared: LogShared;
  /** Runs work on files, for a few logs at a time. */
  limited<T>(work: () => Promise<T>): Promise<T>;
}

/**
 * A log on its way to another name: it is closed, its folder is renamed, and it is recovered there
 * as after a restart. It has a checkpoint all the time, under the name that its folder has.
 */
export class RenamedLog {
  readonly topicId: TopicId;
  /**
   * Runs the steps in order, as the log may get yet another name, or be deleted, before it is open
   * again.
   */
  readonly queue: SerialQueue = new SerialQueue();
  /** How many names it was given. */
  steps = 0;
  readonly #deps: RenameDeps;
  #log: Log;
  #place: TopicPartition;

  constructor(log: Log, deps: RenameDeps) {
    this.topicId = log.topicId;
    this.#deps = deps;
    this.#log = log;
    this.#place = log.topicPartition;
  }

  get log(): Log {
    return this.#log;
  }

  checkpoint(): LogCheckpoint | null {
    const checkpoint = this.#log.checkpoint();
    return checkpoint && { ...checkpoint, topicPartition: this.#place };
  }

  /**
   * Closes the log and renames its folder. When this resolves, the old name is durably free.
   *
   * @param areFree resolves when no other log has a folder of the old or the new name
   */
  async move(to: TopicPartition, areFree: Promise<unknown>): Promise<void> {
    const { root, shared, limited } = this.#deps;
    const [from, name] = [partitionName(this.#place), partitionName(to)];
    const log = this.#log;
    await areFree;
    await limited(() => log.close({ isInHurry: log.sizeInBytes < SAVED_FROM_BYTES }));
    await log.discard();
    if (isHiddenName(this.#place.topic) && !isHiddenName(to.topic)) {
      // An undelete is an arrival. After the rename a start could not tell that it was one.
      log.arriveAnew();
      await shared.checkpoints.save();
    }
    await limited(async () => {
      if ((await shared.files.stat(`${root}/${from}`)) === undefined) return;
      await shared.files.rename(`${root}/${from}`, `${root}/${name}`);
    });
    this.#place = to;
    // This also makes the new name of the folder durable.
    await shared.checkpoints.save();
  }

  /** Makes `log` the open log under the new name. */
  async reopen(): Promise<void> {
    const { root, shared, limited } = this.#deps;
    const identity = logIdentity(root, this.#place, this.topicId);
    const wasClean = this.checkpoint()?.isClean;
    // An erasure in the next log would not know that the journal has the records, too.
    await this.#log.leaveJournal();
    const content = await limited(() => this.#recover(identity));
    this.#log = new Log(identity, this.#log.config, shared, content);
    // Nothing may be appended while the checkpoints call the log clean.
    if (wasClean) await shared.checkpoints.save();
  }

  settled(): Promise<void> {
    return this.queue.run(async () => {});
  }

  /** As `Log.discard`. The folder has its last name when this resolves. */
  discard(): Promise<void> {
    return this.queue.run(() => this.#log.discard());
  }

  async #recover(identity: LogIdentity): Promise<LogContent> {
    const { shared } = this.#deps;
    const { files, reporter, clock } = shared;
    const { config, corruption } = this.#log;
    const { folder } = identity;
    const name = partitionName(this.#place);
    const checkpoint = this.checkpoint();
    const derived = () => newDerived(identity, config, shared);
    const damaged = (problem: string): LogContent => ({
      recovered: {
        ...emptyLog(derived()),
        logStartOffset: checkpoint?.logStartOffset ?? offset(0),
      },
      corrupt: { problem, checkpoint },
    });
    if (corruption !== null) return damaged(corruption);
    try {
      if ((await files.stat(folder)) === undefined) {
        if (checkpoint === null) return { recovered: emptyLog(derived()) };
        throw new LogCorruptError(`folder ${folder} is missing`);
      }
      const { indexIntervalBytes } = config;
      const recovered = await recoverLog(
        checkpoint ?? undefined,
        { folder, journaled: [], indexIntervalBytes, derived: derived(), nowMs: clock.wallMs() },
        { files, reporter, onScanned: () => {} },
      );
      return { recovered };
    } catch (error) {
      if (!(error instanceof LogCorruptError || error instanceof BadSectorError)) throw error;
      reporter.outOfService(name, error.message);
      return damaged(error.message);
    }
  }
}
