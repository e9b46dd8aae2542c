import type { NodeId, TopicId } from '../../../base/model/ids.ts';
import { type Refusal, refuse, repeatedNames, withFacts } from '../../../base/model/refusal.ts';
import { keyedKind, kindDefaults, type TopicKind } from '../../../base/model/topic-kinds.ts';
import { collidingTopic, collisionText, type MetadataImage } from '../../metadata/image.ts';
import type { MetadataRecord } from '../../metadata/metadata-records.ts';
import { type ChangePlan, type DecisionContext, newPartitions, pinNew } from '../change-plan.ts';
import type { ControllerConfig } from '../controller-config.ts';
import { type ConfigText, initialConfigs } from '../settings/config-changes.ts';
import { settingRecords } from './assign-kinds.ts';
import { withInitialCompressionMark } from './compressed-topics.ts';
import { checkDeduplication } from './deduplicated-topics.ts';
import {
  checkKeyedConfigs,
  checkNoHistory,
  checkPrincipalLevel,
  hasVersions,
  withCheckedWrites,
} from './keyed-topics.ts';
import { assignReplicas, type ReplicaAssignment } from './manual-assignment.ts';
import {
  checkPlaces,
  checkReplicationFactor,
  defaultReplicationFactor,
  placePartitions,
} from './replication-factor.ts';
import { checkNoStandby } from './standby-guard.ts';
import { checkTieredConfigs } from './tiered-topics.ts';
import type { ConfigTexts } from './topic-configs.ts';
import { drawTopicId } from './topic-ids.ts';
import { checkTopicName } from './topic-name.ts';

/** Means "use the configured default" in a request, as in Kafka. */
const DEFAULT = -1;

export interface NewTopic {
  readonly name: string;
  /** -1 for the default. */
  readonly partitionCount: number;
  /** -1 for the default. */
  readonly replicationFactor: number;
  readonly configs: ConfigTexts | readonly ConfigText[];
  /** The replicas of all partitions. Both counts must then be -1. */
  readonly replicaAssignments?: readonly ReplicaAssignment[];
  /** Confirms a store or table in place of one that can be undeleted. */
  readonly force?: boolean;
}

/** The result for one new topic. If there is an error, the other values have no meaning. */
export interface CreatedTopic {
  readonly name: string;
  readonly error?: Refusal;
  /** Missing if there is an error or the request was only validated. */
  readonly topicId?: TopicId;
  readonly partitionCount: number;
  readonly replicationFactor: number;
}

/** Creates topics. The errors are those of Kafka's `ReplicationControlManager.createTopics`. */
export function createTopics(
  plan: ChangePlan,
  topics: readonly NewTopic[],
  context: DecisionContext,
): CreatedTopic[] {
  const repeated = repeatedNames(topics);
  return topics.map((topic) => {
    // On a standby, too, an existing name comes first, as `ifNotExists` relies on that error.
    const ofStandby = checkNoStandby(plan.image, 'topic', topic.name);
    const refusal = repeated.has(topic.name)
      ? refuse('INVALID_REQUEST', `topic ${JSON.stringify(topic.name)} stands twice in the request`)
      : ofStandby && (checkNewName(plan.image, topic.name, context.config) ?? ofStandby);
    const created = refusal ?? createTopic(plan, topic, context);
    if (!('detail' in created)) return created;
    const { name, partitionCount, replicationFactor } = topic;
    return { name, error: created, partitionCount, replicationFactor };
  });
}

interface Origin {
  /** The kind of a topic that a queue creates for itself. */
  readonly ofQueue?: TopicKind;
  /** The settings come from a backup, and activate nothing. */
  readonly isRestored?: boolean;
}

export function createTopic(
  plan: ChangePlan,
  topic: NewTopic,
  context: DecisionContext,
  { ofQueue, isRestored }: Origin = {},
): CreatedTopic | Refusal {
  const { image } = plan;
  const { name } = topic;
  const { random, configRules } = context;
  const refusal = checkNewName(image, name, context.config);
  if (refusal !== null) return refusal;
  const asked = initialConfigs(topic.configs, configRules);
  const marked = 'error' in asked || isRestored ? asked : withInitialCompressionMark(asked);
  const given = 'error' in marked || isRestored ? marked : withCheckedWrites(image, marked);
  const configs = 'error' in given ? given : (checkKeyedConfigs(given, given) ?? given);
  // One partition gives one order, and lets any keys share an append.
  const isOne = topic.partitionCount === DEFAULT && !('error' in configs) && hasVersions(configs);
  const { replicaAssignments = [] } = topic;
  const place =
    replicaAssignments.length > 0
      ? placeByHand(image, topic, replicaAssignments, context.config)
      : placeByRule(plan, isOne ? { ...topic, partitionCount: 1 } : topic, context);
  if ('error' in place) return place;
  if ('error' in configs) return configs;
  const kind = ofQueue ?? keyedKind(configs.get('key.index'));
  const all = new Map([...kindDefaults(kind), ...configs]);
  const unfit =
    checkPrincipalLevel(image, configs) ??
    checkDeduplication(name, configs) ??
    checkTieredConfigs(image, { name, configs: all }) ??
    (hasVersions(configs) && !isRestored && !topic.force ? checkNoHistory(image, name) : null);
  if (unfit !== null) return unfit;

  const full = plan.checkCapacity(1 + place.partitionCount + all.size);
  if (full !== null) return full;
  const topicId = drawTopicId(random, image);
  const placed = place.replicas(all);
  const records: MetadataRecord[] = [{ type: 'topic', topicId, name }];
  records.push(...newPartitions(plan, topicId, 0, placed, isRestored));
  records.push(...settingRecords(topicId, kind, configs));
  const partitionCount = placed.length;
  const replicationFactor = placed[0]!.length;
  const refused = plan.add(records);
  if (refused === null && replicaAssignments.length > 0) pinNew(plan, topicId, 0);
  return refused ?? { name, topicId, partitionCount, replicationFactor };
}

