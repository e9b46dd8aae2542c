import { assert, unreachable } from '../../base/model/assert.ts';
import { deduplicationDefaults } from '../../base/model/deduplication.ts';
import {
  LIFE_CYCLE_LEVEL,
  LOWEST_LEVEL,
  METADATA_VERSION,
  TRANSACTIONS_LEVEL,
} from '../../base/model/features.ts';
import {
  type BrokerEpoch,
  type LeaderEpoch,
  type NodeId,
  type ProducerId,
  producerId,
  type TopicId,
} from '../../base/model/ids.ts';
import { PersistentMap } from '../../base/model/persistent-map.ts';
import { kindDefaults, type TopicKind } from '../../base/model/topic-kinds.ts';
import { type AccessImage, accessRecords, noAccess, replayAccess } from './access.ts';
import { type BackupDestination, type TopicRestore, withDestination } from './backups.ts';
import { type Growth, type TopicGrowthRecord, withGrowth } from './growths.ts';
import { levelOf } from './metadata-record-codec.ts';
import type {
  BrokerChangeRecord,
  BrokerConfigRecord,
  ClusterRecord,
  DegradedCause,
  FeatureLevelRecord,
  GroupConfigRecord,
  MetadataRecord,
  PartitionChangeRecord,
  PartitionRecord,
  ProducerIdsRecord,
  RegisterBrokerRecord,
  RenameTopicRecord,
  TopicConfigRecord,
  TopicDeletion,
  TopicKindRecord,
  TopicRecord,
  UnregisterBrokerRecord,
} from './metadata-records.ts';
import { type QueueIndex, withQueue } from './queue-index.ts';
import { QUEUE_STATE_TOPIC, type QueueImage } from './queues.ts';
import { RemovedTopics } from './removed-topics.ts';
import {
  type PartitionMarks,
  type RepairState,
  withCurrentMarks,
  withMarks,
} from './repair-state.ts';
import { type SnapshotTableRecord, withSnapshotTable } from './snapshot-tables.ts';
import type { Standby } from './standby.ts';
import { afterPurge, noTiers, replayTier, type TierImage, tierRecords } from './tiers.ts';

/** The last registration of a broker, with its current state. */
export type BrokerImage = Omit<RegisterBrokerRecord, 'type'>;

export interface TopicImage {
  readonly topicId: TopicId;
  /** A `hiddenName` while the topic is deleted. */
  readonly name: string;
  /**
   * The other names under which clients have known it. Folders and offsets of groups may still have
   * them.
   */
  readonly formerNames?: readonly string[] | undefined;
  /** See `RenameTopicRecord`. */
  readonly namedFrom?: readonly LeaderEpoch[] | undefined;
  /** Set while the topic is deleted. Its replicas go on as before, but no client can see it. */
  readonly deletion?: TopicDeletion | undefined;
  /** By partition index. A change of one partition copies this array. */
  readonly partitions: readonly PartitionImage[];
  /** The topic's own settings, over the defaults of its kind. */
  readonly configs: ReadonlyMap<string, string>;
  /** An ordinary topic has none, nor has any topic in a backup below metadata.version 7. */
  readonly kind?: TopicKind;
  /** Set with `kind` or a deduplication window. Read it with `ownConfigsOf`. */
  readonly ownConfigs?: ReadonlyMap<string, string>;
  /** Set if a restore has made the topic. */
  readonly restore?: TopicRestore;
  /** The oldest first. Missing if it has not grown from metadata.version 9 on. */
  readonly growths?: readonly Growth[];
  /**
   * The topic's name at the upgrade to metadata.version 6. Older schedules and dead letters name it
   * so.
   */
  readonly nameAtUpgrade?: string;
  /** By partition index. Missing if none has any. Read them with `marksOf`. */
  readonly marks?: PersistentMap<number, PartitionMarks>;
}

export type PartitionImage = Omit<PartitionRecord, 'type' | 'topicId' | 'index'>;

/**
 * The metadata of the cluster at one position of its log. It is immutable. A changed image shares
 * all unchanged parts with the one before.
 */
