import { METADATA_VERSION, REPAIR_LEVEL } from '../model/features.ts';
import type { NodeId, TopicId } from '../model/ids.ts';
import type { MetadataImage } from './image.ts';
import {
  isSame,
  marksOf,
  type PartitionMarks,
  type PartitionMarksRecord,
  type RepairState,
  type RepairStateRecord,
  stillOut,
} from './repair-state.ts';

export const canRepair = ({ features }: MetadataImage): boolean =>
  (features.get(METADATA_VERSION) ?? 0) >= REPAIR_LEVEL;

/** The record that changes these marks. None if they are so already, or older nodes would fail. */
export function markRecords(
  image: MetadataImage,
  topicId: TopicId,
  index: number,
  wanted: Partial<PartitionMarks>,
): PartitionMarksRecord[] {
  const before = marksOf(image.topics.get(topicId)!, index);
  const after = { ...before, ...wanted };
  if (!canRepair(image) || isSame(before, after)) return [];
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
  const all = new Set([...marksOf(topic!, index).heldFor, ...nodeIds]);
  return markRecords(image, topicId, index, { heldFor: stillOut(partition, [...all]) });
}

export const repairRecord = (
  { repair }: MetadataImage,
  changes: Partial<RepairState>,
): RepairStateRecord => ({ type: 'repair-state', replaced: [], ...repair, ...changes });

export const cancelOwedVote = (image: MetadataImage): RepairStateRecord[] =>
  image.repair?.owedVote === undefined ? [] : [repairRecord(image, { owedVote: undefined })];