/** The partitions and replicas of a new topic. */
interface Place {
  readonly partitionCount: number;
  /** The replicas of each partition. */
  replicas(configs: ReadonlyMap<string, string>): readonly (readonly NodeId[])[];
}

function placeByRule(
  plan: ChangePlan,
  topic: NewTopic,
  { config, voters }: DecisionContext,
): Place | Refusal {
  const { image } = plan;
  const partitionCount =
    topic.partitionCount === DEFAULT ? config.defaultPartitions : topic.partitionCount;
  const replicationFactor =
    topic.replicationFactor === DEFAULT
      ? defaultReplicationFactor(config, image, voters)
      : topic.replicationFactor;
  const refusal =
    checkPartitionCount(topic.name, partitionCount, config) ??
    checkReplicationFactor(topic.name, replicationFactor) ??
    checkPlaces(topic.name, replicationFactor, image, voters);
  if (refusal !== null) return refusal;
  const counts = { count: partitionCount, factor: replicationFactor };
  return {
    partitionCount,
    replicas: (configs) => placePartitions(plan, voters, { configs }, counts),
  };
}

function placeByHand(
  image: MetadataImage,
  { name, partitionCount, replicationFactor }: NewTopic,
  assignments: readonly ReplicaAssignment[],
  config: ControllerConfig,
): Place | Refusal {
  if (partitionCount !== DEFAULT || replicationFactor !== DEFAULT) {
    return refuse(
      'INVALID_REQUEST',
      `topic "${name}" has its replicas assigned, so give -1 for both counts, not ${partitionCount} and ${replicationFactor}`,
    );
  }
  const refusal = checkPartitionCount(name, assignments.length, config);
  if (refusal !== null) return refusal;
  const placed = assignReplicas(image, name, assignments);
  return 'error' in placed ? placed : { partitionCount: placed.length, replicas: () => placed };
}

/** Null if a topic can get this name. */
export const checkNewName = (
  image: MetadataImage,
  name: string,
  config: ControllerConfig,
): Refusal | null =>
  checkTopicName(name) ?? checkNameIsFree(image, name) ?? checkCase(image, name, config);

function checkNameIsFree(image: MetadataImage, name: string): Refusal | null {
  const other = collidingTopic(image, name);
  if (other === undefined) return null;
  if (other.name === name)
    return withFacts(
      refuse('TOPIC_ALREADY_EXISTS', `topic "${name}" exists`),
      'topic-exists',
      name,
    );
  const refusal = refuse('INVALID_TOPIC_EXCEPTION', collisionText(name, other.name));
  return withFacts(refusal, 'colliding-topic', name, other.name);
}

/** On Windows, and by default on macOS, `Orders-0` and `orders-0` are one folder. */
function checkCase(image: MetadataImage, name: string, config: ControllerConfig): Refusal | null {
  if (!config.diskIgnoresCase) return null;
  const folded = name.toLowerCase();
  for (const other of image.topics.values()) {
    if (other.name.length !== name.length || other.name.toLowerCase() !== folded) continue;
    return refuse(
      'INVALID_TOPIC_EXCEPTION',
      `topic "${name}" collides with topic "${other.name}": the file system of the data directory ignores case`,
    );
  }
  return null;
}

export function checkPartitionCount(
  name: string,
  count: number,
  { maxPartitionsPerTopic }: ControllerConfig,
): Refusal | null {
  if (Number.isSafeInteger(count) && count >= 1 && count <= maxPartitionsPerTopic) return null;
  return refuse(
    'INVALID_PARTITIONS',
    `topic "${name}" cannot have ${count} partitions, give from 1 to ${maxPartitionsPerTopic}`,
  );
}
