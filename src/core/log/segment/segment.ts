import type { Offset } from '../../../base/model/ids.ts';
import { SNAPSHOT_SUFFIXES } from '../derived/derived-states.ts';
import type { Snapshot } from '../derived/snapshot-files.ts';
import { type IndexCheckpoint, NO_INDEX } from '../format/checkpoints.ts';
import { type OffsetFileSuffix, offsetFile } from '../format/file-names.ts';
import { SegmentIndexes } from '../format/segment-indexes.ts';

/** The files that go with a segment. The log leaves files with other suffixes alone. */
export const SEGMENT_SUFFIXES: readonly OffsetFileSuffix[] = [
  '.log',
  '.index',
  '.timeindex',
  ...SNAPSHOT_SUFFIXES,
];

/**
 * What is known in memory of one segment of a log. The last segment of a log is active; the others
 * are closed and never change.
 *
 *     synced <= written <= size, in bytes of the `.log` file
 */
export class Segment {
  readonly folder: string;
  readonly baseOffset: Offset;
  /** Exclusive. */
  endOffset: Offset;
  /** Includes queued bytes. */
  sizeInBytes = 0;
  writtenBytes = 0;
  syncedBytes = 0;
  /** Appended batches that are not written to the file yet. */
  queue: Uint8Array[] = [];
  /** The first chunks of the queue that the commit journal has, or is about to have. */
  journaledChunks = 0;
  journaledBytes = 0;
  /** The file exists and its name is durable. Only then does anything in it count as flushed. */
  isNamed = false;
  /** Compaction has made the segment, and its name still belongs to the file that it replaces. */
  isSwapping = false;
  /** Closed, with everything durable: bytes, indexes and the snapshot at its end. */
  isFinished = false;
  /** `null` if the indexes are only on disk. */
  indexes: SegmentIndexes | null;
  /** How many index entries the files have. */
  savedOffsetEntries = 0;
  savedTimeEntries = 0;
  /** The state of the index files after the last save. */
  indexCheckpoint: IndexCheckpoint = NO_INDEX;
  /** An earlier version built the time index from batch headers. Rebuild it before use. */
  hasClaimedTimes = false;
  /** The largest timestamp of the first batch with records; -1 if there is none. */
  firstTimestampMs = -1;
  /** The largest timestamp that retention has read from the files; -1 if it has not. */
  retainedTimestampMs = -1;
  /** The derived state at the end of a closed segment, until it is saved. */
  snapshotAtEnd: Snapshot | null = null;

  constructor(folder: string, baseOffset: Offset) {
    this.folder = folder;
    this.baseOffset = baseOffset;
    this.endOffset = baseOffset;
    this.indexes = new SegmentIndexes(baseOffset);
  }

  get isEmpty(): boolean {
    return this.sizeInBytes === 0;
  }

  path(suffix: OffsetFileSuffix): string {
    return `${this.folder}/${offsetFile(this.baseOffset, suffix)}`;
  }
}