export interface MetadataImage {
  /** The image includes all records below this position. */
  readonly position: number;
  /** Null until the cluster is formed. */
  readonly cluster: ClusterImage | null;
  /** The feature levels that the cluster uses, by name. */
  readonly features: PersistentMap<string, number>;
  readonly brokers: PersistentMap<NodeId, BrokerImage>;
  /**
   * Also the deleted ones, until they are purged. For clients, use `liveTopic` and `liveTopics`.
   */
  readonly topics: PersistentMap<TopicId, TopicImage>;
  /**
   * By `collisionKey` of the topic name, which is unique. Use `topicByName` to find a topic. Lacks
   * the deleted ones.
   */
  readonly topicIds: PersistentMap<string, TopicId>;
  readonly removedTopics: RemovedTopics;
  /** The latest tables that have shared the fate of their stores, the oldest first. */
  readonly snapshotTables: readonly SnapshotTableRecord[];
  /**
   * What the cluster has taken from the settings of its nodes, and which replaces those: defaults
   * for topics by their topic keys, and `access.mode`.
   */
  readonly topicDefaults: ReadonlyMap<string, string>;
  /** The brokers whose disks are much worse than the others. A new registration ends the flag. */
  readonly degradedBrokers: ReadonlyMap<NodeId, DegradedCause>;
  /** Dynamic settings by node; under null those for all brokers. */
  readonly brokerConfigs: ReadonlyMap<NodeId | null, ReadonlyMap<string, string>>;
  /** The own settings of consumer groups, by group id. */
  readonly groupConfigs: PersistentMap<string, ReadonlyMap<string, string>>;
  /** By name. */
  readonly queues: PersistentMap<string, QueueImage>;
  readonly queueIndex: QueueIndex;
  readonly access: AccessImage;
  readonly tiers: TierImage;
  /** The moment that the last complete backup shows; missing if there was none. */
  readonly backupMs?: number;
  readonly backupDestinations?: readonly BackupDestination[];
  /** Set if the cluster is a standby, or was one. See `activeStandby`. */
  readonly standby?: Standby;
  /** See `RestoreEpochRecord`. Missing for 0. */
  readonly restoreEpoch?: number;
  /** Missing until the first automatic repair. */
  readonly repair?: RepairState;
  /** All producer ids below this one are given out. */
  readonly nextProducerId: ProducerId;
}

export type ClusterImage = Omit<ClusterRecord, 'type'>;

/** The metadata before the first record. */
export const emptyImage: MetadataImage = {
  position: 0,
  cluster: null,
  features: new PersistentMap(),
  brokers: new PersistentMap(),
  topics: new PersistentMap(),
  topicIds: new PersistentMap(),
  removedTopics: new RemovedTopics(),
  snapshotTables: [],
  topicDefaults: new Map(),
  degradedBrokers: new Map(),
  brokerConfigs: new Map(),
  groupConfigs: new PersistentMap(),
  queues: new PersistentMap(),
  queueIndex: new PersistentMap(),
  access: noAccess,
  tiers: noTiers,
  nextProducerId: producerId(0),
};

/** Undefined for an ordinary cluster, and after the promotion. */
export const activeStandby = ({ standby }: MetadataImage): Standby | undefined =>
  standby?.isPromoted ? undefined : standby;

/** The `metadata.version`. An image that has none yet needs no raise. */
export const metadataLevel = ({ features }: MetadataImage): number =>
  features.get(METADATA_VERSION) ?? LOWEST_LEVEL;

/** Whether a broker can lead partitions and get new ones. */
export const isActive = (broker: BrokerImage | undefined): boolean => broker?.state === 'unfenced';

/** The brokers that clients may know, sorted by node id. */
export const listedBrokers = (image: MetadataImage): BrokerImage[] =>
  sortedBrokers(image).filter(({ state }) => state !== 'fenced');

/** The brokers that are out of service, sorted by node id. */
export const fencedBrokers = (image: MetadataImage): BrokerImage[] =>
  sortedBrokers(image).filter(({ state }) => state === 'fenced');

