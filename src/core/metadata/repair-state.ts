import type { NodeId, TopicId } from '../../base/model/ids.ts';
import { PersistentMap } from '../../base/model/persistent-map.ts';

/** What automatic repair must know of a partition. */
export interface PartitionMarks {
  /** An operator has chosen its brokers, so it is not balanced. It is still rebuilt. */
  readonly isPinned: boolean;
  /** Its unfinished move was begun by the controller. It ends with that move. */
  readonly isAutomatic: boolean;
  /**
   * Replicas that may have acknowledged records which the leader lacks. No move deletes
   * them. Each leaves the list when it is in sync, or its broker is drained or replaced.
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
  /**
   * The lost voters whose vote passes on if their replacement never joins. An entry counts only while
   * its broker is `lostAs` a voter.
   */
  readonly awaitedVoters: readonly NodeId[];
  /** The empty data directories that have replaced lost ones without a command. */
  readonly replaced: readonly { readonly nodeId: NodeId; readonly directoryId: string }[];
}

export interface RepairStateRecord extends RepairState {
  readonly type: 'repair-state';
}

type Replicas = Readonly<Record<'replicas' | 'isr' | 'adding' | 'removing', readonly NodeId[]>>;

/** A topic of the image. */
interface Marked {
  readonly partitions: readonly Replicas[];
  readonly marks?: PersistentMap<number, PartitionMarks>;
}

const NO_MARKS: PartitionMarks = { isPinned: false, isAutomatic: false, heldFor: [] };

export const marksOf = ({ marks }: Marked, index: number): PartitionMarks =>
  marks?.get(index) ?? NO_MARKS;

export function withMarks<Topic extends Marked>(
  topic: Topic,
  index: number,
  marks: PartitionMarks,
): Topic {
  const { marks: all = new PersistentMap(), ...rest } = topic;
  const changed = isSame(marks, NO_MARKS) ? all.delete(index) : all.set(index, marks);
  return (changed.size === 0 ? rest : { ...rest, marks: changed }) as Topic;
}

/** Ends the marks that a change of the partition has made obsolete. */
export function withCurrentMarks<Topic extends Marked>(topic: Topic, index: number): Topic {
  const before = marksOf(topic, index);
  if (before === NO_MARKS) return topic;
  const partition = topic.partitions[index]!;
  const after = {
    ...before,
    isAutomatic: before.isAutomatic && partition.adding.length + partition.removing.length > 0,
    heldFor: heldWith(before, [], partition),
  };
  return isSame(before, after) ? topic : withMarks(topic, index, after);
}

/** The held replicas that a move would delete. It does not end while there are any. */
export const keptFromMove = (
  { heldFor }: PartitionMarks,
  removing: readonly NodeId[],
  isr: readonly NodeId[],
): NodeId[] => heldFor.filter((node) => removing.includes(node) && !isr.includes(node));

/** The nodes that are held and those that are `added`, as far as they are replicas out of sync. */
export const heldWith = (
  { heldFor }: PartitionMarks,
  added: Iterable<NodeId>,
  { replicas, isr }: Pick<Replicas, 'replicas' | 'isr'>,
): NodeId[] =>
  [...new Set([...heldFor, ...added])].filter(
    (node) => replicas.includes(node) && !isr.includes(node),
  );

export const isSame = (a: PartitionMarks, b: PartitionMarks): boolean =>
  a.isPinned === b.isPinned && a.isAutomatic === b.isAutomatic && `${a.heldFor}` === `${b.heldFor}`;
