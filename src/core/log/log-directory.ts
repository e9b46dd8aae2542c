import { nextTurn } from '../../base/env/abortable.ts';
import { forEachLimited, Semaphore, SerialQueue } from '../../base/env/concurrency.ts';
import type {
  Clock,
  FileSystem,
  Random,
  DiskSpace as Space,
  Timers,
} from '../../base/env/ports.ts';
import { randomId } from '../../base/env/random-id.ts';
import { assert } from '../../base/model/assert.ts';
import { isHiddenName } from '../../base/model/hidden-name.ts';
import {
  type Offset,
  type PartitionId,
  partitionName,
  type TopicId,
  type TopicPartition,
} from '../../base/model/ids.ts';
import type { StateBudget } from '../../base/model/state-budget.ts';
import { type Metrics, readGauge } from '../../base/telemetry/metrics.ts';
import { timedFile } from '../../base/telemetry/timed-file.ts';
import { LogCleaner } from './compaction/log-cleaner.ts';
import { newKeyWork } from './derived/key-work.ts';
import type { KeyIndex } from './derived/keys/key-index.ts';
import { DiskHealth } from './disk/disk-health.ts';
import { DiskProbe } from './disk/disk-probe.ts';
import { DiskSpace } from './disk/disk-space.ts';
import { RetiredFolders } from './disk/retired-folders.ts';
import { retryingFiles } from './disk/retrying-files.ts';
import { ScratchFiles } from './disk/scratch-files.ts';
import { StallWatch } from './disk/stall-watch.ts';
import type { CleanStop, LogCheckpoint } from './format/checkpoints.ts';
import { retiredFolder } from './format/file-names.ts';
import { Log } from './log.ts';
import type { LogConfig } from './log-config.ts';
import { type LogIdentity, logIdentity } from './log-identity.ts';
import type { LogReporter } from './log-reporter.ts';
import { LogReports } from './log-reports.ts';
import type { Checkpointable, LogShared } from './log-shared.ts';
import { emptyLog, type LogContent, newDerived } from './log-state.ts';
import { ReadAhead } from './read/read-ahead.ts';
import { ReadBuffers } from './read/read-buffers.ts';
import { readGates } from './read/read-gates.ts';
import { TailCache } from './read/tail-cache.ts';
import { type LoaderOwner, LogLoader } from './recovery/log-loader.ts';
import { Scrubber } from './recovery/scrubber.ts';
import { noRemoteLogs, type RemoteLogs } from './remote-logs.ts';
import { RenamedLog } from './renamed-log.ts';
import { SegmentReaders } from './segment/segment-readers.ts';
import type { TopicLogConfig } from './topic-config.ts';
import { CheckpointFile, type CheckpointSource } from './write/checkpoint-file.ts';
import { CommitJournal } from './write/commit-journal.ts';
import { Flusher } from './write/flusher.ts';
import { RetentionChecks } from './write/retention-checks.ts';
import { UnsyncedTopics } from './write/unsynced-topics.ts';
import { WriteBehind } from './write/write-behind.ts';
import { WriteHandles } from './write/write-handles.ts';

export interface LogDirectorySettings {
  /** The data directory. It exists, and this process has locked it. */
  readonly path: string;
  readonly config: LogConfig;
  /** How many logs write their files at a time: two less than the thread pool has threads. */
  readonly flusherConcurrency: number;
}

export interface LogDirectoryPorts {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Random;
  readonly files: FileSystem;
  readonly metrics: Metrics;
  readonly budget: StateBudget;
}

/** The owner of a log directory. It knows the topics, and is told of failures. */
export interface LogDirectoryOwner extends LoaderOwner {
  /** Retention keeps all records at or above this offset. */
  highWatermark(log: Log): Offset;
  /** Retention and compaction count ages up to this time. If it is null, nothing expires. */
  confirmedMs?(): number | null;
  /** The time of an arrival, if it is not the clock's. */
  latestMs?(): number | undefined;
  /** Compaction keeps all records at or above this offset. */
  compactableBelow?(log: Log): number;
  /** Called once, when the directory is out of service for good and refuses everything. */
  onFailure(error: Error): void;
  /** Called when a write or fsync has not ended after this time. */
  onFlushStall(stalledMs: number): void;
}