export const sortedBrokers = (image: MetadataImage): BrokerImage[] =>
  [...image.brokers.values()].sort((a, b) => a.nodeId - b.nodeId);

export function topicByName(image: MetadataImage, name: string): TopicImage | undefined {
  const topic = collidingTopic(image, name);
  return topic?.name === name ? topic : undefined;
}

/**
 * Where a topic is in its life. Only its restore may use a `restoring` topic. A `deleted` one is
 * hidden and can be undeleted; an `absent` one was purged or never existed.
 */
export function topicState(
  topic: TopicImage | undefined,
): 'live' | 'restoring' | 'deleted' | 'absent' {
  if (topic === undefined) return 'absent';
  if (topic.restore?.isRunning) return 'restoring';
  return topic.deletion === undefined ? 'live' : 'deleted';
}

/** The topic of this id, unless it is deleted. */
export function liveTopic({ topics }: MetadataImage, id: TopicId): TopicImage | undefined {
  const topic = topics.get(id);
  return topic?.deletion === undefined ? topic : undefined;
}

/** The topics that are not deleted. */
export const liveTopics = ({ topics }: MetadataImage): TopicImage[] =>
  [...topics.values()].filter(({ deletion }) => deletion === undefined);

/** Takes constant time, unlike `deletedTopics`. */
export const hasDeletedTopics = ({ topics, topicIds }: MetadataImage): boolean =>
  topics.size > topicIds.size;

export type DeletedTopicImage = TopicImage & { readonly deletion: TopicDeletion };

/** The topics that can be undeleted, in the order of their deletion. */
export const deletedTopics = ({ topics }: MetadataImage): DeletedTopicImage[] =>
  [...topics.values()]
    .filter((topic): topic is DeletedTopicImage => topic.deletion !== undefined)
    .sort((a, b) => a.deletion.deletedAtMs - b.deletion.deletedAtMs);

/** The topics that are not deleted, sorted by name. */
export const topicsByName = (image: MetadataImage): TopicImage[] =>
  liveTopics(image).sort((a, b) => (a.name < b.name ? -1 : 1));

export const GROUPS_TOPIC = '__consumer_offsets';
export const TRANSACTIONS_TOPIC = '__transaction_state';
export const SCHEDULED_TOPIC = '__scheduled';

/**
 * The internal topics in which coordinators store their shards, each with what it keeps. Only the
 * coordinators write to them. Other names with two underscores stay open to clients, as in Kafka.
 */
export const COORDINATOR_TOPICS: ReadonlyMap<string, string> = new Map([
  [GROUPS_TOPIC, 'consumer groups'],
  [QUEUE_STATE_TOPIC, 'the states of queues'],
  [SCHEDULED_TOPIC, 'scheduled records'],
  [TRANSACTIONS_TOPIC, 'transactions'],
]);

/** The settings that are stored with a topic. */
export const ownConfigsOf = (topic: TopicImage): ReadonlyMap<string, string> =>
  topic.ownConfigs ?? topic.configs;

export const isEventStore = ({ configs }: TopicImage): boolean =>
  configs.get('key.index') === 'events';

export const isTable = ({ configs }: TopicImage): boolean => configs.get('key.index') === 'table';

/**
 * True of all internal topics, but also of some that applications create, such as Debezium's
 * heartbeats. `TopicView.isInternal` tells them apart.
 */
export const hasReservedPrefix = (name: string): boolean => name.startsWith('__');

/**
 * Orders the names of topics for people: the many partitions of internal topics must not bury those
 * of users.
 */
export const usersFirst = (a: string, b: string): number =>
  Number(hasReservedPrefix(a)) - Number(hasReservedPrefix(b));

/** The topic that has this name, or a name that collides with it. */
export function collidingTopic(image: MetadataImage, name: string): TopicImage | undefined {
  const id = image.topicIds.get(collisionKey(name));
  return id === undefined ? undefined : image.topics.get(id);
}

/**
 * Names that differ only in `.` and `_` collide. Metric names cannot contain a dot, so both topics
 * would be the same there (Kafka's `Topic.unifyCollisionChars`).
 */
