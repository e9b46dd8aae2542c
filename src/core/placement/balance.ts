import type { Broker, Layout, Partition, Topic } from './layout.ts';
import { bestPlace, overlap, spreadGain } from './rule.ts';

/** It yields often, so that its caller can share the event loop. */
export type Planning<Result = void> = Generator<void, Result>;

/** The partitions of a broker, which a search takes up where the last one has ended. */
interface Offers {
  readonly partitions: Partition[];
  at: number;
}

/**
 * Changes a layout for the better, within a number of changes. Each change lowers, in this order,
 * the overlap of replicas, the differences between the brokers within each topic, and those in all;
 * first of replicas, then of preferred leaders. So no layout ever comes back.
 */
export class Balancer {
  readonly changed: Set<Partition> = new Set();
  readonly #layout: Layout;
  readonly #takers: readonly Broker[];
  readonly #limit: number;
  #changes = 0;

  constructor(layout: Layout, limit: number = Number.POSITIVE_INFINITY) {
    this.#layout = layout;
    this.#takers = layout.brokers.filter(({ takes }) => takes);
    this.#limit = limit;
  }

  get isSpent(): boolean {
    return this.#changes >= this.#limit;
  }

  /** Moves a replica to the best broker with room that gains so much spread. False if none does. */
  relocate(partition: Partition, from: Broker, leastGain = 0): boolean {
    const fit = this.#takers.filter(
      (to) => spreadGain(partition, from, to) >= leastGain && fits(partition, to),
    );
    const to = bestPlace(partition, fit, from);
    if (to !== undefined) this.#move(partition, from, to);
    return to !== undefined;
  }

  /** Spreads and evens out replicas until no move gains anything. */
  *settle(): Planning {
    for (let before = -1; before < this.#changes;) {
      before = this.#changes;
      yield* this.spread();
      yield* this.evenOut();
    }
  }

  /** Parts replicas that share a rack or a machine. */
  *spread(): Planning {
    for (const partition of this.#movable()) {
      if (this.isSpent) return;
      const { topic, replicas } = partition;
      const sharing = replicas
        .filter((each) => each.gives && overlap(replicas, each) > 0)
        .sort(
          (a, b) =>
            overlap(replicas, b) - overlap(replicas, a) ||
            topic.replicasOn(b) - topic.replicasOn(a) ||
            b.replicas - a.replicas,
        );
      yield void sharing.some((from) => this.relocate(partition, from, 1));
    }
  }

  /** Evens out the replicas of each topic, and then those of all. */
  *evenOut(): Planning {
    for (const topic of this.#layout.topics) {
      if (topic.partitions.length > 1)
        yield* this.#level(topic.partitions, (broker) => topic.replicasOn(broker));
    }
    yield* this.#level(this.#movable(), ({ replicas }) => replicas);
  }

  /** The same for preferred leaders. That only changes the order of replicas, and copies nothing. */
  *evenOutLeaders(): Planning {
    for (const topic of this.#layout.topics) {
      if (topic.partitions.length > 1) yield* this.#levelLeaders(topic);
    }
    yield* this.#levelLeaders(undefined);
  }

  *#movable(): Iterable<Partition> {
    for (const { partitions } of this.#layout.topics)
      for (const partition of partitions) if (!partition.isFixed) yield partition;
  }

  #move(partition: Partition, from: Broker, to: Broker): void {
    partition.move(from, to);
    this.changed.add(partition);
    this.#changes++;
  }

  /** The fullest broker gives a replica to the emptiest one that can take any, again and again. */
  *#level(partitions: Iterable<Partition>, load: (broker: Broker) => number): Planning {
    const offers = new Map<Broker, Offers>();
    const offersOf = (broker: Broker): Offers =>
      offers.get(broker) ?? offers.set(broker, { partitions: [], at: 0 }).get(broker)!;
    for (const partition of partitions) {
      if (this.isSpent) return;
      if (partition.isFixed) continue;
      for (const each of partition.replicas) offersOf(each).partitions.push(partition);
      yield;
    }
    const byLoad = (a: Broker, b: Broker): number => load(a) - load(b) || a.replicas - b.replicas;
    const givers = [...offers.keys()].filter((each) => each.gives && load(each) > 1);
    while (givers.length > 0 && !this.isSpent) {
      const from = givers.sort(byLoad).pop()!;
      const lighter = this.#takers.filter((each) => load(each) + 1 < load(from)).sort(byLoad);
      if (lighter.length === 0) return;
      for (const to of lighter) {
        const partition = takeOffer(offersOf(from), from, to);
        yield;
        if (partition === undefined) continue;
        this.#move(partition, from, to);
        offersOf(to).partitions.push(partition);
        givers.push(from);
        break;
      }
    }
  }

  /** @param topic undefined for all together */
  *#levelLeaders(topic: Topic | undefined): Planning {
    const partitions = topic?.partitions ?? this.#movable();
    const load = (broker: Broker): number => leadersOf(topic, broker);
    const led = new Map<Broker, Set<Partition>>();
    const ledBy = (broker: Broker): Set<Partition> =>
      led.get(broker) ?? led.set(broker, new Set()).get(broker)!;
    for (const partition of partitions)
      if (!partition.isFixed) yield void ledBy(partition.replicas[0]!).add(partition);
    const givers = [...led.keys()].filter((each) => each.gives && load(each) > 1);
    while (givers.length > 0 && !this.isSpent) {
      const from = givers.sort((a, b) => load(a) - load(b) || a.leaders - b.leaders).pop()!;
      const least = Math.min(...this.#takers.map(load));
      if (load(from) <= least + 1) return;
      const chain = yield* chainFrom(from, ledBy, topic, least);
      for (const { partition, to } of chain) {
        ledBy(partition.replicas[0]!).delete(partition);
        ledBy(to).add(partition);
        partition.prefer(to);
        this.changed.add(partition);
        this.#changes++;
      }
      if (chain.length > 0) givers.push(from);
    }
  }
}

