import type { TopicPartition } from '../../base/model/ids.ts';
import type { MetadataImage, TopicImage } from '../metadata/image.ts';
import { cutoverOf } from '../metadata/store-copies.ts';
import { type GroupState, offsetsOf } from './group-state.ts';
import { currentPartition, findOffset } from './offset-keys.ts';

/**
 * The partitions of `topics` that a group has to read from offset 0, also if retention has deleted
 * that: those that were created when it already read their topic. In any other partition without
 * an offset it begins at what is left. The copy of a store has its own rule, in `copied-offsets.ts`.
 *
 * @param matched the topics that a pattern matches. The group is taken to have waited for those
 *   that were created after its latest commit, whereas a name may be new to the group.
 */
export function addedPartitions(
  state: GroupState,
  groupId: string,
  image: MetadataImage,
  topics: readonly TopicImage[],
  matched: ReadonlySet<string>,
): TopicPartition[] {
  const earliestMs = new Map<string, number>();
  let latestMs: number | undefined;
  for (const stored of offsetsOf(state, groupId).values()) {
    const { partition, committedMs } = stored;
    latestMs = Math.max(latestMs ?? 0, committedMs);
    // The offset of a deleted topic counts for a new topic of that name.
    const { topic } = currentPartition(image, partition, stored) ?? partition;
    earliestMs.set(topic, Math.min(earliestMs.get(topic) ?? committedMs, committedMs));
  }
  return topics
    .filter((topic) => cutoverOf(topic) === undefined)
    .flatMap(({ name: topic, partitions }) => {
      const isAwaited = matched.has(topic) && isCreatedSince(partitions[0], latestMs);
      const sinceMs = earliestMs.get(topic) ?? (isAwaited ? latestMs : undefined);
      return partitions.flatMap((each, partition) =>
        isCreatedSince(each, sinceMs) ? { topic, partition } : [],
      );
    })
    .filter((partition) => findOffset(state, groupId, image, partition) === undefined);
}

const isCreatedSince = (
  partition: TopicImage['partitions'][number] | undefined,
  sinceMs: number | undefined,
): boolean => sinceMs !== undefined && (partition?.createdMs ?? -1) >= sinceMs;