export const collisionKey = (name: string): string => name.replaceAll('.', '_');

/** Why a new topic cannot have its name. */
export const collisionText = (name: string, other: string): string =>
  `topic "${name}" collides with topic "${other}": "." and "_" count as the same`;

/**
 * Returns the image after `record`. Records of one log entry have the same position. A record that
 * does not fit the image is a bug in the code that wrote it, so this is asserted.
 */
export function replay(
  image: MetadataImage,
  record: MetadataRecord,
  position: number,
): MetadataImage {
  return replayAll(image, [record], position);
}

/** Like `replay`, for the records of one entry. Copies a topic's partitions only once. */
export function replayAll(
  before: MetadataImage,
  records: readonly MetadataRecord[],
  position: number,
): MetadataImage {
  const copies: PartitionCopies = new Set();
  let image = before;
  for (const record of records) {
    assert(position >= image.position - 1, 'records are replayed in order of their positions');
    assert(
      levelOf(record) <= Math.max(metadataLevel(image), LOWEST_LEVEL),
      'a record can be read by every node that may be in the cluster',
    );
    const changed = changes(image, record, position, copies);
    if (changed !== IN_PLACE) image = { ...image, ...changed, position: position + 1 };
  }
  return image;
}

/**
 * The lists that one call of `replayAll` has made. No caller has seen them, so they may still
 * change.
 */
type PartitionCopies = Set<readonly PartitionImage[]>;

/** The record has changed only one of the `PartitionCopies`, which the image already holds. */
const IN_PLACE: Partial<MetadataImage> = {};

function ownPartitions({ partitions }: TopicImage, copies: PartitionCopies): PartitionImage[] {
  const own = copies.has(partitions) ? (partitions as PartitionImage[]) : [...partitions];
  copies.add(own);
  return own;
}

/** The records of a snapshot. Replayed at `position - 1`, they build this image again. */
export function* imageRecords(image: MetadataImage): Generator<MetadataRecord> {
  if (image.cluster !== null) yield { type: 'cluster', ...image.cluster };
  for (const [name, level] of image.features) yield { type: 'feature-level', name, level };
  for (const broker of image.brokers.values()) yield { type: 'register-broker', ...broker };
  for (const [nodeId, cause] of image.degradedBrokers) {
    const { brokerEpoch } = image.brokers.get(nodeId)!;
    yield { type: 'broker-degraded', nodeId, brokerEpoch, cause };
  }
  if (image.nextProducerId > 0) {
    yield { type: 'producer-ids', nextProducerId: image.nextProducerId };
  }
  for (const [key, value] of image.topicDefaults) yield { type: 'topic-default', key, value };
  for (const [nodeId, configs] of image.brokerConfigs) {
    for (const [key, value] of configs) yield { type: 'broker-config', nodeId, key, value };
  }
  for (const [groupId, configs] of image.groupConfigs) {
    for (const [key, value] of configs) yield { type: 'group-config', groupId, key, value };
  }
  for (const queue of image.queues.values()) yield { type: 'queue', ...queue };
  yield* accessRecords(image.access);
  if (image.backupMs !== undefined) yield { type: 'backup', timeMs: image.backupMs };
  for (const each of image.backupDestinations ?? []) yield { type: 'backup-destination', ...each };
  if (image.standby !== undefined) yield { type: 'standby', ...image.standby };
  if (image.restoreEpoch !== undefined) yield { type: 'restore-epoch', epoch: image.restoreEpoch };
  if (image.repair !== undefined) yield { type: 'repair-state', ...image.repair };
  yield* image.snapshotTables;
  for (const topicId of image.removedTopics) yield { type: 'remove-topic', topicId };
  for (const topic of image.topics.values()) {
    const { topicId, name, formerNames, namedFrom = [], partitions, kind, restore } = topic;
    yield { type: 'topic', topicId, name };
    // These come before the partitions, whose epochs they would raise.
    if (formerNames !== undefined) {
      const deleted = topic.deletion && { deletion: topic.deletion };
      yield { type: 'rename-topic', topicId, name, formerNames, namedFrom, ...deleted };
    }
    for (const growth of topic.growths ?? []) yield { type: 'topic-growth', topicId, ...growth };
    for (const [index, partition] of partitions.entries()) {
      yield { type: 'partition', topicId, index, ...partition };
    }
    for (const [index, marks] of topic.marks ?? [])
      yield { type: 'partition-marks', topicId, index, ...marks };
    if (kind !== undefined) yield { type: 'topic-kind', topicId, kind };
    for (const [key, value] of ownConfigsOf(topic))
      yield { type: 'topic-config', topicId, key, value };
    if (restore !== undefined) yield { type: 'topic-restore', topicId, ...restore };
    if (topic.nameAtUpgrade !== undefined)
      yield { type: 'name-at-upgrade', topicId, name: topic.nameAtUpgrade };
  }
  yield* tierRecords(image.tiers);
}