const fits = ({ topic, bytes }: Partition, to: Broker): boolean =>
  to.hasRoomFor(bytes) && topic.allows(to);

/** Whether a replica can move without harm to its spread, to the balance of its topic, or to a disk. */
const mayMove = (partition: Partition, from: Broker, to: Broker): boolean =>
  !partition.replicas.includes(to) &&
  spreadGain(partition, from, to) >= 0 &&
  fits(partition, to) &&
  (partition.topic.partitions.length === 1 ||
    partition.topic.replicasOn(from) > partition.topic.replicasOn(to));

function takeOffer(offers: Offers, from: Broker, to: Broker): Partition | undefined {
  const { partitions } = offers;
  for (let tries = partitions.length; tries > 0; tries--) {
    offers.at = (offers.at + 1) % partitions.length;
    const partition = partitions[offers.at]!;
    if (!mayMove(partition, from, to)) continue;
    partitions[offers.at] = partitions.at(-1)!;
    partitions.pop();
    return partition;
  }
  return undefined;
}

const leadersOf = (topic: Topic | undefined, broker: Broker): number =>
  topic?.leadersOn(broker) ?? broker.leaders;

interface HandOver {
  readonly partition: Partition;
  readonly to: Broker;
}

/**
 * The shortest chain of hand-overs that takes one leadership from a broker to one that leads at
 * least two fewer, and makes no topic less even. Empty if there is none.
 */
function* chainFrom(
  from: Broker,
  ledBy: (broker: Broker) => Iterable<Partition>,
  within: Topic | undefined,
  least: number,
): Planning<HandOver[]> {
  const via = new Map<Broker, Partition | undefined>([[from, undefined]]);
  const load = (broker: Broker): number => leadersOf(within, broker);
  let end = from;
  search: for (const broker of via.keys()) {
    for (const partition of ledBy(broker)) {
      const { topic, replicas } = partition;
      for (const next of replicas) {
        if (via.has(next) || !next.takes || !topic.allows(next)) continue;
        const isFree = within !== undefined || topic.partitions.length === 1;
        if (!isFree && topic.leadersOn(broker) <= topic.leadersOn(next)) continue;
        via.set(next, partition);
        if ((load(next) - load(end) || next.leaders - end.leaders) < 0) end = next;
      }
      if (load(end) <= least) break search;
    }
    yield;
  }
  const chain: HandOver[] = [];
  if (load(end) + 1 >= load(from)) return chain;
  for (let partition = via.get(end); partition; partition = via.get(end)) {
    chain.push({ partition, to: end });
    end = partition.replicas[0]!;
  }
  return chain;
}
