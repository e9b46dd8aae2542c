import type { Offset } from '../../../base/model/ids.ts';
import type { LogState } from '../log-state.ts';
import type { Segment } from '../segment/segment.ts';
import type { SegmentReaders } from '../segment/segment-readers.ts';
import { firstTimestampIn, maxTimestampOf } from '../segment/time-proof.ts';
import type { TopicLogConfig } from '../topic-config.ts';

/** The closed segments of a log that were not compacted yet and may be. */
export interface DirtyPart {
  readonly firstDirtyOffset: Offset;
  /** Exclusive. */
  readonly endOffset: Offset;
  /** The share of these segments among all that may be compacted. */
  readonly dirtyRatio: number;
  /** The part is large or old enough for a pass. */
  readonly isDue: boolean;
}

/** A smaller active segment is not worth a pass. */
const MIN_ROLL_BYTES = 1024 * 1024;

/**
 * Whether to close the active segment for compaction: its records have waited too long, or the log
 * is too dirty with them. Otherwise a log with few keys would take a whole segment, which each of
 * its readers would have to replay.
 */
export function isActiveSegmentDue(
  { active, segments, firstDirtyOffset }: LogState,
  config: TopicLogConfig,
  nowMs: number,
): boolean {
  if (active === undefined) return false;
  const firstMs = active.firstTimestampMs;
  if (firstMs >= 0 && nowMs - firstMs > config.maxCompactionLagMs) return true;
  // With a minimum lag the log stays dirty, and small segments would pile up.
  if (active.sizeInBytes < MIN_ROLL_BYTES || config.minCompactionLagMs > 0) return false;
  const dirty = segments.filter(({ endOffset }) => endOffset > firstDirtyOffset);
  return bytesOf(dirty) / bytesOf(segments) > config.minCleanableDirtyRatio;
}

/**
 * A segment may be replaced only after the checkpoint has moved past it, and its records are
 * stable.
 */
export const isReplaceable = ({ isFinished, endOffset }: Segment, state: LogState): boolean =>
  isFinished && endOffset <= Math.min(state.durable?.segmentBase ?? 0, state.lastStableOffset);

const bytesOf = (segments: readonly Segment[]): number =>
  segments.reduce((sum, { sizeInBytes }) => sum + sizeInBytes, 0);

/**
 * Finds what may be compacted of a log: closed segments whose records are all below the last
 * stable offset and `heldFrom`, and old enough. `null` if there is nothing.
 */
export async function findDirtyPart(
  state: LogState,
  config: TopicLogConfig,
  nowMs: number,
  readers: SegmentReaders,
  heldFrom: number,
): Promise<DirtyPart | null> {
  const { firstDirtyOffset } = state;
  const { minCompactionLagMs, maxCompactionLagMs, indexIntervalBytes } = config;
  let firstDirty: Segment | undefined;
  let endOffset = firstDirtyOffset;
  let cleanBytes = 0;
  let dirtyBytes = 0;
  for (const segment of [...state.segments]) {
    if (!isReplaceable(segment, state) || segment.endOffset > heldFrom) break;
    if (segment.endOffset <= firstDirtyOffset) {
      cleanBytes += segment.sizeInBytes;
      continue;
    }
    if (minCompactionLagMs > 0) {
      const latestMs = await readers.use(segment, indexIntervalBytes, (open) =>
        maxTimestampOf(open, segment),
      );
      if (latestMs > nowMs - minCompactionLagMs) break;
    }
    firstDirty ??= segment;
    dirtyBytes += segment.sizeInBytes;
    endOffset = segment.endOffset;
  }
  if (firstDirty === undefined) return null;
  const dirtyRatio = dirtyBytes / (cleanBytes + dirtyBytes);
  const isDue =
    dirtyRatio > config.minCleanableDirtyRatio ||
    (maxCompactionLagMs < Number.MAX_SAFE_INTEGER &&
      nowMs - (await firstTimestampOf(firstDirty, indexIntervalBytes, readers)) >
        maxCompactionLagMs);
  return { firstDirtyOffset, endOffset, dirtyRatio, isDue };
}

/** -1 if the segment has no time. It is then due at once, as those behind it may be of any age. */
const firstTimestampOf = (
  segment: Segment,
  intervalBytes: number,
  readers: SegmentReaders,
): Promise<number> =>
  readers.use(segment, intervalBytes, ({ file }) => firstTimestampIn(file, segment.sizeInBytes));
