import type { Planning } from './balance.ts';
import type { Broker, Layout, Partition } from './layout.ts';
import { spreadGain } from './rule.ts';

/** Bytes count as even within this share of the mean. */
const TOLERANCE = 0.1;
/** Two brokers that differ by less are not worth a move. */
const MIN_GAP_BYTES = 16 * 1024 ** 2;
/** An exchange must shift this share of the bytes that it copies. */
const MIN_GAIN = 0.1;
/** So many large replicas are tried against all small ones. */
const TRIED = 16;

/**
 * Evens out the bytes of the brokers: they exchange large replicas for small ones. No count gets
 * worse, so a `Balancer` keeps the result. Sizes change all the time, so only a command does this.
 */
export function* exchangeReplicas(layout: Layout): Planning {
  const open = layout.brokers.filter(({ gives, takes }) => gives && takes);
  const held = new Map(open.map((broker) => [broker, new Set<Partition>()]));
  for (const { partitions } of layout.topics)
    for (const partition of partitions)
      for (const broker of partition.isFixed ? [] : partition.replicas)
        yield void held.get(broker)?.add(partition);
  const mean = open.reduce((sum, { bytes }) => sum + bytes, 0) / open.length;
  const isUneven = (from: Broker, to: Broker): boolean =>
    from.bytes - to.bytes > Math.max(MIN_GAP_BYTES, TOLERANCE * mean) &&
    (from.bytes > (1 + TOLERANCE) * mean || to.bytes < (1 - TOLERANCE) * mean);
  const move = (partition: Partition, from: Broker, to: Broker): void => {
    partition.move(from, to);
    held.get(from)!.delete(partition);
    held.get(to)!.add(partition);
  };
  next: for (;;) {
    open.sort((a, b) => a.bytes - b.bytes);
    for (const from of open.toReversed()) {
      for (const to of open.filter((each) => isUneven(from, each))) {
        const pair = bestPair(from, to, (broker) => [...held.get(broker)!]);
        yield;
        if (pair === undefined) continue;
        move(pair.large, from, to);
        move(pair.small, to, from);
        continue next;
      }
    }
    return;
  }
}

function bestPair(
  from: Broker,
  to: Broker,
  heldBy: (broker: Broker) => Partition[],
): { large: Partition; small: Partition } | undefined {
  const offers = (a: Broker, b: Broker): Partition[] =>
    heldBy(a).filter((each) => !each.replicas.includes(b) && spreadGain(each, a, b) >= 0);
  const hasMore = ({ topic }: Partition, a: Broker, b: Broker): boolean =>
    topic.replicasOn(a) > topic.replicasOn(b);
  const gap = from.bytes - to.bytes;
  const back = offers(to, from);
  const ofTopic = Map.groupBy(back, ({ topic }) => topic);
  const spare = back.filter((each) => hasMore(each, to, from));
  const partnersOf = (large: Partition): Partition[] => [
    ...(ofTopic.get(large.topic) ?? []),
    ...(hasMore(large, from, to) ? spare : []),
  ];
  let best: { large: Partition; small: Partition; gain: number } | undefined;
  let found = 0;
  for (const large of offers(from, to).sort((a, b) => b.bytes - a.bytes)) {
    const before = best;
    for (const small of partnersOf(large)) {
      const shifted = large.bytes - small.bytes;
      const gain = Math.min(shifted, gap - shifted);
      if (gain > Math.max(best?.gain ?? 0, MIN_GAIN * (large.bytes + small.bytes)))
        best = { large, small, gain };
    }
    if (before !== undefined && ++found === TRIED) break;
  }
  return best;
}
