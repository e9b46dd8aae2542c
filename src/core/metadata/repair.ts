import type { NodeId, TopicId } from '../../base/model/ids.ts';
import type { MetadataImage } from './image.ts';
import {
  heldWith,
  isSame,
  marksOf,
  type PartitionMarks,
  type PartitionMarksRecord,
  type RepairState,
  type RepairStateRecord,
} from './repair-state.ts';

/** The record that changes these marks. None if they are so already. */
export function markRecords(
  image: MetadataImage,
  topicId: TopicId,
  index: number,
  wanted: Partial<PartitionMarks>,
): PartitionMarksRecord[] {
  const before = marksOf(image.topics.get(topicId)!, index);
  const after = { ...before, ...wanted };
  if (isSame(before, after)) return [];
  return [{ type: 'partition-marks', topicId, index, ...after }];
}

/** Adds nodes to those for which a partition is held. */
export function holdRecords(
  image: MetadataImage,
  topicId: TopicId,
  index: number,
  nodeIds: readonly NodeId[],
): PartitionMarksRecord[] {
  const topic = image.topics.get(topicId);
  const partition = topic?.partitions[index];
  if (partition === undefined) return [];
  const heldFor = heldWith(marksOf(topic!, index), nodeIds, partition);
  return markRecords(image, topicId, index, { heldFor });
}

/** Ends all holds for a node, whose records are given up. */
export const endHolds = (image: MetadataImage, nodeId: NodeId): PartitionMarksRecord[] =>
  [...image.topics.values()].flatMap(({ topicId, marks = [] }) =>
    [...marks].flatMap(([index, { heldFor }]) =>
      markRecords(image, topicId, index, { heldFor: heldFor.filter((id) => id !== nodeId) }),
    ),
  );

export const repairRecord = (
  { repair }: MetadataImage,
  changes: Partial<RepairState>,
): RepairStateRecord => ({
  type: 'repair-state',
  awaitedVoters: [],
  replaced: [],
  ...repair,
  ...changes,
});

export const awaitedVotersOf = ({ repair, brokers }: MetadataImage): NodeId[] =>
  repair?.awaitedVoters.filter((id) => brokers.get(id)?.lostAs === 'voter') ?? [];

/** The record after which no vote passes on, until another is lost. None if that is so already. */
export const cancelOwedVotes = (image: MetadataImage): RepairStateRecord[] =>
  image.repair?.owedVote === undefined && awaitedVotersOf(image).length === 0
    ? []
    : [repairRecord(image, { owedVote: undefined, awaitedVoters: [] })];
