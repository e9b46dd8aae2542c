import type { TopicPartition } from '../../base/model/ids.ts';
import { Balancer, type Planning } from '../../core/placement/balance.ts';
import { exchangeReplicas } from '../../core/placement/exchange.ts';
import { Layout, type Partition, type Site } from '../../core/placement/layout.ts';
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
  readonly isHeld?: boolean | undefined;
}

/** Does on a copy what `cluster.repair=balance` does step by step, and also evens out bytes. Pure. */
export function* planMoves(
  given: readonly (RebalanceBroker & Site)[],
  placed: readonly PlacedPartition[],
): Planning<RebalancePlan> {
  const layout = new Layout(given);
  for (const { nodeId, isCordoned } of given)
    Object.assign(layout.broker(nodeId), {
      gives: !isCordoned,
      takes: !isCordoned,
      isRunning: true,
    });
  const partitions = new Map<PlacedPartition, Partition>();
  for (const ofTopic of Map.groupBy(placed, ({ topic }) => topic).values()) {
    const topic = layout.addTopic();
    for (const each of ofTopic) {
      const partition = layout.addPartition(topic, each.replicaIds, each.bytes);
      partition.isFixed = each.isHeld === true;
      yield void partitions.set(each, partition);
    }
  }
  const loadOf = ({ nodeId }: Site): BrokerLoad => {
    const { replicas, leaders, bytes } = layout.broker(nodeId);
    return { replicas, leaders, bytes };
  };
  const before = given.map(loadOf);
  // An exchange can free a replica that the racks had held in place.
  for (let isFirst = true; ; isFirst = false) {
    const balancer = new Balancer(layout);
    yield* balancer.settle();
    if (!isFirst && balancer.changed.size === 0) break;
    yield* exchangeReplicas(layout);
  }
  for (let isEven = false; !isEven;) {
    const balancer = new Balancer(layout);
    yield* balancer.evenOutLeaders();
    isEven = balancer.changed.size === 0;
  }
  const moves: PlannedMove[] = [];
  for (const [each, { ids }] of partitions) yield void moves.push(...moveOf(each, ids));
  const brokers = given.map(({ machine: _, ...broker }, at) => ({
    ...broker,
    before: before[at]!,
    after: loadOf(broker),
  }));
  return { moves, brokers };
}

function moveOf(placed: PlacedPartition, replicaIds: number[]): PlannedMove[] {
  const { topic, partition, replicaIds: fromIds, bytes } = placed;
  const added = replicaIds.filter((id) => !fromIds.includes(id)).length;
  if (added === 0 && replicaIds[0] === fromIds[0]) return [];
  return [{ topic, partition, fromIds, replicaIds, copiedBytes: added * bytes }];
}
