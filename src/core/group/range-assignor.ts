import type { TopicId } from '../../base/model/ids.ts';
import {
  type AssignedMember,
  type PartitionAssignor,
  subscribedTopics,
} from './partition-assignor.ts';

/**
 * Gives each member neighbouring partitions of every topic. Topics with the same subscribers and
 * the same number of partitions are divided in the same way, so that a member can join them. Static
 * members keep their place when they come back with another member id.
 */
export const rangeAssignor: PartitionAssignor = (members) => {
  const assigned = new Map(members.map((member) => [member, new Map<TopicId, number[]>()]));
  const place = ({ instanceId, memberId }: AssignedMember): string => instanceId ?? memberId;
  const sorted = members.toSorted((a, b) => (place(a) < place(b) ? -1 : 1));
  for (const { topic, subscriptions } of subscribedTopics(members)) {
    const wanted = new Set(subscriptions);
    const subscribers = sorted.filter(({ topics }) => wanted.has(topics));
    const share = Math.floor(topic.partitionCount / subscribers.length);
    const larger = topic.partitionCount % subscribers.length;
    let next = 0;
    for (const [at, member] of subscribers.entries()) {
      const end = next + share + (at < larger ? 1 : 0);
      if (end === next) break;
      const partitions: number[] = [];
      while (next < end) partitions.push(next++);
      assigned.get(member)!.set(topic.topicId, partitions);
    }
  }
  return [...assigned.values()];
};
