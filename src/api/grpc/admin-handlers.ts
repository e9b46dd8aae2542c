import { mapLimited } from '../../base/env/concurrency.ts';
import { ApiError, Errors } from '../../base/model/errors.ts';
import { METADATA_VERSION, supportedLevelOf } from '../../base/model/features.ts';
import type { Refusal } from '../../base/model/refusal.ts';
import { adminMethods } from '../../base/rpc/api/services.ts';
import { toErrorMessage } from '../../base/rpc/error-message.ts';
import type * as messages from '../../base/rpc/generated/varve/v1/admin.ts';
import type { Error as ErrorMessage } from '../../base/rpc/generated/varve/v1/error.ts';
import type { ConfigEntry, ConfigSource } from '../../core/broker/configs/config-entry.ts';
import { type OffsetSpec, PARTITIONS_AT_A_TIME } from '../../core/broker/offsets/offsets.ts';
import type { BrokerView, ClusterView } from '../../core/broker/use-cases/cluster.ts';
import type { TopicView } from '../../core/broker/use-cases/topics.ts';
import { toQuorumDescription } from '../../core/controller/api/controller-codecs.ts';
import { STANDBY_ADVICE } from '../../core/metadata/standby.ts';
import type { UseCases } from '../broker-api.ts';
import { errorOf, nodeIdOf, nothing } from './admin-values.ts';
import { orDenied } from './refusals.ts';
import { replicaTranslations } from './replica-handlers.ts';
import { type UnaryCall, unaryCalls } from './unary-calls.ts';

/** A request with more keys gets all settings: a topic has fewer. */
const KEYS_MAX = 100;

