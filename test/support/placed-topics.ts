import { Layout, Partition } from '../../src/core/placement/layout.ts';
import { placeNew } from '../../src/core/placement/rule.ts';

/** Brokers that all run and take replicas. */
export function layoutOf(sites) {
  const layout = new Layout(sites);
  for (const broker of layout.brokers)
    Object.assign(broker, { gives: true, takes: true, isRunning: true });
  return layout;
}

/** Places a new topic by the rule, and gives the broker ids of each partition. */
export function placeTopic(layout, count: number, factor: number): number[][] {
  const [topic, choices] = [layout.addTopic(), Array(factor).fill([layout.brokers])];
  return Array.from({ length: count }, () => {
    const partition = new Partition(topic, []);
    placeNew(partition, choices);
    return partition.ids;
  });
}
