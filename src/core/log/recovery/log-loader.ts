import { forEachLimited } from '../../../base/env/concurrency.ts';
import {
  offset,
  partitionName,
  type TopicId,
  type TopicPartition,
} from '../../../base/model/ids.ts';
import { BadSectorError } from '../disk/bad-sectors.ts';
import { LogCorruptError, StorageError } from '../disk/disk-health.ts';
import type { RetiredFolders } from '../disk/retired-folders.ts';
import type { CleanStop, LogCheckpoint } from '../format/checkpoints.ts';
import { parseFolder, retiredFolder, TRUNCATED_TAILS_FILE } from '../format/file-names.ts';
import { idOf, type LogIdentity, logIdentity } from '../log-identity.ts';
import type { LogReports } from '../log-reports.ts';
import type { LogShared } from '../log-shared.ts';
import { type CorruptLog, emptyLog, type LogContent, newDerived } from '../log-state.ts';
import type { TopicLogConfig } from '../topic-config.ts';
import { readArrivals } from '../write/arrivals-file.ts';
import { readCheckpoints } from '../write/checkpoint-file.ts';
import {
  type FoundJournal,
  type JournaledLog,
  raisedCheckpoint,
  readJournal,
  removeJournal,
  replayJournal,
} from './journal-replay.ts';
import { recoverLog, TORN_TAIL } from './log-recovery.ts';
import { RecoveryProgress, type RecoveryState } from './recovery-progress.ts';
import { readTopicId } from './topic-id-file.ts';

const GIVEN_UP =
  'the commit journal is given up: acknowledged records may be lost, unless another replica has them';

/** Tells the loader which topics exist. */
export interface LoaderOwner {
  /**
   * Says what the folder of a partition is. A configuration means that its topic exists. `deleted`
   * means that the metadata has deleted the topic, so the folder is removed. `unknown` means that
   * the metadata does not know the topic; the folder is set aside and never deleted.
   */
  describe(
    topicPartition: TopicPartition,
    topicId: TopicId,
  ): TopicLogConfig | 'deleted' | 'unknown';
  /** Called with the progress while the directory opens. */
  onRecovery?(state: RecoveryState): void;
}

/** The log directory that is being opened. */
export interface OpeningDirectory {
  readonly retired: RetiredFolders;
  add(identity: LogIdentity, config: TopicLogConfig, content: LogContent): void;
}

export interface LoadedDirectory {
  /** Topics that may have lost acknowledged records when an earlier process crashed. */
  readonly lossyTopics: readonly TopicId[];
  /** See `LogDirectory.cleanStop`. */
  readonly cleanStop: CleanStop | undefined;
  readonly nextJournalNumber: number;
  readonly scannedBytes: number;
  /**
   * Removes the old journal, `cut-tails` and the deleted folders. The new checkpoints must be
   * durable first.
   */
  cleanUp(): Promise<void>;
}

/** What the data directory knows of the log in a folder. */
interface FoundFolder {
  readonly topicId: TopicId;
  readonly checkpoint: LogCheckpoint | undefined;
  readonly journal: FoundJournal;
}

/**
 * Loads a data directory at start. It reads the checkpoints and the commit journal, decides what
 * each folder is, and recovers the logs of the topics that exist.
 */
export class LogLoader {
  readonly #path: string;
  readonly #shared: LogShared;
  readonly #owner: LoaderOwner;
  readonly #directory: OpeningDirectory;
  readonly #retired: RetiredFolders;
  readonly #reporter: LogReports;
  /** The folders of the logs so far, by `idOf`. */
  readonly #opened = new Map<string, string>();

  constructor(path: string, shared: LogShared, owner: LoaderOwner, directory: OpeningDirectory) {
    this.#path = path;
    this.#shared = shared;
    this.#owner = owner;
    this.#directory = directory;
    this.#retired = directory.retired;
    this.#reporter = shared.reporter;
  }