/** The calls of `varve.v1.AdminService`. */
export const adminCalls: readonly UnaryCall[] = unaryCalls(adminMethods, {
  getCapabilities(_, broker, facts) {
    const { clusterId, nodeId, brokers, features, deletedRetentionMs } = broker.describeCluster();
    const level = new Map(features).get(METADATA_VERSION) ?? 0;
    return {
      ...facts,
      clusterId,
      nodeId,
      features: ['plain_records'],
      deletedRetentionMs,
      metadataVersions: { level, brokers: brokers.map(supportedLevelOf) },
    };
  },
  async describeCluster({ confirmed }, broker) {
    const confirmation = confirmed ? await broker.confirmMetadata() : undefined;
    const cluster = broker.describeCluster();
    return {
      clusterId: cluster.clusterId,
      controllerId: confirmation?.current === false ? -1 : cluster.controllerId,
      brokers: inService(cluster),
      fencedBrokers: cluster.brokers.filter(({ state }) => state === 'fenced').map(describeBroker),
      confirmation,
      standby: cluster.standby && {
        appliedMs: cluster.standby.appliedMs,
        maxAgeMs: cluster.standby.maxAgeMs,
        isPromoting: cluster.standby.promotion !== '',
      },
    };
  },
  allocateProducerId: async (_, broker) => ({
    producerId: await broker.allocateProducerId(),
    producerEpoch: 0,
  }),

  async listQueues({ names, knownPosition, omitSound }, broker) {
    const cluster = broker.describeCluster();
    const { clusterId, position, standby } = cluster;
    // Otherwise the client would advise creating the queue.
    if (names.length > 0 && standby?.promotion === '')
      throw new ApiError(
        Errors.UNKNOWN_QUEUE,
        `this cluster is a standby, so it has no queues; ${STANDBY_ADVICE}`,
      );
    const find = omitSound ? broker.findTroubledQueues : broker.findQueues;
    const queues = position === knownPosition ? [] : await find(names);
    return { queues, brokers: inService(cluster), clusterId, position };
  },

  listTopics: (_, broker) => ({
    topics: broker.listTopics().map(({ name, topicId, partitions }) => ({
      name,
      topicId,
      partitionCount: partitions.length,
    })),
  }),
  describeTopics({ names, withHidden }, broker) {
    const cluster = broker.describeCluster();
    const topics =
      names.length === 0
        ? (withHidden ? broker.listStoredTopics() : broker.listTopics()).map(describeTopic)
        : distinct(names).map((name) =>
            orDenied(
              () => {
                const topic = broker.findTopic(name);
                return topic === undefined
                  ? undescribed(name, unknownTopic(name))
                  : { ...describeTopic(topic), maxBatchBytes: topic.maxBatchBytes() };
              },
              (error) => undescribed(name, error),
            ),
          );
    return { topics, brokers: inService(cluster), clusterId: cluster.clusterId };
  },
  async createTopics({ topics, validateOnly, force }, broker) {
    // In a proto3 message "not given" is 0; the use case says -1, as Kafka does.
    const wanted = topics.map((topic) => ({
      name: topic.name,
      partitionCount: topic.partitionCount || -1,
      replicationFactor: topic.replicationFactor || -1,
      configs: topic.configs,
      ...(force && { force }),
    }));
    const created = await broker.createTopics(wanted, validateOnly);
    return {
      topics: created.map((topic) => ({
        name: topic.name,
        error: errorOf(topic.error),
        topicId: topic.topicId ?? '',
        partitionCount: topic.partitionCount,
        replicationFactor: topic.replicationFactor,
      })),
    };
  },
  async deleteTopics({ names, purge, force }, broker) {
    const deleted = await broker.deleteTopics(
      names.map((name) => ({ name })),
      purge,
      force,
    );
    return {
      topics: deleted.map(({ name, error, purgeAtMs, snapshots, warning }) => ({
        name,
        error: errorOf(error),
        purgeAtMs,
        snapshots,
        warning,
      })),
    };
  },
  listDeletedTopics: (_, broker) => ({ topics: broker.findDeletedTopics() }),
  purgeTopics: async ({ topics }, broker) => ({
    topics: await broker.purgeDeletedTopics(topics),
  }),
  createPartitions: async ({ topics, validateOnly, force }, broker) => ({
    topics: outcomes(
      await broker.createPartitions(topics, validateOnly, force ? 'all' : undefined),
    ),
  }),

  describeConfigs: ({ topics, keys }, broker) => ({
    topics: distinct(topics).map((name) =>
      orDenied(
        () => describeConfigs(broker, name, keys.length > KEYS_MAX ? [] : keys),
        (error) => ({ name, error, entries: [] }),
      ),
    ),
  }),
  describeBrokerConfigs: (_, broker) => ({
    nodeId: broker.describeCluster().nodeId,
    entries: broker
      .describeBrokerConfigs()
      .map(describeEntry)
      .sort((a, b) => (a.name < b.name ? -1 : 1)),
  }),
  async alterBrokerConfigs({ nodeId, set, unset, validateOnly, force }, broker) {
    const changes = [{ name: `${nodeId ?? ''}`, set, unset }];
    const { error: refusal } = (await broker.alterBrokerConfigs(changes, validateOnly, force))[0]!;
    if (refusal !== undefined) throw new ApiError(refusal.error, refusal.detail);
    return {};
  },
  alterConfigs: async ({ topics, validateOnly, force }, broker) => ({
    topics: outcomes(await broker.alterTopicConfigs(topics, validateOnly, force)),
  }),

  listOffsets: async ({ partitions, confirmed, readCommitted }, broker) => ({
    partitions: await mapLimited(partitions, PARTITIONS_AT_A_TIME, async (query) => {
      const { topic, partition, topicId, countFrom, countTo } = query;
      const isolation = readCommitted ? 'read_committed' : 'read_uncommitted';
      const known = {
        topicId: Buffer.from(topicId, 'base64url'),
        isolation,
        countFrom,
        countTo,
      } as const;
      const spec = query.latest && confirmed ? 'confirmed-latest' : offsetSpec(query);
      const result = await broker.listOffset(topic, partition, spec, known);
      return {
        topic,
        partition,
        error: errorOf(result),
        offset: result.offset,
        timestampMs: result.timestampMs,
        leaderEpoch: result.leaderEpoch,
        tombstonesFrom: result.tombstonesFrom ?? 0,
        compactedTo: result.compactedTo ?? 0,
        highWatermark: result.highWatermark,
        recordCount: result.recordCount,
        harmlessFrom: result.harmlessFrom,
        expires: result.expires,
        onlyCompacted: result.onlyCompacted,
        isIncomplete: result.isIncomplete,
      };
    }),
  }),
  deleteRecords: async ({ partitions }, broker) => ({
    partitions: await mapLimited(
      partitions,
      PARTITIONS_AT_A_TIME,
      async ({ topic, partition, beforeOffset }) => {
        const result = await broker.deleteRecords(topic, partition, beforeOffset);
        return { topic, partition, error: errorOf(result), logStartOffset: result.offset };
      },
    ),
  }),

  describeQuorum: (_, broker) => broker.describeQuorum().then(toQuorumDescription),
  addVoter: ({ nodeId }, broker) => broker.addVoter(nodeIdOf(nodeId)).then(nothing),
  removeVoter: ({ nodeId, force }, broker) =>
    broker.removeVoter(nodeIdOf(nodeId), force).then(nothing),
  transferLeadership: ({ nodeId }, broker) =>
    broker.transferLeadership(nodeIdOf(nodeId)).then(nothing),

  ...replicaTranslations,
});