function changes(
  image: MetadataImage,
  record: MetadataRecord,
  position: number,
  copies: PartitionCopies,
): Partial<MetadataImage> {
  switch (record.type) {
    case 'cluster':
      return withCluster(image, record);
    case 'register-broker':
      return withBroker(image, record, position);
    case 'broker-change':
      return withBrokerChange(image, record, position);
    case 'broker-degraded':
      knownBroker(image, record.nodeId, record.brokerEpoch);
      return withDegraded(image, record.nodeId, record.cause);
    case 'unregister-broker':
      return withoutBroker(image, record);
    case 'feature-level':
      return withFeatureLevel(image, record);
    case 'topic':
      return withTopic(image, record);
    case 'partition':
      return withPartition(image, record, copies);
    case 'partition-change':
      return withPartitionChange(image, record, copies);
    case 'partition-marks': {
      const { type: _, topicId, index, ...marks } = record;
      const topic = knownTopic(image, topicId);
      assert(index < topic.partitions.length, 'marks are of a partition that exists');
      return changedTopic(image, withMarks(topic, index, marks));
    }
    case 'repair-state': {
      const { type: _, ...repair } = record;
      return { repair };
    }
    case 'topic-config':
      return withTopicConfig(image, record);
    case 'topic-default':
      return { topicDefaults: new Map(image.topicDefaults).set(record.key, record.value) };
    case 'broker-config':
      return withBrokerConfig(image, record);
    case 'group-config':
      return withGroupConfig(image, record);
    case 'queue': {
      const { type: _, ...queue } = record;
      return withQueue(image, queue.name, queue);
    }
    case 'topic-restore': {
      const { type: _, topicId, ...restore } = record;
      return changedTopic(image, { ...knownTopic(image, topicId), restore });
    }
    case 'topic-growth':
      return withTopicGrowth(image, record);
    case 'snapshot-table':
      return { snapshotTables: withSnapshotTable(image.snapshotTables, record) };
    case 'topic-kind':
      return withTopicKind(image, record);
    case 'name-at-upgrade':
      return changedTopic(image, {
        ...knownTopic(image, record.topicId),
        nameAtUpgrade: record.name,
      });
    case 'backup':
      return { backupMs: record.timeMs };
    case 'backup-destination':
      return { backupDestinations: withDestination(image.backupDestinations, record) };
    case 'log-checksum':
      return {};
    case 'restore-epoch':
      return { restoreEpoch: record.epoch };
    case 'standby': {
      const { type: _, ...standby } = record;
      return { standby };
    }
    case 'remove-queue':
      return withQueue(image, record.name, undefined);
    case 'acl':
    case 'remove-acl':
    case 'user':
    case 'remove-user':
    case 'quota':
    case 'access-file':
    case 'access-file-content':
    case 'node-access-file':
    case 'access-seeds':
      return { access: replayAccess(image.access, record) };
    case 'bucket-claim':
    case 'tier-pointer':
    case 'tier-purge':
      return { tiers: replayTier(image.tiers, record) };
    case 'rename-topic':
      return withTopicName(image, record);
    case 'remove-topic':
      return withoutTopic(image, record.topicId);
    case 'producer-ids':
      return withProducerIds(image, record);
    default:
      return unreachable(record);
  }
}

