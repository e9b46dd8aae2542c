import { canReplicate, isActive, type MetadataImage } from '../../metadata/image.ts';
import { checkFeature } from '../../metadata/require-feature.ts';
import { REPLICATION_LEVEL } from '../../model/features.ts';
import type { NodeId } from '../../model/ids.ts';
import { type Refusal, refuse } from '../../model/refusal.ts';
import { isCordoned } from '../brokers/cordon.ts';
import type { ControllerConfig } from '../controller-config.ts';
import { type PlacementBroker, type PlacementRequest, placeReplicas } from './placement.ts';

/** Kafka's limit: its messages store the factor in 16 bits. */
const MAX_REPLICATION_FACTOR = 32_767;

/**
 * All nodes that can have replicas: registered brokers, and voters that have not registered yet.
 */
export function knownPlaces(image: MetadataImage, voters: readonly NodeId[]): PlacementBroker[] {
  const unregistered = voters.filter((nodeId) => !image.brokers.has(nodeId));
  return [...image.brokers.values(), ...unregistered.map((nodeId) => ({ nodeId, rack: '' }))];
}

/**
 * Chooses the replicas of new partitions among the brokers in service that are not cordoned. If
 * there are too few, each partition gets all of them, then cordoned ones, and then nodes that will
 * copy the records when they start.
 *
 * @param startOf the index of the broker that leads the first partition, in order of node ids
 */
export function placePartitions(
  image: MetadataImage,
  voters: readonly NodeId[],
  {
    partitionCount,
    replicationFactor,
  }: Pick<PlacementRequest, 'partitionCount' | 'replicationFactor'>,
  startOf: (brokers: readonly PlacementBroker[]) => number,
): NodeId[][] {
  const active = [...image.brokers.values()]
    .filter(isActive)
    .toSorted((a, b) => a.nodeId - b.nodeId);
  const place = (brokers: readonly PlacementBroker[], factor: number) => {
    const start = Math.max(0, startOf(brokers));
    return placeReplicas({ brokers, partitionCount, replicationFactor: factor, start });
  };
  const open = active.filter(({ nodeId }) => !isCordoned(image, nodeId));
  const cordoned = active.filter((broker) => !open.includes(broker));
  const absent = knownPlaces(image, voters)
    .filter((place) => !active.some(({ nodeId }) => nodeId === place.nodeId))
    .toSorted((a, b) => a.nodeId - b.nodeId);
  let placed: NodeId[][] = Array.from({ length: partitionCount }, () => []);
  for (const brokers of [open, cordoned, absent]) {
    const factor = Math.min(brokers.length, replicationFactor - placed[0]!.length);
    if (factor === 0) continue;
    const more = place(brokers, factor);
    placed = placed.map((replicas, at) => replicas.concat(more[at]!));
  }
  return placed;
}

/**
 * The configured factor, or the number of nodes if there are fewer. Stopped nodes count, as they
 * will come back.
 */
export function defaultReplicationFactor(
  { defaultReplicationFactor: wanted }: ControllerConfig,
  image: MetadataImage,
  voters: readonly NodeId[],
): number {
  if (!canReplicate(image)) return 1;
  return Math.max(1, Math.min(wanted, knownPlaces(image, voters).length));
}

export function checkReplicationFactor(
  name: string,
  factor: number,
  image: MetadataImage,
): Refusal | null {
  const cannot = `topic "${name}" cannot have replication factor ${factor}`;
  if (!Number.isSafeInteger(factor) || factor < 1 || factor > MAX_REPLICATION_FACTOR) {
    const detail = `${cannot}: give from 1 to ${MAX_REPLICATION_FACTOR}`;
    return refuse('INVALID_REPLICATION_FACTOR', detail);
  }
  if (factor === 1) return null;
  const needs = `${cannot}: replication needs`;
  return checkFeature(image, REPLICATION_LEVEL, needs, 'INVALID_REPLICATION_FACTOR');
}

/** Checks that there is a node for every replica, and a broker in service to lead. */
export function checkPlaces(
  name: string,
  factor: number,
  image: MetadataImage,
  voters: readonly NodeId[],
): Refusal | null {
  const known = knownPlaces(image, voters).length;
  const isAnyActive = [...image.brokers.values()].some(isActive);
  if (isAnyActive && known >= factor) return null;
  const replicas = factor === 1 ? 'a replica' : `${factor} replicas`;
  const nodes = known === 1 ? 'has 1 node' : `has ${known} nodes`;
  const detail = isAnyActive
    ? `topic "${name}" needs ${replicas} of each partition, and the cluster ${nodes}`
    : `topic "${name}" needs a broker in service, and there is none`;
  return refuse('INVALID_REPLICATION_FACTOR', detail);
}
