import type { TopicId } from '../../base/model/ids.ts';

/**
 * Partitions by topic. The partitions of a topic rise and do not repeat, and every topic has one at
 * least, so that equal assignments look the same.
 */
export type Assignment = ReadonlyMap<TopicId, readonly number[]>;

/** Partitions of a topic, as requests and records list them. */
export interface TopicPartitions {
  readonly topicId: TopicId;
  readonly partitions: readonly number[];
}

export const noPartitions: Assignment = new Map();

/** By topic and partition, the member epoch in which a member got it (KIP-1251). */
export type AssignmentEpochs = ReadonlyMap<TopicId, ReadonlyMap<number, number>>;

/** Makes an assignment from a list that may name topics and partitions in any order, and twice. */
export function assignmentOf(list: Iterable<TopicPartitions>): Assignment {
  const found = new Map<TopicId, Set<number>>();
  for (const { topicId, partitions } of list) {
    const known = found.get(topicId) ?? new Set();
    for (const partition of partitions) known.add(partition);
    if (known.size > 0) found.set(topicId, known);
  }
  return new Map([...found].map(([id, known]) => [id, [...known].sort((a, b) => a - b)]));
}

export function sameAssignment(a: Assignment, b: Assignment): boolean {
  if (a === b) return true;
  if (a.size !== b.size) return false;
  for (const [topicId, partitions] of a) {
    const others = b.get(topicId);
    if (others?.length !== partitions.length) return false;
    if (!partitions.every((partition, at) => partition === others[at])) return false;
  }
  return true;
}

export function filterAssignment(
  from: Assignment,
  keep: (topicId: TopicId, partition: number) => boolean,
): Assignment {
  const kept = new Map<TopicId, readonly number[]>();
  for (const [topicId, partitions] of from) {
    const chosen = partitions.filter((partition) => keep(topicId, partition));
    if (chosen.length > 0) kept.set(topicId, chosen);
  }
  return kept;
}

export const hasPartition = (of: Assignment, topicId: TopicId, partition: number): boolean =>
  of.get(topicId)?.includes(partition) ?? false;
