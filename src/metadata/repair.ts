import { METADATA_VERSION, REPAIR_LEVEL } from '../model/features.ts';
import type { NodeId, TopicId } from '../model/ids.ts';
import { PersistentMap } from '../model/persistent-map.ts';
import type { MetadataImage, PartitionImage, TopicImage } from './image.ts';

/** What automatic repair must know of a partition. */
export interface PartitionMarks {
  /** An operator has chosen its brokers, so it is not balanced. It is still rebuilt. */
  readonly isPinned: boolean;
  /** Its unfinished move was begun by the controller. It ends with that move. */
  readonly isAutomatic: boolean;
  /**
   * Replicas that may have acknowledged records which the leader lacks. A move would delete them, so
   * none is automatic. Each leaves the list when it is in sync, or no replica any more.
   */
  readonly heldFor: readonly NodeId[];
}

export interface PartitionMarksRecord extends PartitionMarks {
  readonly type: 'partition-marks';
  readonly topicId: TopicId;
  readonly index: number;
}

/** What a new controller needs to go on with a repair. */
export interface RepairState {
  /** The vote of a node that is gone, while it passes to another. */
  readonly owedVote?: { readonly fromId: NodeId; readonly heirId: NodeId } | undefined;
  /** The empty data directories that have replaced lost ones without a command. */
  readonly replaced: readonly { readonly nodeId: NodeId; readonly directoryId: string }[];
}

export interface RepairStateRecord extends RepairState {
  readonly type: 'repair-state';
}

export const canRepair = ({ features }: MetadataImage): boolean =>
  (features.get(METADATA_VERSION) ?? 0) >= REPAIR_LEVEL;

const NO_MARKS: PartitionMarks = { isPinned: false, isAutomatic: false, heldFor: [] };

export const marksOf = ({ marks }: TopicImage, index: number): PartitionMarks =>
  marks?.get(index) ?? NO_MARKS;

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

export function withMarks(topic: TopicImage, index: number, marks: PartitionMarks): TopicImage {
  const { marks: all = new PersistentMap(), ...rest } = topic;
  const changed = isSame(marks, NO_MARKS) ? all.delete(index) : all.set(index, marks);
  return changed.size === 0 ? rest : { ...rest, marks: changed };
}

/** Ends the marks that a change of the partition has made obsolete. */
export function withCurrentMarks(topic: TopicImage, index: number): TopicImage {
  const before = marksOf(topic, index);
  if (before === NO_MARKS) return topic;
  const partition = topic.partitions[index]!;
  const after = {
    ...before,
    isAutomatic: before.isAutomatic && partition.adding.length + partition.removing.length > 0,
    heldFor: stillOut(partition, before.heldFor),
  };
  return isSame(before, after) ? topic : withMarks(topic, index, after);
}

const stillOut = ({ replicas, isr }: PartitionImage, nodes: readonly NodeId[]): NodeId[] =>
  nodes.filter((node) => replicas.includes(node) && !isr.includes(node));

const isSame = (a: PartitionMarks, b: PartitionMarks): boolean =>
  a.isPinned === b.isPinned && a.isAutomatic === b.isAutomatic && `${a.heldFor}` === `${b.heldFor}`;
