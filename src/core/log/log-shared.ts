import type { Semaphore } from '../../base/env/concurrency.ts';
import type { Clock, FileSystem, Random, Timers } from '../../base/env/ports.ts';
import type { TopicId } from '../../base/model/ids.ts';
import type { StateBudget } from '../../base/model/state-budget.ts';
import type { KeyWork } from './derived/key-work.ts';
import type { DiskHealth } from './disk/disk-health.ts';
import type { DiskSpace } from './disk/disk-space.ts';
import type { ScratchFiles } from './disk/scratch-files.ts';
import type { StallWatch } from './disk/stall-watch.ts';
import type { LogConfig } from './log-config.ts';
import type { LogReports } from './log-reports.ts';
import type { ReadAhead } from './read/read-ahead.ts';
import type { ReadBuffers } from './read/read-buffers.ts';
import type { ReadGates } from './read/read-gates.ts';
import type { TailCache } from './read/tail-cache.ts';
import type { RemoteLogs } from './remote-logs.ts';
import type { SegmentReaders } from './segment/segment-readers.ts';
import type { CommitJournal } from './write/commit-journal.ts';
import type { Flusher } from './write/flusher.ts';
import type { UnsyncedTopics } from './write/unsynced-topics.ts';
import type { WriteBehind } from './write/write-behind.ts';
import type { WriteHandles } from './write/write-handles.ts';

/** A log with an entry in the checkpoint file. */
export interface Checkpointable {
  /** Saves indexes and derived state, so that the checkpoint can vouch for them. */
  prepareCheckpoint(): Promise<void>;
}

/** The dependencies that all logs of a data directory share. */
export interface LogShared {
  readonly config: LogConfig;
  readonly budget: StateBudget;
  readonly keyWork: KeyWork;
  readonly scratch: ScratchFiles;
  readonly clock: Clock;
  /** The time of an arrival. It is later than the clock's if other nodes say so. */
  latestMs(): number;
  readonly timers: Timers;
  readonly random: Random;
  readonly files: FileSystem;
  readonly health: DiskHealth;
  readonly stalls: StallWatch;
  readonly space: DiskSpace;
  /**
   * Removes the files that are kept of a partition's damaged log, as its new log needs the space.
   */
  removeDamagedCopy(topicId: TopicId, partition: number): void;
  readonly flusher: Flusher;
  readonly journal: CommitJournal;
  readonly writeBehind: WriteBehind;
  readonly readers: SegmentReaders;
  readonly readBuffers: ReadBuffers;
  readonly readAhead: ReadAhead;
  /** Each search by time holds a piece of a segment, and all clients may seek at once. */
  readonly timeSearches: Semaphore;
  /** A truncation rebuilds the derived state from the log, and a deposed leader truncates all. */
  readonly rebuilds: Semaphore;
  /** A `point` or `nearby` read holds a whole batch, however little of it the reader wants. */
  readonly lookUps: ReadGates;
  readonly writers: WriteHandles;
  readonly cache: TailCache;
  remote: RemoteLogs;
  readonly reporter: LogReports;
  readonly unsynced: UnsyncedTopics;
  readonly checkpoints: {
    /** Reports a changed checkpoint. It is written within `log.marks.interval.ms`. */
    changed(log: Checkpointable): void;
    /** Writes the current checkpoints of all logs. They are durable when this resolves. */
    save(): Promise<void>;
  };
}
