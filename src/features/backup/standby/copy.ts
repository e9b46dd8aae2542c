import { type MetadataImage, replayAll, type TopicImage } from '../../../core/metadata/image.ts';
import { standbyFilesRemoval } from '../../../core/metadata/standby-files.ts';
import type { PartitionBackup } from '../manifest.ts';

const PREFIX = 'standby/';

/**
 * The most that a partition of a standby may have got. It is stored before the records, and tells
 * whether a later backup continues them, even when their own backup is pruned.
 */
export interface Extent {
  readonly start: number;
  readonly end: number;
  /** The original's leader epoch of the record before `end`; missing if there is none. */
  readonly lastEpoch?: number | undefined;
  /** See `PartitionCopy`. */
  readonly begunMs?: number | undefined;
}

/** What a standby stores as the source of a closed topic. */
export interface CopyState {
  /** Whether the standby's backup relies on it. Any other copy may run ahead of that backup. */
  readonly isCurrent: boolean;
  readonly extents: readonly Extent[];
  /** The time of the first backup that lacked the original. */
  readonly absentSinceMs?: number;
}

/** A closed topic of a standby. An original has two while one replaces the other. */
export interface Copy extends CopyState {
  readonly topic: TopicImage;
  readonly originalId: string;
}

export const sourceOf = (state: CopyState): string => `${PREFIX}${JSON.stringify(state)}`;

export const copiesIn = ({ topics }: MetadataImage): Copy[] =>
  [...topics.values()].flatMap((topic) => {
    const { restore } = topic;
    if (!restore?.isRunning || !restore.source.startsWith(PREFIX)) return [];
    const state: CopyState = JSON.parse(restore.source.slice(PREFIX.length));
    return { ...state, topic, originalId: restore.origins[0]!.topicId };
  });

/** The cluster as a plain restore would find it. */
export function withoutCopies(image: MetadataImage): MetadataImage {
  const removals = copiesIn(image).map(
    ({ topic: { topicId } }) => ({ type: 'remove-topic', topicId }) as const,
  );
  return replayAll(image, [...removals, ...standbyFilesRemoval(image)], image.position);
}

/**
 * A standby stops before the tail, which has empty batches for transactions that may still commit.
 * The tail begins before `stable` if records were deleted up to the middle of its first batch.
 */
export function extentOf({ start, stable, tail, chunks, begunMs }: PartitionBackup): Extent {
  const end = tail[0]?.from ?? stable;
  return { start: Math.min(start, end), end, lastEpoch: chunks.at(-1)?.lastEpoch, begunMs };
}
