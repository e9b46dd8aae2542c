import { hiddenName } from '../../base/model/hidden-name.ts';
import { partitionName, type TopicId, type TopicPartition } from '../../base/model/ids.ts';
import { type MetadataImage, type TopicImage, topicByName } from '../metadata/image.ts';
import type { CommittedOffset, GroupRecord } from './group-records.ts';
import { type GroupState, offsetsOf, type PartitionOffset } from './group-state.ts';
import { type PendingOffset, pendingOf } from './pending-offsets.ts';

/*
 * The key of a stored offset has the name of its topic, as in Kafka, but the offset belongs to the id in its value. The
 * two part when a topic is undeleted under another name, or a new topic takes the name of a deleted one. Readers go by
 * the id. A writer first moves the offsets that are in its way, so a group has one record for each partition of an id.
 */

/** The topic of an offset. It may be deleted; undefined if it is gone for good. */
export const topicOf = (
  image: MetadataImage,
  { topic }: TopicPartition,
  { topicId }: Pick<CommittedOffset, 'topicId'>,
): TopicImage | undefined =>
  topicId === null ? topicByName(image, topic) : image.topics.get(topicId);

/** The partition of an offset as clients know it now; undefined if its topic is deleted. */
export function currentPartition(
  image: MetadataImage,
  stored: TopicPartition,
  offset: Pick<CommittedOffset, 'topicId'>,
): TopicPartition | undefined {
  const topic = topicOf(image, stored, offset);
  if (topic === undefined || topic.deletion !== undefined) return undefined;
  return topic.name === stored.topic ? stored : { ...stored, topic: topic.name };
}

/** An offset as clients see it now; undefined if its topic is deleted. */
export function currentOffset(
  image: MetadataImage,
  stored: PartitionOffset,
): PartitionOffset | undefined {
  const partition = currentPartition(image, stored.partition, stored);
  return partition === stored.partition ? stored : partition && { ...stored, partition };
}

/** The stored offset of a group for a partition, under whichever key it has. */
export function findOffset(
  state: GroupState,
  groupId: string,
  image: MetadataImage,
  partition: TopicPartition,
): PartitionOffset | undefined {
  const topic = topicByName(image, partition.topic);
  if (topic === undefined) return undefined;
  const offsets = offsetsOf(state, groupId);
  for (const key of keysOf(topic, partition)) {
    const stored = offsets.get(partitionName(key));
    if (stored !== undefined && topicOf(image, key, stored) === topic) return stored;
  }
  return undefined;
}

/** Whether an open transaction has written an offset of a group for a partition. */
export function isPending(
  { pending }: GroupState,
  groupId: string,
  image: MetadataImage,
  partition: TopicPartition,
): boolean {
  const topic = pending.has(groupId) ? topicByName(image, partition.topic) : undefined;
  if (topic === undefined) return false;
  return keysOf(topic, partition).some((key) =>
    pendingOf(pending, groupId, key).some(
      ({ committed }) => topicOf(image, key, committed) === topic,
    ),
  );
}

/**
 * The records that must precede a write of a partition's offset. They put aside the offset of
 * another topic that has its key, and fetch its own from an earlier key. Null while a transaction
 * has yet to decide about one of the two.
 */
export function claimKey(
  state: GroupState,
  groupId: string,
  image: MetadataImage,
  partition: TopicPartition,
): GroupRecord[] | null {
  const topic = topicByName(image, partition.topic);
  if (topic === undefined) return [];
  const isMisplaced = ({ partition: key, committed }: PendingOffset): boolean => {
    const owner = topicOf(image, key, committed);
    return owner !== undefined && (owner === topic) !== (key.topic === topic.name);
  };
  const { pending } = state;
  const isUndecided = (key: TopicPartition) => pendingOf(pending, groupId, key).some(isMisplaced);
  if (pending.has(groupId) && keysOf(topic, partition).some(isUndecided)) return null;
  const stored = offsetsOf(state, groupId).get(partitionName(partition));
  const owner = stored && topicOf(image, partition, stored);
  if (owner === topic) return [];
  const own = findOffset(state, groupId, image, partition);
  return [
    ...(stored && owner ? moved(groupId, stored, asideName(owner.topicId)) : []),
    ...(own ? moved(groupId, own, topic.name) : []),
  ];
}

const asideName = (topicId: TopicId): string => hiddenName('', topicId);

const keysOf = (
  { name, topicId, formerNames = [] }: TopicImage,
  { partition }: TopicPartition,
): TopicPartition[] =>
  [name, ...formerNames, asideName(topicId)].map((topic) => ({ topic, partition }));

const moved = (
  groupId: string,
  { partition, ...committed }: PartitionOffset,
  topic: string,
): GroupRecord[] => [
  { type: 'offset', groupId, partition: { ...partition, topic }, committed },
  { type: 'offset', groupId, partition, committed: null },
];
