import type { TopicId } from '../../base/model/ids.ts';
import type { Assignment } from './modern-assignment.ts';
import type { GroupTopic } from './subscription-topics.ts';

/** A member as an assignor sees it. */
export interface AssignedMember {
  readonly memberId: string;
  readonly instanceId: string | null;
  readonly rackId: string | null;
  /** The subscribed topics. Members with equal subscriptions share the array. */
  readonly topics: readonly GroupTopic[];
  /** The partitions that the assignor last gave to the member. */
  readonly target: Assignment;
}

/**
 * Divides all partitions of the topics among the members that subscribe to them. The result has an
 * assignment for each member, in the same order.
 */
export type PartitionAssignor = (members: readonly AssignedMember[]) => readonly Assignment[];

export interface SubscribedTopic {
  readonly topic: GroupTopic;
  /** The subscriptions that contain it, in the order of their first members. */
  readonly subscriptions: readonly (readonly GroupTopic[])[];
}

export function subscribedTopics(members: readonly AssignedMember[]): Iterable<SubscribedTopic> {
  const found = new Map<TopicId, { topic: GroupTopic; subscriptions: (readonly GroupTopic[])[] }>();
  for (const subscription of new Set(members.map(({ topics }) => topics))) {
    for (const topic of subscription) {
      const known = found.get(topic.topicId);
      if (known === undefined) found.set(topic.topicId, { topic, subscriptions: [subscription] });
      else known.subscriptions.push(subscription);
    }
  }
  return found.values();
}
