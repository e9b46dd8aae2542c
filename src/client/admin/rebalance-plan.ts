import { firstIndex } from '../../model/first-index.ts';
import type { TopicPartition } from '../../model/ids.ts';
import type {
  BrokerLoad,
  PlannedMove,
  RebalanceBroker,
  RebalancePlan,
} from '../api/admin-replicas.ts';

/** Where a partition is, and its size. */
export interface PlacedPartition extends TopicPartition {
  /** The preferred leader first. */
  readonly replicaIds: readonly number[];
  readonly bytes: number;
}

/** Bytes count as even within this share of the mean. */
const TOLERANCE = 0.1;
/** Sizes that differ by less count as equal. */
const GRAIN_BYTES = 1024 * 1024;
/** Two brokers that differ by less are not worth a move. */
const MIN_GAP_BYTES = 16 * GRAIN_BYTES;
/** An exchange must shift this share of the bytes that it copies. */
const MIN_GAIN = 0.1;
const TRIED_EXCHANGES = 16;
/**
 * A step may look at all replicas of two brokers, so it makes this share of the moves that are
 * left.
 */
const SHARE_A_STEP = 1 / 8;
const MOVED_AT_ONCE_FROM = 64;
const GOLDEN_RATIO = (1 + Math.sqrt(5)) / 2;

interface Partition {
  readonly placed: PlacedPartition;
  readonly replicas: Broker[];
  readonly grains: number;
  /**
   * From 0 to 1 within its topic. In this order, neighbours of equal size are a fair sample of all
   * topics.
   */
  readonly share: number;
}

const bySize = (a: Pick<Partition, 'grains' | 'share'>, b: typeof a): number =>
  a.grains - b.grains || a.share - b.share;

class Broker {
  readonly given: RebalanceBroker;
  readonly rack: string | number;
  /** Sorted by `bySize`. */
  held: Partition[] = [];
  readonly led = new Set<Partition>();
  bytes = 0;

  constructor(given: RebalanceBroker) {
    this.given = given;
    this.rack = given.rack || given.nodeId;
  }

  get load(): BrokerLoad {
    return { replicas: this.held.length, leaders: this.led.size, bytes: this.bytes };
  }

  /** The index of the first partition that is not smaller. */
  indexOf(size: Pick<Partition, 'grains' | 'share'>): number {
    return firstIndex(this.held.length, (at) => bySize(this.held[at]!, size) >= 0);
  }

  /** The partitions that may go to another broker, those nearest to a size first. */
  offers(to: Broker, bytes: number, limit = 1): Partition[] {
    const found: Partition[] = [];
    const grains = Math.round(bytes / GRAIN_BYTES);
    // Each taker begins elsewhere among equal sizes, so that two new brokers do not get the same
    // partitions.
    let above = this.indexOf({ grains, share: (to.given.nodeId * GOLDEN_RATIO) % 1 });
    for (
      let below = above - 1;
      found.length < limit && (below >= 0 || above < this.held.length);
    ) {
      const [smaller, larger] = [this.held[below], this.held[above]];
      const isLarger = larger && (!smaller || larger.grains - grains <= grains - smaller.grains);
      const next = this.held[isLarger ? above++ : below--]!;
      if (mayMove(next, this, to)) found.push(next);
    }
    return found;
  }
}

const hasOtherIn = ({ replicas }: Partition, own: Broker, rack: Broker['rack']): boolean =>
  replicas.some((each) => each !== own && each.rack === rack);

/** No move leaves a partition in fewer racks. */
const mayMove = (partition: Partition, from: Broker, to: Broker): boolean =>
  !partition.replicas.includes(to) &&
  (!hasOtherIn(partition, from, to.rack) || hasOtherIn(partition, from, from.rack));

function move(partition: Partition, from: Broker, to: Broker): void {
  from.held.splice(from.held.indexOf(partition, from.indexOf(partition)), 1);
  to.held.splice(to.indexOf(partition), 0, partition);
  handOver(partition, from, to);
}

/** Builds the two lists once, which `move` would shift for each partition. */
function moveAll(partitions: readonly Partition[], from: Broker, to: Broker): void {
  if (partitions.length < MOVED_AT_ONCE_FROM) {
    for (const partition of partitions) move(partition, from, to);
    return;
  }
  for (const partition of partitions) handOver(partition, from, to);
  from.held = from.held.filter(({ replicas }) => replicas.includes(from));
  to.held = to.held.concat(partitions).sort(bySize);
}

