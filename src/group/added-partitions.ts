import type { MetadataImage, TopicImage } from '../metadata/image.ts';
import { cutoverOf } from '../metadata/store-copies.ts';
import type { TopicPartition } from '../model/ids.ts';
import { type GroupState, offsetsOf } from './group-state.ts';
import { findOffset } from './offset-keys.ts';

/**
 * The partitions of `topics` that were created after the latest commit of a group. It has to read
 * them from offset 0, also if retention has deleted that. In an older partition without an offset
 * it begins at what is left. The copy of a store has its own rule, in `copied-offsets.ts`.
 */
export function addedPartitions(
  state: GroupState,
  groupId: string,
  image: MetadataImage,
  topics: readonly TopicImage[],
): TopicPartition[] {
  const offsets = [...offsetsOf(state, groupId).values()];
  if (offsets.length === 0) return [];
  const latestMs = offsets.reduce((most, each) => Math.max(most, each.committedMs), 0);
  return topics
    .filter((topic) => cutoverOf(topic) === undefined)
    .flatMap(({ name: topic, partitions }) =>
      partitions.flatMap(({ createdMs = -1 }, partition) =>
        createdMs >= latestMs ? { topic, partition } : [],
      ),
    )
    .filter((partition) => findOffset(state, groupId, image, partition) === undefined);
}
