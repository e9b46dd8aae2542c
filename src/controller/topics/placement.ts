import { assert } from '../../model/assert.ts';
import type { NodeId } from '../../model/ids.ts';

export interface PlacementBroker {
  readonly nodeId: NodeId;
  /** Empty if the broker has none. It then counts as a rack of its own. */
  readonly rack: string;
}

export interface PlacementRequest {
  readonly brokers: readonly PlacementBroker[];
  readonly partitionCount: number;
  /** At most the number of brokers. */
  readonly replicationFactor: number;
  /** Which broker leads the first partition, in order of node ids. Wraps around. */
  readonly start: number;
}

/**
 * Chooses the replicas of new partitions, the preferred leader first. The brokers take turns as
 * leaders. Each further replica goes to a rack that the partition does not use yet, if there is
 * one, and there to the broker with the fewest replicas of this request. Equal brokers take turns,
 * so that the leaderships of a failed broker are spread over several others.
 */
export function placeReplicas(request: PlacementRequest): (readonly NodeId[])[] {
  const { partitionCount, replicationFactor, start } = request;
  const brokers = request.brokers.toSorted((a, b) => a.nodeId - b.nodeId);
  assert(replicationFactor <= brokers.length, 'there is a broker for every replica');
  const loads = new Map<PlacementBroker, number>(brokers.map((broker) => [broker, 0]));
  const placed: NodeId[][] = [];
  const cycle = brokers.length * Math.max(1, brokers.length - 1);
  for (let partition = 0; partition < partitionCount; partition++) {
    // The state equals that at the first partition, so the choices repeat from here on.
    if (partition > 0 && partition % cycle === 0 && new Set(loads.values()).size === 1) {
      return Array.from({ length: partitionCount }, (_, at) => placed[at % partition]!);
    }
    const others = rotated(brokers, start + partition);
    const replicas = [others.shift()!];
    const candidates = rotated(others, Math.floor(partition / brokers.length));
    while (replicas.length < replicationFactor)
      replicas.push(nextReplica(replicas, candidates, loads));
    for (const broker of replicas) loads.set(broker, loads.get(broker)! + 1);
    placed.push(replicas.map((broker) => broker.nodeId));
  }
  return placed;
}

/** Chooses the best broker for one more replica of a partition. */
export function nextReplica(
  replicas: readonly PlacementBroker[],
  others: readonly PlacementBroker[],
  loads: ReadonlyMap<PlacementBroker, number>,
): PlacementBroker {
  let best: PlacementBroker | undefined;
  let bestLoad = Number.POSITIVE_INFINITY;
  let isBestApart = false;
  // Hot path: a topic of 10,000 partitions on 100 brokers comes here two million times.
  for (const broker of others) {
    const load = loads.get(broker)!;
    if ((isBestApart && load >= bestLoad) || replicas.includes(broker)) continue;
    const isApart = !replicas.some((other) => shareRack(broker, other));
    const isBetter = isApart === isBestApart ? load < bestLoad : isApart;
    if (isBetter) [best, bestLoad, isBestApart] = [broker, load, isApart];
  }
  return best!;
}

/** Returns the brokers in the same order, beginning at another one. */
function rotated(brokers: readonly PlacementBroker[], by: number): PlacementBroker[] {
  const at = by % Math.max(brokers.length, 1);
  return brokers.slice(at).concat(brokers.slice(0, at));
}

const shareRack = (a: PlacementBroker, b: PlacementBroker): boolean =>
  a.rack !== '' && a.rack === b.rack;