function handOver(partition: Partition, from: Broker, to: Broker): void {
  partition.replicas[partition.replicas.indexOf(from)] = to;
  from.bytes -= partition.placed.bytes;
  to.bytes += partition.placed.bytes;
  if (from.led.delete(partition)) to.led.add(partition);
}

/**
 * Plans moves that spread partitions over racks, and then even out replicas, bytes and preferred
 * leaders. Pure. It yields after each step, so that its caller can share the event loop.
 */
export function* planMoves(
  given: readonly RebalanceBroker[],
  placed: readonly PlacedPartition[],
): Generator<void, RebalancePlan> {
  const brokers = new Map(given.map((each) => [each.nodeId, new Broker(each)]));
  const partitions: Partition[] = [];
  for (const ofTopic of Map.groupBy(placed, ({ topic }) => topic).values()) {
    for (const each of ofTopic) {
      const replicas = each.replicaIds.map((id) => brokers.get(id)!);
      const grains = Math.round(each.bytes / GRAIN_BYTES);
      const share = (each.partition + 0.5) / ofTopic.length;
      const partition = { placed: each, replicas, grains, share };
      partitions.push(partition);
      replicas[0]!.led.add(partition);
      for (const broker of replicas) {
        broker.held.push(partition);
        broker.bytes += each.bytes;
      }
    }
    yield;
  }
  for (const { held } of brokers.values()) yield void held.sort(bySize);
  const before = [...brokers.values()].map(({ load }) => load);
  const open = [...brokers.values()].filter((broker) => !broker.given.isCordoned);
  yield* spreadOverRacks(partitions, open);
  // An exchange of bytes can free a replica that the racks had pinned.
  do yield* evenOutReplicas(open);
  while (yield* evenOutBytes(open));
  yield* evenOutLeaders(open);
  return {
    moves: partitions.flatMap(moveOf),
    brokers: [...brokers.values()].map(({ given: broker, load }, at) => ({
      ...broker,
      before: before[at]!,
      after: load,
    })),
  };
}

function moveOf({ placed, replicas }: Partition): PlannedMove[] {
  const { topic, partition, replicaIds: fromIds, bytes } = placed;
  const replicaIds = replicas.map(({ given }) => given.nodeId);
  const added = replicaIds.filter((id) => !fromIds.includes(id)).length;
  if (added === 0 && replicaIds[0] === fromIds[0]) return [];
  return [{ topic, partition, fromIds, replicaIds, copiedBytes: added * bytes }];
}

const byReplicas = (a: Broker, b: Broker): number =>
  a.held.length - b.held.length || a.bytes - b.bytes;

function* spreadOverRacks(
  partitions: readonly Partition[],
  open: readonly Broker[],
): Generator<void> {
  for (const partition of partitions) {
    for (const from of partition.replicas.toSorted(byReplicas).reverse()) {
      if (from.given.isCordoned || !hasOtherIn(partition, from, from.rack)) continue;
      const [to] = open.filter(({ rack }) => !hasOtherIn(partition, from, rack)).sort(byReplicas);
      if (to !== undefined) yield move(partition, from, to);
    }
  }
}

/**
 * Lets `step` act on two brokers, the most different ones first, until it finds nothing to do for
 * any pair. Returns whether it has done anything.
 */
function* evenOut(
  open: readonly Broker[],
  compare: (a: Broker, b: Broker) => number,
  isUneven: (from: Broker, to: Broker) => boolean,
  step: (from: Broker, to: Broker) => boolean,
): Generator<void, boolean> {
  const sorted = [...open];
  const tried = new Map(open.map((broker) => [broker, new Set<Broker>()]));
  let steps = 0;
  for (let stepsBefore = 0; ; ) {
    sorted.sort(compare);
    const isNext = (from: Broker) => (to: Broker) =>
      isUneven(from, to) && !tried.get(from)!.has(to);
    const from = sorted.findLast((each) => sorted.some(isNext(each)));
    if (from !== undefined) {
      const to = sorted.find(isNext(from))!;
      if (step(from, to)) steps++;
      else tried.get(from)!.add(to);
      yield;
    } else if (steps > stepsBefore) {
      // Later steps may have helped the pairs that were tried in vain.
      stepsBefore = steps;
      for (const brokers of tried.values()) brokers.clear();
    } else return steps > 0;
  }
}