function withBrokerConfig(
  image: MetadataImage,
  { nodeId, key, value }: BrokerConfigRecord,
): Partial<MetadataImage> {
  const configs = new Map(image.brokerConfigs.get(nodeId));
  if (value === null) configs.delete(key);
  else configs.set(key, value);
  const brokerConfigs = new Map(image.brokerConfigs).set(nodeId, configs);
  if (configs.size === 0) brokerConfigs.delete(nodeId);
  return { brokerConfigs };
}

function withGroupConfig(
  { groupConfigs }: MetadataImage,
  { groupId, key, value }: GroupConfigRecord,
): Partial<MetadataImage> {
  const configs = new Map(groupConfigs.get(groupId));
  if (value === null) configs.delete(key);
  else configs.set(key, value);
  return {
    groupConfigs:
      configs.size === 0 ? groupConfigs.delete(groupId) : groupConfigs.set(groupId, configs),
  };
}

function withCluster(image: MetadataImage, record: ClusterRecord): Partial<MetadataImage> {
  assert(image.cluster === null, 'a cluster is formed once');
  const { clusterId, directoryId, format } = record;
  return { cluster: { clusterId, directoryId, format } };
}

function withBroker(
  image: MetadataImage,
  record: RegisterBrokerRecord,
  position: number,
): Partial<MetadataImage> {
  const known = image.brokers.get(record.nodeId);
  assert(record.brokerEpoch <= position, 'a broker epoch is the position of a registration');
  assert(known === undefined || record.brokerEpoch > known.brokerEpoch, 'broker epochs rise');
  const { type: _, ...broker } = record;
  return {
    brokers: image.brokers.set(record.nodeId, broker),
    ...withDegraded(image, record.nodeId, null),
  };
}

function withBrokerChange(
  image: MetadataImage,
  { nodeId, brokerEpoch, state }: BrokerChangeRecord,
  position: number,
): Partial<MetadataImage> {
  const broker = knownBroker(image, nodeId, brokerEpoch);
  const servedEpoch = state === 'unfenced' ? brokerEpoch : broker.servedEpoch;
  const changed = { ...broker, state, statePosition: position, servedEpoch };
  return { brokers: image.brokers.set(nodeId, changed) };
}

function withDegraded(
  image: MetadataImage,
  nodeId: NodeId,
  cause: DegradedCause | null,
): Partial<MetadataImage> {
  const degradedBrokers = new Map(image.degradedBrokers);
  if (cause === null) degradedBrokers.delete(nodeId);
  else degradedBrokers.set(nodeId, cause);
  return { degradedBrokers };
}

function withoutBroker(
  image: MetadataImage,
  { nodeId, brokerEpoch }: UnregisterBrokerRecord,
): Partial<MetadataImage> {
  knownBroker(image, nodeId, brokerEpoch);
  return { brokers: image.brokers.delete(nodeId), ...withDegraded(image, nodeId, null) };
}

/** Raising old data has steps that every node derives from this record. */
function withFeatureLevel(
  image: MetadataImage,
  { name, level }: FeatureLevelRecord,
): Partial<MetadataImage> {
  assert(level > (image.features.get(name) ?? 0), 'levels of features rise');
  const features = image.features.set(name, level);
  const from = image.features.get(name) ?? 0;
  const reaches = (step: number): boolean =>
    name === METADATA_VERSION && from < step && level >= step;
  const marksEpochs = reaches(TRANSACTIONS_LEVEL);
  const keepsNames =
    reaches(LIFE_CYCLE_LEVEL) &&
    [SCHEDULED_TOPIC, QUEUE_STATE_TOPIC].some((name) => topicByName(image, name));
  if (!marksEpochs && !keepsNames) return { features };
  let { topics } = image;
  for (const topic of image.topics.values())
    topics = topics.set(topic.topicId, {
      ...topic,
      ...(marksEpochs && { partitions: topic.partitions.map(withTransactions) }),
      ...(keepsNames && { nameAtUpgrade: topic.deletion?.name ?? topic.name }),
    });
  return { features, topics };
}

