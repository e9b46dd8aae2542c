import type { Clock, FileSystem, Random, Timers } from '../../../base/env/ports.ts';
import type { Offset } from '../../../base/model/ids.ts';
import type { StateBudget } from '../../../base/model/state-budget.ts';
import type { BatchView } from '../../records/batch-view.ts';
import type { ScratchFiles } from '../disk/scratch-files.ts';
import type { OffsetFileSuffix } from '../format/file-names.ts';
import type { LeaderEpochs } from '../format/leader-epochs.ts';
import type { LogConfig } from '../log-config.ts';
import type { LogIdentity } from '../log-identity.ts';
import type { LogReports } from '../log-reports.ts';
import type { LogReadOutcome, ReadPurpose } from '../read/read-types.ts';
import type { TopicLogConfig } from '../topic-config.ts';
import type { KeyWork } from './key-work.ts';
import type { Snapshot } from './snapshot-files.ts';

/**
 * State that follows from the batches of a log, so that the log can rebuild it. The log decides
 * when to take a snapshot. It writes the files, makes them durable and deletes them.
 */
export interface DerivedState {
  /** Takes in the next batch, which has its offsets. Throws `CorruptError` for a bad batch. */
  apply(batch: BatchView, nowMs: number): void;
  /** Captures the state after the last batch that was applied. It can be encoded after `stop`. */
  snapshot(): Snapshot;
  /** Whether it needs a snapshot although little was appended. Each check of retention asks. */
  readonly wantsSnapshot?: boolean;
  /**
   * The last snapshot stands at the base offset of a new segment, and stays as long as that
   * segment.
   */
  rolled?(): void;
  /**
   * Restores the newest readable snapshot in the range. Recovery then applies the later batches.
   */
  load(range: SnapshotRange): Promise<Loaded>;
  /** Forgets the batches that a truncation has removed. The state may be read meanwhile. */
  truncate(rest: RemainingLog): Promise<void>;
  /** Drops what is too old. Each check of retention calls it. */
  expire?(nowMs: number): void;
  pinnedBatches?(): PinnedBatches;
  /**
   * Whether a file in the log's folder is its own and of no more use. Recovery removes such files.
   */
  isLeftOver?(name: string): boolean;
  /**
   * Begins work in the background, once the log is open. Called again when the topic's settings
   * change.
   */
  start?(log: LiveLog): void;
  /** Ends that work. Afterwards the state touches no file, and is not charged to the budget. */
  stop?(): Promise<void>;
}

/** The batches whose headers compaction must keep for a rebuild. */
export interface PinnedBatches {
  has(lastOffset: number): boolean;
}

/** An open log. `Log` documents these. */
export interface LiveLog {
  readonly config: TopicLogConfig;
  readonly logStartOffset: Offset;
  readonly localStartOffset: Offset;
  readonly logEndOffset: Offset;
  readonly highWatermark: Offset;
  readonly durableOffset: Offset;
  readonly leaderEpochs: LeaderEpochs;
  readonly tombstonesFrom: Offset;
  readonly tombstoneDrops: number;
  readonly compactedTo: Offset;
  read(
    from: Offset,
    maxBytes: number,
    endOffset: Offset,
    purpose: ReadPurpose,
  ): LogReadOutcome | Promise<LogReadOutcome>;
}

/** The class of a derived state. */
export interface DerivedKind<State extends DerivedState = DerivedState> {
  new (context: DerivedContext): State;
  /**
   * The suffixes of its snapshot files, the main one first. Each has a decoder, which throws
   * `CorruptError` for a damaged file.
   */
  readonly decoders: Readonly<Record<OffsetFileSuffix, (bytes: Uint8Array) => unknown>>;
}

/** The log that a state belongs to. */
export interface DerivedContext extends LogIdentity {
  /** The settings of the topic when the log was opened. */
  readonly topicConfig: TopicLogConfig;
  readonly config: LogConfig;
  readonly budget: StateBudget;
  readonly keyWork: KeyWork;
  readonly scratch: ScratchFiles;
  readonly clock: Clock;
  readonly files: FileSystem;
  readonly timers: Timers;
  readonly random: Random;
  readonly reporter: LogReports;
}

/** The offsets between which a snapshot is useful. */
export interface SnapshotRange {
  /** The first offset in the segments. Batches before it cannot be replayed. */
  readonly from: Offset;
  /** The end of the log. A later snapshot describes batches that the log does not have. */
  readonly to: Offset;
}

export interface Loaded {
  /** The state lacks the batches from this offset on. */
  readonly from: Offset;
  /** The files have the whole state at that offset, so a new snapshot would add nothing. */
  readonly isWhole: boolean;
}

/** What a truncation has left of a log. */
export interface RemainingLog extends SnapshotRange {
  /** Applies the batches from an offset on to `state`. Throws `LogCorruptError` for damage. */
  replay(from: Offset, state: Pick<DerivedState, 'apply'>): Promise<void>;
}