const meanOf = (open: readonly Broker[], amount: (broker: Broker) => number): number =>
  open.reduce((sum, broker) => sum + amount(broker), 0) / open.length;

/**
 * Each move takes a partition of the size that brings the bytes of both brokers near the mean, too.
 */
function evenOutReplicas(open: readonly Broker[]): Generator<void, boolean> {
  const count = meanOf(open, ({ held }) => held.length);
  const bytes = meanOf(open, (broker) => broker.bytes);
  const isUneven = (from: Broker, to: Broker): boolean => from.held.length - to.held.length > 1;
  return evenOut(open, byReplicas, isUneven, (from, to) => {
    const [spare, lacking] = [from.held.length - count, count - to.held.length];
    const surplus = (from.bytes - bytes) / Math.max(1, spare);
    const lack = (bytes - to.bytes) / Math.max(1, lacking);
    const limit = Math.max(1, Math.floor(Math.min(spare, lacking) * SHARE_A_STEP));
    const offered = from.offers(to, (surplus + lack) / 2, limit);
    moveAll(offered, from, to);
    return offered.length > 0;
  });
}

/** Exchanges a large partition for a small one, so that the counts stay even. */
function evenOutBytes(open: readonly Broker[]): Generator<void, boolean> {
  const mean = meanOf(open, ({ bytes }) => bytes);
  const isUneven = (from: Broker, to: Broker): boolean =>
    from.bytes - to.bytes > Math.max(MIN_GAP_BYTES, mean * TOLERANCE) &&
    (from.bytes > mean * (1 + TOLERANCE) || to.bytes < mean * (1 - TOLERANCE));
  return evenOut(open, (a, b) => a.bytes - b.bytes, isUneven, exchange);
}

function exchange(from: Broker, to: Broker): boolean {
  const gap = from.bytes - to.bytes;
  const smallest = to.held[0]?.placed.bytes ?? 0;
  let best: { large: Partition; small: Partition | undefined; gain: number } | undefined;
  for (const large of from.offers(to, smallest + gap / 2, TRIED_EXCHANGES)) {
    const { bytes } = large.placed;
    const returned = to.offers(from, bytes - gap / 2);
    // A broker with one replica more needs nothing in return.
    for (const small of from.held.length > to.held.length ? [undefined, ...returned] : returned) {
      const back = small?.placed.bytes ?? 0;
      const gain = Math.min(bytes - back, gap - (bytes - back));
      if (gain > Math.max(best?.gain ?? GRAIN_BYTES, MIN_GAIN * (bytes + back)))
        best = { large, small, gain };
    }
  }
  if (best === undefined) return false;
  move(best.large, from, to);
  if (best.small !== undefined) move(best.small, to, from);
  return true;
}

/** Only changes the order of replicas, which copies nothing. */
function* evenOutLeaders(open: readonly Broker[]): Generator<void> {
  for (let left = [...open]; left.length > 0; yield) {
    const from = left.reduce((a, b) => (b.led.size > a.led.size ? b : a));
    const least = Math.min(...left.map(({ led }) => led.size));
    if (from.led.size - least <= 1) return;
    const reached = passLeadership(from, least);
    // What `from` reaches leads about as much, and has no replica of its partitions outside that
    // set.
    if (reached !== undefined) left = left.filter((broker) => !reached.has(broker));
  }
}

/**
 * Passes one leadership along the shortest chain of brokers to one that leads least.
 * Returns the brokers that it has reached if none of them leads at least two partitions fewer than
 * `from`.
 */
function passLeadership(from: Broker, least: number): ReadonlyMap<Broker, unknown> | undefined {
  const via = new Map<Broker, Partition | null>([[from, null]]);
  let to = from;
  search: for (const broker of via.keys()) {
    for (const partition of broker.led) {
      for (const next of partition.replicas) {
        if (via.has(next) || next.given.isCordoned) continue;
        via.set(next, partition);
        if (next.led.size < to.led.size) to = next;
        if (to.led.size <= least) break search;
      }
    }
  }
  if (from.led.size - to.led.size <= 1) return via;
  for (let partition = via.get(to); partition; partition = via.get(to)) {
    const { replicas } = partition;
    const leader = replicas[0]!;
    replicas.unshift(...replicas.splice(replicas.indexOf(to), 1));
    leader.led.delete(partition);
    to.led.add(partition);
    to = leader;
  }
  return undefined;
}