/**
 * A new leader epoch marks the place in the log, the same on all replicas, from which transactions
 * count.
 */
function withTransactions(partition: PartitionImage): PartitionImage {
  const next = inNextEpoch(partition);
  return { ...next, transactionsFrom: next.leaderEpoch };
}

const inNextEpoch = (partition: PartitionImage): PartitionImage => ({
  ...partition,
  leaderEpoch: (partition.leaderEpoch + 1) as LeaderEpoch,
  partitionEpoch: partition.partitionEpoch + 1,
});

function knownBroker(image: MetadataImage, id: NodeId, epoch: BrokerEpoch): BrokerImage {
  const broker = image.brokers.get(id);
  assert(broker?.brokerEpoch === epoch, 'a change is of the newest incarnation of a broker');
  return broker;
}

function withTopic(image: MetadataImage, record: TopicRecord): Partial<MetadataImage> {
  const { topicId, name } = record;
  assert(!image.topics.has(topicId), 'a topic id is used once');
  assert(!image.removedTopics.has(topicId), 'the id of a removed topic is not used again');
  assert(collidingTopic(image, name) === undefined, 'no names of two topics collide');
  const topic: TopicImage = { topicId, name, partitions: [], configs: new Map() };
  return {
    topics: image.topics.set(topicId, topic),
    topicIds: image.topicIds.set(collisionKey(name), topicId),
  };
}

/**
 * Each replica opens its log anew under the new name, so its leader must forget what it knew: the
 * epochs rise.
 */
function withTopicName(image: MetadataImage, record: RenameTopicRecord): Partial<MetadataImage> {
  const { topicId, name, formerNames, namedFrom, deletion } = record;
  const before = knownTopic(image, topicId);
  const others = image.topicIds.delete(collisionKey(before.name));
  assert(!others.has(collisionKey(name)), 'no names of two topics collide');
  const partitions = before.partitions.map(inNextEpoch);
  return {
    ...changedTopic(image, { ...before, name, formerNames, namedFrom, deletion, partitions }),
    topicIds: deletion === undefined ? others.set(collisionKey(name), topicId) : others,
  };
}

function withTopicGrowth(image: MetadataImage, record: TopicGrowthRecord): Partial<MetadataImage> {
  const topic = knownTopic(image, record.topicId);
  const begins = record.ends.length === topic.partitions.length;
  return changedTopic(image, {
    ...topic,
    growths: withGrowth(topic.growths ?? [], record),
    partitions: begins ? topic.partitions.map(inNextEpoch) : topic.partitions,
  });
}

function withPartition(
  image: MetadataImage,
  record: PartitionRecord,
  copies: PartitionCopies,
): Partial<MetadataImage> {
  const topic = knownTopic(image, record.topicId);
  assert(record.index === topic.partitions.length, 'partitions are added in order of their index');
  assert(record.replicas.length > 0, 'a partition has a replica');
  const { replicas, isr, eligible, adding, removing, leader, leaderEpoch, partitionEpoch } = record;
  const partitions = ownPartitions(topic, copies);
  const added = { replicas, isr, eligible, adding, removing, leader, leaderEpoch, partitionEpoch };
  partitions.push(checked(withEpochsOf(record, added)));
  return partitions === topic.partitions ? IN_PLACE : changedTopic(image, { ...topic, partitions });
}