/** A short request can repeat a name very often, and each would be answered at length. */
const distinct = (names: readonly string[]): string[] => [...new Set(names)];

const sourceNames: { readonly [source in ConfigSource]: messages.ConfigSource } = {
  topic: 'CONFIG_SOURCE_TOPIC',
  kind: 'CONFIG_SOURCE_DEFAULT',
  node: 'CONFIG_SOURCE_NODE',
  cluster: 'CONFIG_SOURCE_CLUSTER',
  broker: 'CONFIG_SOURCE_BROKER',
  default: 'CONFIG_SOURCE_DEFAULT',
};

const outcomes = (
  results: readonly { readonly name: string; readonly error?: Refusal }[],
): { name: string; error: ErrorMessage | undefined }[] =>
  results.map(({ name, error }) => ({ name, error: errorOf(error) }));

/** A query that names no offset means the latest one. */
const offsetSpec = (query: messages.OffsetQuery): OffsetSpec => {
  if (query.timestampMs !== undefined) return { timestampMs: query.timestampMs };
  return query.earliest === true ? 'earliest' : 'latest';
};

const inService = ({ brokers }: ClusterView): messages.Broker[] =>
  brokers.filter(({ state }) => state !== 'fenced').map(describeBroker);

const describeBroker = ({ nodeId, host, port, rack }: BrokerView): messages.Broker => ({
  nodeId,
  host,
  port,
  rack,
});

const describeTopic = (topic: TopicView): messages.TopicDescription => ({
  name: topic.name,
  topicId: topic.topicId,
  internal: topic.isInternal,
  keyIndex: topic.keyIndex,
  isProtected: topic.isProtected,
  movedTo: topic.movedTo,
  copyOf: topic.copyOf,
  compressionType: topic.compressionType,
  restore: topic.restore,
  growths: topic.growths ?? [],
  partitions: topic.partitions.map((partition, index) => {
    const { inSync, offline, minInSync } = topic.healthOf(partition);
    const marks = topic.marks?.get(index);
    return {
      partition: index,
      leaderId: partition.leader ?? -1,
      leaderEpoch: partition.leaderEpoch,
      replicaIds: partition.replicas,
      isrIds: inSync,
      addingIds: partition.adding,
      removingIds: partition.removing,
      offlineIds: offline,
      minInSync,
      ...(marks?.isPinned && { isPinned: true }),
      ...(marks?.heldFor.length ? { isHeld: true } : {}),
      ...(marks?.isAutomatic && { isMovingAutomatically: true }),
    };
  }),
});

const describeEntry = (entry: ConfigEntry<string | null>): messages.ConfigEntry => ({
  ...entry,
  value: entry.value ?? '',
  source: sourceNames[entry.source],
  fallback: entry.synonyms[1]?.value ?? undefined,
});

function describeConfigs(
  broker: UseCases,
  name: string,
  keys: readonly string[],
): messages.TopicConfigs {
  const entries = broker.describeTopicConfigs(name, undefined, keys);
  if (entries === undefined) return { name, error: unknownTopic(name), entries: [] };
  return { name, entries: entries.map(describeEntry) };
}

const unknownTopic = (name: string): ErrorMessage =>
  toErrorMessage(Errors.UNKNOWN_TOPIC_OR_PARTITION, `there is no topic ${JSON.stringify(name)}`);

const undescribed = (name: string, error: ErrorMessage): messages.TopicDescription => ({
  name,
  error,
  topicId: '',
  internal: false,
  partitions: [],
  growths: [],
});