/**
 * Retention yields to the event loop after this many logs (a few ms). A log with nothing to delete
 * never yields by itself.
 */
const RETENTION_LOGS_PER_TURN = 1_000;
/** It also yields before a log with more producers than this. */
const MANY_PRODUCERS = 1_000;
/** How many logs save their indexes at a time before the checkpoints are written. */
const PREPARE_LIMIT = 2;
/** How many logs are closed at a time. Concurrent fsyncs cost little more than one. */
const CLOSED_AT_A_TIME = 64;
/** Fewer of those with many producers, as their snapshots are in memory meanwhile. */
const CROWDED_AT_A_TIME = 4;
const TIME_SEARCHES_AT_A_TIME = 16;
const LOOK_UPS_AT_A_TIME = 32;
const REBUILDS_AT_A_TIME = 4;
/**
 * How many logs are closed or recovered at a time for a new name. Other logs need the threads, too.
 */
const RENAMED_AT_A_TIME = 4;
/**
 * Time budget for saving indexes and snapshots at shutdown (six fsyncs per log). Docker kills a
 * process after 10 s.
 */
const SAVING_MS = 4_000;
/** How many idle files are closed at a time when there is no free file handle. */
const IDLE_FILES_TO_CLOSE = 16;

const isDeleted = ({ topicPartition }: Log): boolean => isHiddenName(topicPartition.topic);

/**
 * The logs of a broker in its data directory. It opens, recovers and flushes them, records in
 * the checkpoint file (`durable-marks`) what is durable, and deletes old segments. The caller first
 * checks the identity of the directory and locks it.
 */
export class LogDirectory {
  readonly #settings: LogDirectorySettings;
  readonly #ports: LogDirectoryPorts;
  readonly #owner: LogDirectoryOwner;
  readonly #reporter: LogReports;
  readonly #shared: LogShared;
  readonly #checkpointFile: CheckpointFile;
  readonly #logs = new Map<string, Log>();
  /** Logs whose checkpoints have changed since the timer last wrote the checkpoints. */
  readonly #changed = new Set<Checkpointable>();
  /**
   * Pending renames and deletions, by the old folder name in lower case: a disk may ignore case.
   */
  readonly #leaving = new Map<string, Promise<void>>();
  /** Logs that are not open under their new name yet, by that name. */
  readonly #renamed = new Map<string, RenamedLog>();
  readonly #renameQueues = Array.from({ length: RENAMED_AT_A_TIME }, () => new SerialQueue());
  #renameSteps = 0;
  readonly #retired: RetiredFolders;
  readonly #scrubber: Scrubber;
  readonly cleaner: LogCleaner<Log>;
  readonly probe: DiskProbe;
  readonly #retention: RetentionChecks;
  /**
   * The broker epoch and unchecked replicas saved at the last clean shutdown. The owner overwrites
   * this with the values for `close` to save. Undefined after a crash, and in the data of releases
   * before 0.4.0.
   */
  cleanStop: CleanStop | undefined;
  #isClosed = false;
  /** All logs are closed and durable. */
  #isClean = false;
  #lossyTopics: readonly TopicId[] = [];