  /** Recovers every log and adds it to the directory. */
  async load(): Promise<LoadedDirectory> {
    const path = this.#path;
    const { config, files, clock } = this.#shared;
    // The previous process may have died after it replaced the checkpoints, but before that was
    // durable. The steps below delete files by what the checkpoints say.
    await files.syncDirectory(path);
    const {
      logs: checkpoints,
      journal: journaled,
      unsyncedTopics,
      cleanStop,
    } = await readCheckpoints(files, path);
    const arrivalsOf = await readArrivals(this.#shared, path);
    for (const [name, each] of checkpoints)
      checkpoints.set(name, { ...each, arrivals: arrivalsOf(idOf(each)) });
    const journal = await readJournal(files, path, journaled);
    if (journal.torn !== null)
      this.#reporter.warn(journal.torn, journal.wasRemovedByOperator ? GIVEN_UP : TORN_TAIL);
    // Folders are emptied only after their new names are durable. An emptied folder under its old
    // name would look like a damaged log.
    const renamed = Promise.withResolvers<void>();
    this.#retired.holdUntil(renamed.promise);
    const folders: { name: string; topicPartition: TopicPartition }[] = [];
    const names = await files.list(path);
    await this.#shared.scratch.removeLeftOvers(names);
    for (const name of names) {
      const folder = parseFolder(name);
      if (folder?.kind === 'partition') folders.push({ name, ...folder });
      if (folder?.kind === 'deleted') this.#retired.removeLater(name);
      if (folder?.kind === 'damaged') this.#retired.keepDamaged(name, folder.id);
      if (folder?.kind === 'stray') this.#retired.noteStray(name);
    }
    const progress = new RecoveryProgress(folders.length, clock, this.#reporter, (state) =>
      this.#owner.onRecovery?.(state),
    );
    // A power cut may keep only one of the two: the new name of a folder, or the checkpoints that
    // have it.
    const byId = new Map([...checkpoints.values()].map((each) => [idOf(each), each]));
    await forEachLimited(folders, config.recoveryThreads, async ({ name, topicPartition }) => {
      const topicId = await this.#readTopicId(name, topicPartition, checkpoints.get(name));
      if (topicId !== undefined) {
        const found = { topicId, checkpoint: byId.get(idOf({ topicId, topicPartition })), journal };
        await this.#openFolder(name, topicPartition, found, progress);
      }
      progress.partitionDone();
    });
    for (const { name } of folders) checkpoints.delete(name);
    for (const checkpoint of checkpoints.values()) {
      if (this.#opened.has(idOf(checkpoint))) continue;
      const deleted = retiredFolder(
        partitionName(checkpoint.topicPartition),
        checkpoint.topicId,
        'delete',
      );
      // If that folder exists, the log was being deleted, and the checkpoints did not know it yet.
      if (!names.includes(deleted)) this.#addMissing(checkpoint);
    }
    return {
      lossyTopics: unsyncedTopics,
      cleanStop,
      nextJournalNumber: journal.nextNumber,
      scannedBytes: progress.state.scannedBytes,
      cleanUp: async () => {
        renamed.resolve();
        await removeJournal(files, path, journal);
        if (names.includes(TRUNCATED_TAILS_FILE))
          await files.removeFile(`${path}/${TRUNCATED_TAILS_FILE}`);
      },
    };
  }

  async #openFolder(
    name: string,
    topicPartition: TopicPartition,
    found: FoundFolder,
    progress: RecoveryProgress,
  ): Promise<void> {
    const { topicId } = found;
    const checkpoint = found.checkpoint && { ...found.checkpoint, topicPartition };
    const { partition } = topicPartition;
    const journaled = found.journal.writesOf({ topicId, partition });
    const { files, clock } = this.#shared;
    const identity = logIdentity(this.#path, topicPartition, topicId);
    const { folder } = identity;
    const config = this.#owner.describe(topicPartition, topicId);
    if (config === 'deleted') {
      await this.#retired.retire(name, topicId, 'delete');
      this.#retired.removeLater(retiredFolder(name, topicId, 'delete'));
      return;
    }
    if (config === 'unknown') {
      this.#reporter.warn({ folder: name, topicId }, 'set aside a folder of an unknown topic');
      await this.#completeStray(folder, { writes: journaled, checkpoint });
      await this.#retired.retire(name, topicId, 'stray');
      return;
    }
    const twin = this.#opened.get(idOf(identity));
    if (twin !== undefined) {
      throw new StorageError(
        `${folder} and ${twin} are the same partition of topic ${topicId}; move away the one that is a copy`,
      );
    }
    this.#opened.set(idOf(identity), folder);
    const settings = {
      folder,
      journaled,
      indexIntervalBytes: config.indexIntervalBytes,
      derived: newDerived(identity, config, this.#shared),
      nowMs: clock.wallMs(),
    };
    try {
      const recovered = await recoverLog(checkpoint, settings, {
        files,
        reporter: this.#reporter,
        onScanned: (bytes) => progress.scanned(bytes),
      });
      this.#directory.add(identity, config, { recovered });
    } catch (error) {
      if (!(error instanceof LogCorruptError || error instanceof BadSectorError)) throw error;
      this.#addDamaged(identity, config, {
        problem: error.message,
        checkpoint: raisedCheckpoint(checkpoint ?? null, { topicPartition, topicId }, journaled),
      });
    }
  }

  /**
   * Writes the journaled records into a folder that is set aside, so that it has all that was
   * acknowledged.
   */
  async #completeStray(folder: string, journaled: JournaledLog): Promise<void> {
    try {
      await replayJournal(this.#shared.files, folder, journaled);
    } catch (error) {
      if (!(error instanceof LogCorruptError)) throw error;
      this.#reporter.warn({ folder, err: error }, 'a folder that is set aside is damaged');
    }
  }

  /** The topic id of a folder. `undefined` if it was never finished; it is then removed. */
  async #readTopicId(
    name: string,
    topicPartition: TopicPartition,
    checkpoint: LogCheckpoint | undefined,
  ): Promise<TopicId | undefined> {
    const { files } = this.#shared;
    const describe = (id: TopicId) => {
      const config = this.#owner.describe(topicPartition, id);
      return typeof config === 'string' ? config : 'here';
    };
    const hints = { checkpointed: checkpoint?.topicId, describe };
    const ports = { files, reporter: this.#reporter };
    const topicId = await readTopicId(`${this.#path}/${name}`, hints, ports);
    if (topicId === undefined) await this.#retired.remove(name);
    return topicId;
  }

  /** Handles a checkpoint without a folder. If the topic still exists, its log is lost. */
  #addMissing(checkpoint: LogCheckpoint): void {
    const config = this.#owner.describe(checkpoint.topicPartition, checkpoint.topicId);
    if (typeof config === 'string') return;
    const identity = logIdentity(this.#path, checkpoint.topicPartition, checkpoint.topicId);
    const problem = `folder ${identity.folder} is missing, it was durable up to offset ${checkpoint.endOffset}`;
    this.#addDamaged(identity, config, { problem, checkpoint });
  }

  #addDamaged(identity: LogIdentity, config: TopicLogConfig, corrupt: CorruptLog): void {
    const partition = partitionName(identity.topicPartition);
    const { problem, checkpoint } = corrupt;
    this.#reporter.outOfService(partition, problem);
    const recovered = {
      ...emptyLog(newDerived(identity, config, this.#shared)),
      logStartOffset: checkpoint?.logStartOffset ?? offset(0),
    };
    this.#directory.add(identity, config, { recovered, corrupt });
  }
}
