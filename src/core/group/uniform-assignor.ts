import { type Assignment, assignmentOf } from './modern-assignment.ts';
import {
  type AssignedMember,
  type PartitionAssignor,
  subscribedTopics,
} from './partition-assignor.ts';
import type { GroupTopic } from './subscription-topics.ts';

interface Partition {
  readonly topic: GroupTopic;
  readonly partition: number;
}

interface Holder {
  readonly member: AssignedMember;
  /** How many partitions it has, of all topics. */
  load: number;
  /** Whether it still has all of its last target, and nothing else. */
  isUnchanged: boolean;
}

/** Topics with the same subscribers. Any subscriber can take any of their partitions. */
interface TopicClass {
  readonly topics: GroupTopic[];
  readonly subscribers: readonly Holder[];
  readonly held: Map<Holder, Partition[]>;
  /** Unassigned partitions. */
  free: Partition[];
}

/**
 * Balances the partitions as far as the subscriptions allow: no member has two more than another
 * that could take one of them. Members keep their partitions, and only the surplus moves. It goes
 * to members in the rack of a replica, if that is equally balanced.
 */
export const uniformAssignor: PartitionAssignor = (members) => {
  const holders = members.map((member): Holder => ({ member, load: 0, isUnchanged: true }));
  const classes = classesOf(holders);
  keepTargets(holders, classes);
  // Each change makes the loads more even, so this ends. With equal subscriptions once is enough.
  let isEven = false;
  while (!isEven) {
    isEven = true;
    for (const each of classes) if (level(each)) isEven = false;
  }
  return holders.map((holder) => assignmentTo(holder, classes));
};

/** The classes with the fewest subscribers come first, as they leave the least choice. */
function classesOf(holders: readonly Holder[]): readonly TopicClass[] {
  const bySubscription = Map.groupBy(holders, ({ member }) => member.topics);
  const numbers = new Map([...bySubscription.keys()].map((topics, at) => [topics, at]));
  const classes = new Map<string, TopicClass>();
  for (const { topic, subscriptions } of subscribedTopics(holders.map(({ member }) => member))) {
    const key = subscriptions.map((topics) => numbers.get(topics)).join();
    const known = classes.get(key);
    if (known !== undefined) {
      known.topics.push(topic);
      continue;
    }
    const subscribers = subscriptions.flatMap((topics) => bySubscription.get(topics)!);
    const held = new Map(subscribers.map((holder): [Holder, Partition[]] => [holder, []]));
    classes.set(key, { topics: [topic], subscribers, held, free: [] });
  }
  return [...classes.values()].sort((a, b) => a.subscribers.length - b.subscribers.length);
}

/** Gives the members their previous partitions, and collects the unassigned ones. */
function keepTargets(holders: readonly Holder[], classes: readonly TopicClass[]): void {
  const places = new Map(
    classes.flatMap((of) =>
      of.topics.map((topic) => {
        const isHeld = new Array<boolean>(topic.partitionCount).fill(false);
        return [topic.topicId, { of, topic, isHeld }] as const;
      }),
    ),
  );
  for (const holder of holders) {
    for (const [topicId, partitions] of holder.member.target) {
      const place = places.get(topicId);
      const held = place?.of.held.get(holder);
      for (const partition of partitions) {
        if (held === undefined || place?.isHeld[partition] !== false) {
          holder.isUnchanged = false;
          continue;
        }
        place.isHeld[partition] = true;
        held.push({ topic: place.topic, partition });
        holder.load++;
      }
    }
  }
  for (const { of, topic, isHeld } of places.values()) {
    for (const [partition, held] of isHeld.entries()) if (!held) of.free.push({ topic, partition });
  }
}

/** Balances the partitions of a class, counting what its subscribers hold of other classes. */
function level(of: TopicClass): boolean {
  const counts = evenCounts(of);
  const moving = of.free;
  of.free = [];
  const takers: Holder[] = [];
  for (const [holder, held] of of.held) {
    const surplus = held.length - counts.get(holder)!;
    if (surplus > 0) {
      // Sorts partitions in other racks last, so that they move first.
      held.sort((a, b) => Number(isNear(holder, b)) - Number(isNear(holder, a)));
      moving.push(...held.splice(held.length - surplus));
      holder.load -= surplus;
      holder.isUnchanged = false;
    }
    for (let missing = -surplus; missing > 0; missing--) takers.push(holder);
  }
  for (const [holder, partition] of pairs(takers, moving)) {
    of.held.get(holder)!.push(partition);
    holder.load++;
    holder.isUnchanged = false;
  }
  return moving.length > 0;
}

/**
 * How many partitions of a class each subscriber gets, by water-filling: the lowest loads rise to
 * one level. The remainder goes to subscribers that already hold more than that.
 */
function evenCounts({ subscribers, held, free }: TopicClass): ReadonlyMap<Holder, number> {
  const others = (holder: Holder): number => holder.load - held.get(holder)!.length;
  const rising = subscribers.toSorted((a, b) => others(a) - others(b));
  let sum = free.length + subscribers.reduce((all, each) => all + held.get(each)!.length, 0);
  let count = 0;
  // `sum` counts the partitions to be spread and what the first `count` members have beside them.
  while (count < rising.length && others(rising[count]!) * count <= sum) {
    sum += others(rising[count]!);
    count++;
  }
  const line = Math.floor(sum / count);
  let above = sum % count;
  const counts = new Map(subscribers.map((holder) => [holder, 0]));
  const filled = rising
    .slice(0, count)
    .sort((a, b) => Number(b.load > line) - Number(a.load > line));
  for (const holder of filled) {
    counts.set(holder, line - others(holder) + (above > 0 ? 1 : 0));
    above--;
  }
  return counts;
}

/** Pairs every partition with a member, where possible one in the rack of a replica. */
function pairs(takers: readonly Holder[], partitions: readonly Partition[]): [Holder, Partition][] {
  const found: [Holder, Partition][] = [];
  const far: Partition[] = [];
  const byRack = Map.groupBy(takers, ({ member }) => member.rackId);
  for (const each of partitions) {
    const rack = each.topic.racks[each.partition]?.find((name) => byRack.get(name)?.length);
    if (rack === undefined) far.push(each);
    else found.push([byRack.get(rack)!.pop()!, each]);
  }
  const left = [...byRack.values()].flat();
  return [...found, ...far.map((each, at): [Holder, Partition] => [left[at]!, each])];
}

const isNear = ({ member }: Holder, { topic, partition }: Partition): boolean =>
  member.rackId !== null && (topic.racks[partition]?.includes(member.rackId) ?? false);

function assignmentTo(holder: Holder, classes: readonly TopicClass[]): Assignment {
  if (holder.isUnchanged) return holder.member.target;
  const all = classes.flatMap(({ held }) => held.get(holder) ?? []);
  return assignmentOf(
    all.map(({ topic, partition }) => ({ topicId: topic.topicId, partitions: [partition] })),
  );
}
