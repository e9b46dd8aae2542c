import { toStored } from './group-offset.ts';
import type { GroupParts } from './group-start.ts';
import type { HeldPartition } from './held-partition.ts';

/**
 * Stores the offset of a partition that a member has given back for want of a loop. A program may leave its loop, work
 * for long, and commit then. False if the group has members, its offset has moved, or the topic is another one.
 */
export async function commitLate(
  group: string,
  held: HeldPartition,
  { admin }: GroupParts,
): Promise<boolean> {
  const { topic, partition } = held;
  const [{ topicId }, { members, partitions }] = await Promise.all([
    admin.describeTopic(topic),
    admin.describeGroup(group),
  ]);
  const known = partitions.find((each) => each.topic === topic && each.partition === partition);
  const { offset } = toStored(held.progress(), 0);
  const isUntouched = [held.stored?.offset, offset].includes(known?.offset ?? -1);
  if (topicId !== held.topicId || members.length > 0 || !isUntouched) return false;
  const [outcome] = await admin.resetGroupOffsets(group, [{ topic, partition, to: { offset } }]);
  // Retention has passed the offset, and the group goes on at the oldest record anyway.
  if (outcome!.error?.code === 'OFFSET_OUT_OF_RANGE') return true;
  if (outcome!.error !== undefined) throw outcome!.error;
  held.stored = { offset, metadata: '' };
  return true;
}
