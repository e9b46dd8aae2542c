import type { TopicId } from '../../base/model/ids.ts';
import type { ModernGroup, Subscription } from './modern-group.ts';
import { matchingTopics } from './subscription-expression.ts';

/** A topic, as far as members of a group have to know it. */
export interface GroupTopic {
  readonly topicId: TopicId;
  readonly name: string;
  readonly partitionCount: number;
  /** By partition: the racks of its replicas. Empty if the brokers have no racks. */
  readonly racks: readonly (readonly string[])[];
}

/**
 * The topics of the cluster. An implementation must return the same objects and list of names while
 * they are unchanged: derived values are cached by their identity.
 */
export interface GroupTopics {
  /** Position of the metadata; rises. */
  readonly version: number;
  /** The time now, in ms since 1970. */
  readonly timestamp: number;
  /** The names that regular expressions are matched with. */
  readonly names: readonly string[];
  byName(name: string): GroupTopic | undefined;
  /** Leaves out the topics that the members who subscribe with this expression may not see. */
  visible?(expression: string, matching: readonly string[]): readonly string[];
}

/** The names that an expression stands for, sorted. @throws ApiError INVALID_REGULAR_EXPRESSION */
export function resolve(expression: string, topics: GroupTopics): readonly string[] {
  const matching = matchingTopics(expression, topics.names);
  return topics.visible?.(expression, matching) ?? matching;
}

/** The topics of a subscription that exist, sorted by name. */
export function topicsOf(subscription: Subscription, topics: GroupTopics): readonly GroupTopic[] {
  const { names, expression } = subscription;
  const matching = expression === null ? [] : resolve(expression, topics);
  const all = matching.length === 0 ? names : [...new Set([...names, ...matching])].sort();
  return all.map((name) => topics.byName(name)).filter((topic) => topic !== undefined);
}

/**
 * Changes when the set of subscribed topics changes, and when one of them gets other partitions or
 * racks, or is recreated. 0 without topics. Kafka computes another hash for the same purpose.
 */
export function hashOfTopics({ subscriptions }: ModernGroup, topics: GroupTopics): bigint {
  const subscribed = new Map<TopicId, GroupTopic>();
  for (const subscription of subscriptions.values()) {
    for (const topic of topicsOf(subscription, topics)) subscribed.set(topic.topicId, topic);
  }
  let sum = 0n;
  for (const topic of subscribed.values()) sum += hashOfTopic(topic);
  return BigInt.asIntN(64, sum);
}

const hashes = new WeakMap<GroupTopic, bigint>();

function hashOfTopic(topic: GroupTopic): bigint {
  const known = hashes.get(topic);
  if (known !== undefined) return known;
  const racks = topic.racks.map((each) => [...each].sort());
  const text = JSON.stringify([topic.topicId, topic.name, topic.partitionCount, racks]);
  // Two hashes of 32 bits: FNV-1a, and the same from the other end.
  let front = 0x811c9dc5;
  let back = 0x811c9dc5;
  for (let at = 0; at < text.length; at++) {
    front = Math.imul(front ^ text.charCodeAt(at), 0x01000193);
    back = Math.imul(back ^ text.charCodeAt(text.length - 1 - at), 0x01000193);
  }
  const hash = (BigInt(front >>> 0) << 32n) | BigInt(back >>> 0);
  hashes.set(topic, hash);
  return hash;
}