function withPartitionChange(
  image: MetadataImage,
  record: PartitionChangeRecord,
  copies: PartitionCopies,
): Partial<MetadataImage> {
  const topic = knownTopic(image, record.topicId);
  const before = topic.partitions[record.index];
  assert(before !== undefined, 'a change is of a partition that exists');
  assert(record.partitionEpoch > before.partitionEpoch, 'a change raises the partition epoch');
  assert(
    record.leaderEpoch > before.leaderEpoch ||
      (record.leaderEpoch === before.leaderEpoch && record.leader === before.leader),
    'a change of the leader raises the leader epoch, and it never falls',
  );
  const { isr, eligible, leader, leaderEpoch, partitionEpoch } = record;
  const { replicas, adding, removing } = record.assignment ?? before;
  const partitions = ownPartitions(topic, copies);
  const after = { replicas, isr, eligible, adding, removing, leader, leaderEpoch, partitionEpoch };
  const epochs = record.isUnclean ? { ...before, uncleanEpoch: leaderEpoch } : before;
  partitions[record.index] = checked(withEpochsOf(epochs, after));
  const own = partitions === topic.partitions ? topic : { ...topic, partitions };
  const changed = withCurrentMarks(own, record.index);
  return changed === topic ? IN_PLACE : changedTopic(image, changed);
}

function withEpochsOf(
  {
    transactionsFrom,
    uncleanEpoch,
    createdMs,
  }: Pick<PartitionImage, 'transactionsFrom' | 'uncleanEpoch' | 'createdMs'>,
  partition: PartitionImage,
): PartitionImage {
  const dated = createdMs === undefined ? partition : { ...partition, createdMs };
  const some = transactionsFrom === undefined ? dated : { ...dated, transactionsFrom };
  return uncleanEpoch === undefined ? some : { ...some, uncleanEpoch };
}

function withTopicConfig(image: MetadataImage, record: TopicConfigRecord): Partial<MetadataImage> {
  const topic = knownTopic(image, record.topicId);
  const configs = new Map(ownConfigsOf(topic));
  if (record.value === null) configs.delete(record.key);
  else configs.set(record.key, record.value);
  return changedTopic(image, withOwnConfigs(topic, configs));
}

function withTopicKind(
  image: MetadataImage,
  { topicId, kind }: TopicKindRecord,
): Partial<MetadataImage> {
  const topic = knownTopic(image, topicId);
  const defaults = kindDefaults(kind);
  const own = [...ownConfigsOf(topic)].filter(([key, value]) => defaults.get(key) !== value);
  return changedTopic(image, withOwnConfigs({ ...topic, kind }, new Map(own)));
}

function withOwnConfigs(
  { ownConfigs: _, ...topic }: TopicImage,
  own: ReadonlyMap<string, string>,
): TopicImage {
  const defaults = [...kindDefaults(topic.kind), ...deduplicationDefaults(own)];
  return defaults.length === 0
    ? { ...topic, configs: own }
    : { ...topic, ownConfigs: own, configs: new Map([...defaults, ...own]) };
}

/** The topic may not exist, because a snapshot also lists topics that were removed earlier. */
function withoutTopic(image: MetadataImage, id: TopicId): Partial<MetadataImage> {
  const removedTopics = image.removedTopics.add(id);
  const topic = image.topics.get(id);
  if (topic === undefined) return { removedTopics };
  return {
    removedTopics,
    topics: image.topics.delete(id),
    tiers: afterPurge(image.tiers, id),
    topicIds: image.topicIds.delete(collisionKey(topic.name)),
  };
}

function withProducerIds(image: MetadataImage, record: ProducerIdsRecord): Partial<MetadataImage> {
  assert(record.nextProducerId > image.nextProducerId, 'no producer id is handed out twice');
  return { nextProducerId: record.nextProducerId };
}

function knownTopic(image: MetadataImage, id: TopicId): TopicImage {
  const topic = image.topics.get(id);
  assert(topic !== undefined, 'a change is of a topic that exists');
  return topic;
}

function changedTopic(image: MetadataImage, topic: TopicImage): Partial<MetadataImage> {
  return { topics: image.topics.set(topic.topicId, topic) };
}

function checked(partition: PartitionImage): PartitionImage {
  const { replicas, isr, eligible, leader } = partition;
  assert(
    isr.every((node) => replicas.includes(node)),
    'in-sync replicas are replicas',
  );
  assert(leader === null || isr.includes(leader), 'a leader is in sync');
  assert(
    eligible.every((node) => replicas.includes(node) && !isr.includes(node)),
    'eligible replicas are replicas that are not in sync',
  );
  return partition;
}