  private constructor(
    settings: LogDirectorySettings,
    ports: LogDirectoryPorts,
    owner: LogDirectoryOwner,
    reporter: LogReports,
  ) {
    this.#settings = settings;
    const retrying = retryingFiles(ports, reporter, () => this.#closeIdleFiles());
    const fsyncs = ports.metrics.histogram('varve_log_fsync_seconds', 'Time of fsyncs.').labels();
    const files: FileSystem = {
      ...retrying,
      open: async (path, mode) =>
        timedFile(await retrying.open(path, mode), mode, ports.clock, fsyncs),
    };
    this.#ports = { ...ports, files };
    this.#owner = owner;
    this.#reporter = reporter;
    const { config, path, flusherConcurrency: concurrency } = settings;
    this.#retired = new RetiredFolders(path, files, reporter);
    const { timers, clock } = ports;
    const health = new DiskHealth((error) => {
      reporter.error({ err: error }, 'the data directory is out of service');
      owner.onFailure(error);
    });
    const stalls = new StallWatch(timers, config.flushStallMs, (ms) => owner.onFlushStall(ms));
    const flushing = { concurrency, maxQueuedBytes: config.unwrittenMaxBytes };
    const journaling = { directory: path, maxBytes: config.journalBytes };
    const checkpointing = { directory: path, intervalMs: config.checkpointIntervalMs };
    this.#checkpointFile = new CheckpointFile(checkpointing, { files, timers }, health, {
      prepare: () => this.#prepareCheckpoints(),
      needsPreparing: () => this.#changed.size > 0,
      collect: () => this.#collectCheckpoints(),
    });
    const { diskFreeMinBytes: reserveBytes } = config;
    const space = new DiskSpace(
      { directory: path, reserveBytes },
      {
        files,
        clock,
        reporter,
        unwrittenBytes: () => this.#shared.flusher.queuedBytes + this.#shared.journal.heldBytes,
        onChecked: (spareBytes) => this.#shared.journal.fitInto(spareBytes),
      },
    );
    this.probe = new DiskProbe(path, { files: ports.files, clock, reporter, space });
    this.#shared = {
      config,
      budget: ports.budget,
      keyWork: newKeyWork(),
      scratch: new ScratchFiles(path, { files, timers, reporter }),
      space,
      removeDamagedCopy: (topicId, partition) =>
        this.#retired.removeDamaged(
          'the new copy needs the space',
          (id) => id.topicId === topicId && id.partition === partition,
        ),
      clock,
      latestMs: () => owner.latestMs?.() ?? clock.wallMs(),
      timers,
      random: ports.random,
      files,
      health,
      stalls,
      reporter,
      flusher: new Flusher(flushing, timers, health, stalls),
      journal: new CommitJournal(
        journaling,
        { files, timers, health, stalls },
        {
          onCommit: () => this.#checkpointFile.changed(),
          savePoint: () => this.#checkpointFile.save(),
          onShortDisk: (isShort) => this.#reportShortDisk(isShort),
        },
      ),
      writeBehind: new WriteBehind(timers),
      readers: new SegmentReaders(
        {
          // A reader goes round its partitions. With fewer segments open, each of its reads would
          // open a file and load the indexes.
          limit: () => config.openSegmentsMax + Math.min(this.#logs.size, config.openWritersMax),
          pool: ports.budget.offHeap,
        },
        files,
        reporter,
      ),
      readBuffers: new ReadBuffers(),
      readAhead: new ReadAhead(clock, timers),
      rebuilds: new Semaphore(REBUILDS_AT_A_TIME),
      timeSearches: new Semaphore(TIME_SEARCHES_AT_A_TIME),
      lookUps: readGates(() => new Semaphore(LOOK_UPS_AT_A_TIME)),
      writers: new WriteHandles(config.openWritersMax),
      cache: new TailCache(config.tailCacheBytes),
      remote: noRemoteLogs,
      unsynced: new UnsyncedTopics(() => this.#checkpointFile.save()),
      checkpoints: {
        changed: (log) => {
          this.#changed.add(log);
          this.#checkpointFile.changed();
        },
        save: () => this.#checkpointFile.save(),
      },
    };
    const { scrubIntervalMs: intervalMs, scrubBytesPerSecond: bytesPerSecond } = config;
    this.#scrubber = new Scrubber({ intervalMs, bytesPerSecond }, ports, reporter, () =>
      health.failure === null ? this.#logs.values() : [],
    );
    const confirmedMs = owner.confirmedMs ?? (() => clock.wallMs());
    this.#retention = new RetentionChecks(config.retentionCheckIntervalMs, {
      clock,
      timers,
      reporter,
      check: (nowMs) => {
        this.#shared.readers.closeStale();
        return this.#applyRetention(nowMs === null ? null : confirmedMs());
      },
    });
    this.cleaner = new LogCleaner(
      config,
      { ...ports, confirmedMs },
      reporter,
      () => (health.failure === null ? this.liveLogs() : []),
      (log) => owner.compactableBelow?.(log),
    );
    const gauge = readGauge.bind(null, ports.metrics);
    gauge(
      'varve_log_damaged_partitions',
      'Partitions that are out of service, being damaged.',
      () => this.#damagedCount(),
    );
    const overIndexes = (count: (index: KeyIndex) => number) => () =>
      [...this.#logs.values()].reduce(
        (sum, { keyIndex }) => sum + (keyIndex ? count(keyIndex) : 0),
        0,
      );
    gauge(
      'varve_log_key_indexes_loading',
      'Replicas whose key index lacks records of their log. A leader serves no keys meanwhile.',
      overIndexes(({ current }) => Number(current === undefined)),
    );
    gauge(
      'varve_log_key_index_entries',
      'Entries of all key indexes.',
      overIndexes(({ tables }) => tables?.entryCount ?? 0),
    );
    gauge(
      'varve_log_key_index_files',
      'Files of all key indexes. Each is open.',
      overIndexes(({ tables }) => tables?.files.length ?? 0),
    );
    gauge(
      'varve_log_deleted_bytes',
      'Size of the replicas of deleted topics, which a purge frees.',
      () =>
        [...this.#logs.values()].reduce(
          (sum, log) => sum + (isDeleted(log) ? log.sizeInBytes : 0),
          0,
        ),
    );
    gauge('varve_log_disk_free_bytes', 'Free space of the disk.', () => space.lastSeen.freeBytes);
    gauge('varve_log_disk_size_bytes', 'Size of the disk.', () => space.lastSeen.totalBytes);
    gauge(
      'varve_log_disk_full',
      '1 while records are refused for lack of space.',
      () => space.isShort,
    );
    gauge(
      'varve_log_disk_latency_seconds',
      'Median time of the latest small durable writes that probe the disk.',
      () => this.probe.latencyMs / 1000,
    );
    gauge('varve_log_disk_stalled', '1 while a write or fsync hangs.', () => this.isStalled);
    ports.metrics.beforeExpose(() => {
      // Refreshes the value for the next scrape, as no append may have checked the disk for long.
      if (!this.#isClosed) void space.refresh();
    });
  }

  /** Opens all logs of the directory. Damaged logs are there too; see `Log.corruption`. */
  static async open(
    settings: LogDirectorySettings,
    ports: LogDirectoryPorts,
    owner: LogDirectoryOwner,
    reporter: LogReporter,
  ): Promise<LogDirectory> {
    const reports = new LogReports(reporter, ports.metrics);
    const directory = new LogDirectory(settings, ports, owner, reports);
    await directory.#open();
    return directory;
  }

  /** Topics that may have lost acknowledged records when an earlier process crashed. */
  get lossyTopics(): readonly TopicId[] {
    return this.#lossyTopics;
  }

  /** Call it when the controller knows `lossyTopics`. The next start need not report them again. */
  markLossReported(): void {
    if (this.#lossyTopics.length === 0) return;
    this.#lossyTopics = [];
    this.#checkpointFile.changed();
  }

  /** Why the directory is out of service; `null` if it is in service. */
  get failure(): Error | null {
    return this.#shared.health.failure;
  }

  /** Whether a write or fsync has taken longer than `log.flush.stall.ms`. */
  get isStalled(): boolean {
    return this.#shared.stalls.isStalled;
  }

  /** Whether the last check of the disk found no space for records. */
  get isFull(): boolean {
    return this.#shared.space.isShort;
  }

  set remote(remote: RemoteLogs) {
    this.#shared.remote = remote;
  }

  get path(): string {
    return this.#settings.path;
  }

  /** The space of the disk now; infinite if it is not known. */
  async space(): Promise<Space> {
    await this.#shared.space.refresh();
    return this.#shared.space.lastSeen;
  }

  /** The names of the folders that were set aside. None while the disk does not work. */
  async strayFolders(): Promise<string[]> {
    return this.isStalled ? [] : await this.#retired.strays().catch(() => []);
  }

  /** As of the last check. */
  get usableSpace(): Space {
    return this.#shared.space.usable;
  }

  log(topicPartition: TopicPartition): Log | undefined {
    return this.#logs.get(partitionName(topicPartition));
  }

  logs(): Iterable<Log> {
    return this.#logs.values();
  }

  /**
   * The logs of topics that are not deleted. Retention and compaction leave the others as they are.
   */
  liveLogs(): Log[] {
    return [...this.#logs.values()].filter((log) => !isDeleted(log));
  }

  /** Lets retention check the logs soon, as this broker has begun to lead a partition. */
  hastenRetention(): void {
    this.#retention.hasten();
  }

  /** Whether a rename to this name is in progress. The log cannot be opened meanwhile. */
  isArriving(topicPartition: TopicPartition): boolean {
    return this.#renamed.size > 0 && this.#renamed.has(partitionName(topicPartition));
  }

  /**
   * The bytes to free until twice the reserve is free, after pending deletions.
   */
  async missingBytes(): Promise<number> {
    await Promise.allSettled(this.#leaving.values());
    await this.#retired.settled();
    await this.#shared.space.refresh();
    return this.#shared.space.missingBytes;
  }

  /** See `DiskSpace.bytesToEvict`. */
  async bytesToEvict(): Promise<number> {
    await this.#shared.space.refresh();
    return this.#shared.space.bytesToEvict;
  }

  /** Returns or creates the log of a partition. A new one has no folder before an append. */
  openLog(topicPartition: TopicPartition, topicId: TopicId, config: TopicLogConfig): Log {
    const name = partitionName(topicPartition);
    assert(!this.#renamed.has(name), 'a log is opened when it has its new name');
    const existing = this.#logs.get(name);
    if (existing !== undefined) {
      assert(existing.topicId === topicId, 'a log of an older topic is deleted first');
      existing.updateConfig(config);
      return existing;
    }
    const identity = logIdentity(this.path, topicPartition, topicId);
    const recovered = emptyLog(newDerived(identity, config, this.#shared));
    const folderIsFree = this.#whenFree(name);
    return this.#add(identity, config, { recovered, folderIsFree });
  }

  /**
   * Gives a log another topic name, which no log has. A new log can take the old name at once. The
   * log is then closed, and `log(to)` is a new object when this resolves, unless it was renamed
   * again or deleted meanwhile. Does nothing if the partition has no log of that topic.
   */
  async rename(from: TopicPartition, topicId: TopicId, topic: string): Promise<void> {
    const to = { topic, partition: from.partition };
    const [oldName, name] = [partitionName(from), partitionName(to)];
    const taken = this.#take(oldName, topicId);
    if (taken === undefined) return;
    assert(!this.#logs.has(name) && !this.#renamed.has(name), 'a log gets a name that is free');
    const renamed = taken instanceof RenamedLog ? taken : this.#beginRename(taken);
    this.#renamed.set(name, renamed);
    const { queue } = renamed;
    const { health } = this.#shared;
    const areFree = Promise.allSettled([oldName, name].map((each) => this.#whenFree(each)));
    const moved = queue.run(() => health.guard(() => renamed.move(to, areFree)));
    const step = ++renamed.steps;
    const isLast = (): boolean => this.#renamed.get(name) === renamed && renamed.steps === step;
    const opened = queue.run(() =>
      health.guard(async () => {
        if (!isLast() || this.#isClosed) return;
        await renamed.reopen();
        if (!isLast()) return;
        this.#renamed.delete(name);
        this.#logs.set(name, renamed.log);
      }),
    );
    await Promise.all([this.#leave(oldName, moved), opened]);
  }

  /**
   * Takes a log out of service at once and deletes it durably. Its files are removed later. Does
   * nothing if the partition has no log of that topic.
   *
   * @param isDamaged the files stay until `removeDamaged`, or until the next log of the partition
   *   needs their space. The files of a stray log (see `Log.markAsStray`) are never deleted
   */
  async delete(topicPartition: TopicPartition, topicId: TopicId, isDamaged = false): Promise<void> {
    const name = partitionName(topicPartition);
    const log = this.#take(name, topicId);
    if (log === undefined) return;
    const earlier = this.#whenFree(name);
    let isKept = false;
    const retired = this.#shared.health.guard(async () => {
      // Write journaled records to the segments first: the kept files may be the last copy.
      const settled = isDamaged && log instanceof Log ? log.writer.settleJournal() : undefined;
      // Before any wait, so that the log refuses everything from now on.
      await Promise.all([settled, log.discard()]);
      // An older log of the same name may still be on its way out of this folder.
      await earlier;
      if (log instanceof Log && log.isStray) await this.#setAside(name);
      isKept = isDamaged && (await this.#retired.retire(name, topicId, 'damaged'));
      if (!isKept) await this.#retired.retire(name, topicId, 'delete');
      // This also makes the new folder name durable. If a power cut keeps only the rename or only
      // the checkpoints, the next start removes the rest, as the owner says that the topic is
      // deleted.
      await this.#checkpointFile.save();
    });
    await this.#leave(name, retired);
    const id = { topicId, partition: topicPartition.partition };
    if (isKept) this.#retired.keepDamaged(retiredFolder(name, topicId, 'damaged'), id);
    else this.#retired.removeLater(retiredFolder(name, topicId, 'delete'));
    // Remove the log's records from the journal now: a later erasure will not visit a deleted log.
    if (!this.#isClosed) await (log instanceof Log ? log : log.log).leaveJournal();
  }

  /**
   * Has all logs write their files, and removes the journal as it is now. It may hold records of
   * deleted logs.
   */
  async emptyJournal(): Promise<void> {
    if (!this.#isClosed) await this.#shared.journal.release();
  }

  /** Sets aside the kept files of damaged logs that may be a last copy, and removes the needless ones. */
  removeDamaged(
    isNeeded: (id: PartitionId) => boolean,
    isLastCopy: (id: PartitionId) => boolean = () => false,
  ): void {
    this.#retired.setDamagedAside(isLastCopy, () => randomId(this.#ports.random) as TopicId);
    this.#retired.removeDamaged('the replica is in sync or gone', (id) => !isNeeded(id));
  }

  /**
   * Stops cleanly: everything is written and the checkpoints say so, so that the next start is
   * quick. If the disk is out of service, it only closes the files.
   */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#retention.stop();
    await this.probe.close();
    await this.#scrubber.stop();
    await this.cleaner.stop();
    await this.#checkpointFile.stop();
    // Running deletions would otherwise change the folder after another process has taken it over.
    await Promise.allSettled([...this.#renamed.values()].map((each) => each.settled()));
    await Promise.allSettled(this.#leaving.values());
    // The largest first, as the next start would take longest to read those.
    const logs = [...this.#logs.values()].sort((a, b) => b.sizeInBytes - a.sizeInBytes);
    const { clock } = this.#ports;
    const hurryAtMs = clock.monotonicMs() + SAVING_MS;
    const crowded = new Semaphore(CROWDED_AT_A_TIME);
    const close = (log: Log) => log.close({ isInHurry: clock.monotonicMs() > hurryAtMs });
    try {
      await forEachLimited(logs, CLOSED_AT_A_TIME, (log) =>
        log.producerCount > MANY_PRODUCERS ? crowded.run(() => close(log)) : close(log),
      );
      await this.#retired.settled();
      // Last, so that a crash before this point counts as an unclean stop.
      this.#isClean = true;
      await this.#checkpointFile.save();
      await this.#shared.journal.clear();
    } catch (error) {
      for (const log of logs) await log.abandon();
      for (const { log } of this.#renamed.values()) await log.abandon();
      await this.#shared.journal.abandon();
      // A disk failure was already reported.
      if (this.failure === null) throw error;
    } finally {
      await this.#shared.scratch.close();
    }
  }

  async #open(): Promise<void> {
    const { path, config } = this.#settings;
    const { clock } = this.#ports;
    const beganMs = clock.monotonicMs();
    const loaded = await new LogLoader(path, this.#shared, this.#owner, {
      retired: this.#retired,
      add: (...log) => this.#add(...log),
    }).load();
    this.#lossyTopics = loaded.lossyTopics;
    this.cleanStop = loaded.cleanStop;
    // From here on the checkpoints no longer call the logs clean. Nothing is served before that is
    // durable. This also makes the renames of folders durable.
    this.#shared.journal.begin(loaded.nextJournalNumber);
    await this.#checkpointFile.save();
    await loaded.cleanUp();
    await this.#shared.space.refresh();
    this.#retention.start();
    if (config.scrubBytesPerSecond > 0) this.#scrubber.start();
    this.cleaner.start();
    const damaged = this.#damagedCount();
    this.#reporter.info(
      {
        path,
        logs: this.#logs.size,
        damaged,
        scannedBytes: loaded.scannedBytes,
        ms: clock.monotonicMs() - beganMs,
      },
      'opened the data directory',
    );
  }

  /** The id in the new name is random, as an earlier log of the partition may be there, too. */
  async #setAside(name: string): Promise<void> {
    const id = randomId(this.#ports.random) as TopicId;
    if (!(await this.#retired.retire(name, id, 'stray'))) return;
    const folder = retiredFolder(name, id, 'stray');
    this.#reporter.warn({ folder }, 'the files of a replica are set aside');
  }

  /** Unregisters and returns the log, if its topic id matches. */
  #take(name: string, topicId: TopicId): Log | RenamedLog | undefined {
    const log = this.#logs.get(name) ?? this.#renamed.get(name);
    if (log?.topicId !== topicId) return undefined;
    this.#logs.delete(name);
    this.#renamed.delete(name);
    if (log instanceof Log) this.#changed.delete(log.writer);
    return log;
  }

  #beginRename(log: Log): RenamedLog {
    return new RenamedLog(log, {
      root: this.path,
      shared: this.#shared,
      limited: (work) => this.#renameQueues[this.#renameSteps++ % RENAMED_AT_A_TIME]!.run(work),
    });
  }

  #reportShortDisk(isShort: boolean): void {
    const { config, reporter } = this.#shared;
    if (config.journalCommitMaxBytes === 0) return;
    const fields = { path: this.path, journalBytes: config.journalBytes };
    if (isShort) {
      reporter.warn(
        fields,
        'the disk has no room for the commit journal: each partition fsyncs its own file, which is slower',
      );
    } else reporter.info(fields, 'the disk has room for the commit journal again');
  }

  #whenFree(name: string): Promise<void> {
    return this.#leaving.get(name.toLowerCase()) ?? Promise.resolve();
  }

  /** Keeps later logs of this name away from the folder until `left` resolves. */
  async #leave(name: string, left: Promise<void>): Promise<void> {
    const folded = name.toLowerCase();
    this.#leaving.set(folded, left);
    try {
      await left;
    } finally {
      if (this.#leaving.get(folded) === left) this.#leaving.delete(folded);
    }
  }

  #damagedCount(): number {
    return [...this.#logs.values()].filter(({ corruption }) => corruption !== null).length;
  }

  #add(identity: LogIdentity, config: TopicLogConfig, content: LogContent): Log {
    const log = new Log(identity, config, this.#shared, content);
    this.#logs.set(partitionName(identity.topicPartition), log);
    return log;
  }

  /**
   * Closes idle files to free their handles. Returns false if waiting for a handle is pointless.
   */
  #closeIdleFiles(): boolean {
    this.#shared.readers.closeIdle();
    this.#shared.writers.closeIdle(IDLE_FILES_TO_CLOSE);
    return this.failure === null;
  }

  async #prepareCheckpoints(): Promise<void> {
    const changed = [...this.#changed];
    this.#changed.clear();
    await forEachLimited(changed, PREPARE_LIMIT, (log) => log.prepareCheckpoint());
  }

  #collectCheckpoints(): ReturnType<CheckpointSource['collect']> {
    const logs: LogCheckpoint[] = [];
    for (const log of [...this.#logs.values(), ...this.#renamed.values()]) {
      const checkpoint = log.checkpoint();
      if (checkpoint !== null) logs.push(checkpoint);
    }
    const unsyncedTopics = [...new Set([...this.#lossyTopics, ...this.#shared.unsynced.ids])];
    const cleanStop = this.#isClean ? this.cleanStop : undefined;
    return { logs, journal: this.#shared.journal.point, unsyncedTopics, cleanStop };
  }

  /** Returns whether the directory is still in service. */
  async #applyRetention(nowMs: number | null): Promise<boolean> {
    try {
      for (const [at, log] of this.liveLogs().entries()) {
        if ((at + 1) % RETENTION_LOGS_PER_TURN === 0 || log.producers.size > MANY_PRODUCERS) {
          await nextTurn(this.#ports.timers);
        }
        // The directory may have been closed meanwhile. A deleted log ignores the call.
        if (this.#isClosed) return false;
        await log.applyRetention(nowMs, this.#owner.highWatermark(log));
      }
    } catch (error) {
      // The directory is out of service, which was reported, and nothing can be deleted any more.
      if (this.failure === null) throw error;
      return false;
    }
    return true;
  }
}
