import type { NodeId } from '../../../base/model/ids.ts';
import { type Refusal, refuse, withFacts } from '../../../base/model/refusal.ts';
import { isActive, type MetadataImage, type TopicImage } from '../../metadata/image.ts';
import { minInSyncOf } from '../../metadata/topic-safety.ts';
import type { ChangePlan } from '../change-plan.ts';
import type { ControllerConfig } from '../controller-config.ts';
import { Places } from '../partitions/places.ts';

/** Kafka's limit: its messages store the factor in 16 bits. */
const MAX_REPLICATION_FACTOR = 32_767;

/** The nodes that can have replicas: registered brokers, and voters that have not registered yet. */
export const countPlaces = ({ brokers }: MetadataImage, voters: readonly NodeId[]): number =>
  brokers.size + voters.filter((nodeId) => !brokers.has(nodeId)).length;

/** Chooses the replicas of `count` more partitions of a topic, which may be new. */
export function placePartitions(
  plan: ChangePlan,
  voters: readonly NodeId[],
  topic: TopicImage | Pick<TopicImage, 'configs'>,
  { count, factor }: { readonly count: number; readonly factor: number },
): NodeId[][] {
  const running = minInSyncOf(plan.image, topic, { replicas: Array(factor), adding: [] });
  const known = 'partitions' in topic ? topic : undefined;
  return new Places(plan).forNew({ count, factor, running }, voters, known);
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
  return Math.max(1, Math.min(wanted, countPlaces(image, voters)));
}

export function checkReplicationFactor(name: string, factor: number): Refusal | null {
  const cannot = `topic "${name}" cannot have replication factor ${factor}`;
  if (!Number.isSafeInteger(factor) || factor < 1 || factor > MAX_REPLICATION_FACTOR) {
    const detail = `${cannot}: give from 1 to ${MAX_REPLICATION_FACTOR}`;
    return refuse('INVALID_REPLICATION_FACTOR', detail);
  }
  return null;
}

/** Checks that there is a node for every replica, and a broker in service to lead. */
export function checkPlaces(
  name: string,
  factor: number,
  image: MetadataImage,
  voters: readonly NodeId[],
): Refusal | null {
  const known = countPlaces(image, voters);
  const isAnyActive = [...image.brokers.values()].some(isActive);
  if (isAnyActive && known >= factor) return null;
  const replicas = factor === 1 ? 'a replica' : `${factor} replicas`;
  const nodes = known === 1 ? 'has 1 node' : `has ${known} nodes`;
  const detail = isAnyActive
    ? `topic "${name}" needs ${replicas} of each partition, and the cluster ${nodes}`
    : `topic "${name}" needs a broker in service, and there is none`;
  const refusal = refuse('INVALID_REPLICATION_FACTOR', detail);
  return isAnyActive ? withFacts(refusal, 'too-few-brokers', `${factor}`, `${known}`) : refusal;
}
