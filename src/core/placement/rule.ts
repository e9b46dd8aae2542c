import type { Broker, Partition } from './layout.ts';

/** Sharing a rack with one more replica is worse than sharing a machine with any number. */
const RACK = 2 ** 16;

/** How much a replica on `broker` would share with the replicas, except the one that leaves. */
export function overlap(replicas: readonly Broker[], broker: Broker, leaving?: Broker): number {
  let sum = 0;
  for (const other of replicas)
    if (other.rack === broker.rack && other !== broker && other !== leaving)
      sum += other.machine === broker.machine ? RACK + 1 : RACK;
  return sum;
}

/** Above 0 if a move would spread the partition better, and below 0 if worse. */
export const spreadGain = ({ replicas }: Partition, from: Broker, to: Broker): number =>
  overlap(replicas, from) - overlap(replicas, to, from);

/**
 * The one rule for where a replica goes. Of the candidates without a replica of the partition it
 * takes, in this order, the one that shares least with the other replicas, that runs and has room,
 * that has the fewest replicas of the topic, and the fewest in all.
 *
 * @param leaving the replica that the new one replaces
 */
export function bestPlace(
  partition: Partition,
  candidates: readonly Broker[],
  leaving?: Broker,
): Broker | undefined {
  const { topic, replicas, bytes } = partition;
  let best: Broker | undefined;
  let least = Number.POSITIVE_INFINITY;
  let leastOfTopic = 0;
  // Hot path: a topic of 10,000 partitions on 100 brokers comes here three million times.
  for (const broker of candidates) {
    const isReady = broker.isRunning && broker.hasRoomFor(bytes);
    const cost = 2 * overlap(replicas, broker, leaving) + (isReady ? 0 : 1);
    if (cost > least || replicas.includes(broker)) continue;
    const ofTopic = topic.replicasOn(broker);
    const order =
      cost - least ||
      ofTopic - leastOfTopic ||
      broker.replicas - best!.replicas ||
      drawn(broker, replicas) - drawn(best!, replicas);
    if (order >= 0) continue;
    best = broker;
    least = cost;
    leastOfTopic = ofTopic;
  }
  return best;
}

/** Orders equal brokers anew each time, so that no two of them always hold the same partitions. */
function drawn({ nodeId, replicas: count }: Broker, others: readonly Broker[]): number {
  const seed = Math.imul(count + 1, 0x9e3779b1) + (others[0]?.nodeId ?? 0);
  const mixed = Math.imul(seed ^ Math.imul(nodeId + 1, 0x85ebca6b), 0xc2b2ae35);
  return Math.imul(mixed ^ (mixed >>> 15), 0x27d4eb2f) >>> 8;
}

/**
 * Gives an empty partition its replicas and its preferred leader.
 *
 * @param choices for each replica, lists of candidates. A later list counts only if all brokers of
 *   those before it have a replica. The first replica must get a broker that runs.
 */
export function placeNew(
  partition: Partition,
  choices: readonly (readonly (readonly Broker[])[])[],
): void {
  const { topic } = partition;
  for (const lists of choices) {
    let next: Broker | undefined;
    for (const candidates of lists) next ??= bestPlace(partition, candidates);
    partition.assign([...partition.replicas, next!]);
  }
  const chosen = partition.replicas.toSorted((a, b) => a.nodeId - b.nodeId);
  partition.assign([]);
  const unfit = (broker: Broker): number => (broker.isRunning ? (broker.takes ? 0 : 1) : 2);
  const [leader] = chosen.toSorted(
    (a, b) =>
      unfit(a) - unfit(b) || topic.leadersOn(a) - topic.leadersOn(b) || a.leaders - b.leaders,
  );
  // The followers take turns as the first, so that several share the work of a leader that fails.
  const followers = chosen.filter((each) => each !== leader);
  followers.push(...followers.splice(0, leader!.leaders % Math.max(1, followers.length)));
  partition.assign([leader!, ...followers.sort((a, b) => unfit(a) - unfit(b))]);
}
