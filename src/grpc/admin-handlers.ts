import type { Broker } from '../broker/broker.ts';
import type { ConfigSource } from '../broker/config-entry.ts';
import { type OffsetSpec, PARTITIONS_AT_A_TIME } from '../broker/offsets.ts';
import type { QuorumMember } from '../controller/api/quorum-api.ts';
import { mapLimited } from '../env/serial-lane.ts';
import {
  type BrokerImage,
  fencedBrokers,
  isInternalTopic,
  listedBrokers,
  type MetadataImage,
  type TopicImage,
  topicByName,
  topicsByName,
} from '../metadata/image.ts';
import { replicaStates } from '../metadata/partition-health.ts';
import { minInSyncOf } from '../metadata/topic-safety.ts';
import { anonymousCaller } from '../model/caller.ts';
import { ApiError, Errors } from '../model/errors.ts';
import type { Refusal } from '../model/refusal.ts';
import { toErrorMessage } from '../rpc/error-message.ts';
import type * as messages from '../rpc/generated/admin-messages.ts';
import { adminMethods } from '../rpc/generated/admin-service.ts';
import type { ErrorMessage } from '../rpc/generated/error-messages.ts';
import type { HandlerTable } from '../rpc/method.ts';
import { errorOf, nodeIdOf } from './admin-values.ts';
import { serveReplicas } from './replica-handlers.ts';

/** Facts about the server itself. */
export interface ServerFacts {
  readonly serverVersion: string;
  readonly maxMessageBytes: number;
}

/** Serves `varve.v1.AdminService`. */
export function serveAdmin(table: HandlerTable, broker: Broker, facts: ServerFacts): void {
  serveCluster(table, broker, facts);
  serveTopics(table, broker);
  serveConfigs(table, broker);
  serveOffsets(table, broker);
  serveQuorum(table, broker);
  serveReplicas(table, broker);
  table.onCall(adminMethods.allocateProducerId, async () => ({
    producerId: await broker.allocateProducerId(),
    producerEpoch: 0,
  }));
}

function serveCluster(table: HandlerTable, broker: Broker, facts: ServerFacts): void {
  table.onCall(adminMethods.getCapabilities, async () => ({
    ...facts,
    clusterId: broker.clusterId,
    nodeId: broker.nodeId,
    features: ['plain_records'],
  }));
  table.onCall(adminMethods.describeCluster, async () => ({
    clusterId: broker.clusterId,
    controllerId: broker.controllerId,
    brokers: brokers(broker),
    fencedBrokers: fencedBrokers(broker.image).map(describeBroker),
  }));
}

function serveTopics(table: HandlerTable, broker: Broker): void {
  table.onCall(adminMethods.listTopics, async () => ({
    topics: topicsByName(broker.image).map(({ name, topicId, partitions }) => ({
      name,
      topicId,
      partitionCount: partitions.length,
    })),
  }));
  table.onCall(adminMethods.describeTopics, async ({ names }) => ({
    topics:
      names.length === 0
        ? topicsByName(broker.image).map((topic) => describeTopic(broker.image, topic))
        : distinct(names).map((name) => {
            const topic = topicByName(broker.image, name);
            return topic === undefined ? unknownTopic(name) : describeTopic(broker.image, topic);
          }),
    brokers: brokers(broker),
    clusterId: broker.clusterId,
  }));
  table.onCall(adminMethods.createTopics, async ({ topics, validateOnly }, { signal }) => {
    // In a proto3 message "not given" is 0; the use case says -1, as Kafka does.
    const wanted = topics.map((topic) => ({
      name: topic.name,
      partitionCount: topic.partitionCount || -1,
      replicationFactor: topic.replicationFactor || -1,
      configs: topic.configs,
    }));
    const created = await broker.createTopics(wanted, validateOnly, signal);
    return {
      topics: created.map((topic) => ({
        name: topic.name,
        error: errorOf(topic.error),
        topicId: topic.topicId ?? '',
        partitionCount: topic.partitionCount,
        replicationFactor: topic.replicationFactor,
      })),
    };
  });
  table.onCall(adminMethods.deleteTopics, async ({ names }, { signal }) => ({
    topics: outcomes(
      await broker.deleteTopics(
        names.map((name) => ({ name })),
        signal,
      ),
    ),
  }));
  table.onCall(adminMethods.createPartitions, async ({ topics, validateOnly }, { signal }) => ({
    topics: outcomes(await broker.createPartitions(topics, validateOnly, signal)),
  }));
}

function serveConfigs(table: HandlerTable, broker: Broker): void {
  table.onCall(adminMethods.describeConfigs, async ({ topics }) => ({
    topics: distinct(topics).map((name) => {
      const topic = topicByName(broker.image, name);
      if (topic === undefined) return { name, error: unknownTopic(name).error, entries: [] };
      const entries = broker
        .describeConfigs(topic)
        .map((entry) => ({ ...entry, source: sourceNames[entry.source] }));
      return { name, entries };
    }),
  }));
  table.onCall(adminMethods.describeBrokerConfigs, async () => ({
    nodeId: broker.nodeId,
    entries: broker
      .describeBrokerConfigs()
      .map((entry) => ({
        ...entry,
        value: entry.value ?? '',
        source: sourceNames[entry.source],
      }))
      .sort((a, b) => (a.name < b.name ? -1 : 1)),
  }));
  table.onCall(adminMethods.alterBrokerConfigs, async (request, { signal }) => {
    const { nodeId = '', set, unset, validateOnly } = request;
    const changes = [{ name: `${nodeId}`, set, unset }];
    const { error } = (await broker.alterBrokerConfigs(changes, validateOnly, signal))[0]!;
    if (error !== undefined) throw new ApiError(error.error, error.detail);
    return {};
  });
  table.onCall(adminMethods.alterConfigs, async ({ topics, validateOnly }, { signal }) => ({
    topics: outcomes(await broker.alterTopicConfigs(topics, validateOnly, signal)),
  }));
}

function serveOffsets(table: HandlerTable, broker: Broker): void {
  table.onCall(adminMethods.listOffsets, async ({ partitions, confirmed }) => ({
    partitions: await mapLimited(partitions, PARTITIONS_AT_A_TIME, async (query) => {
      const { topic, partition, topicId } = query;
      const known = { topicId: Buffer.from(topicId, 'base64url') };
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
      };
    }),
  }));
  table.onCall(adminMethods.deleteRecords, async ({ partitions }) => ({
    partitions: await mapLimited(
      partitions,
      PARTITIONS_AT_A_TIME,
      async ({ topic, partition, beforeOffset }) => {
        const result = await broker.deleteRecords(topic, partition, beforeOffset);
        return { topic, partition, error: errorOf(result), logStartOffset: result.offset };
      },
    ),
  }));
}

function serveQuorum(table: HandlerTable, broker: Broker): void {
  const { quorum } = broker;
  table.onCall(adminMethods.describeQuorum, async () => {
    const { leaderId, members, ...description } = await quorum.describeQuorum(anonymousCaller());
    return { ...description, leaderId: leaderId ?? -1, members: members.map(quorumMember) };
  });
  table.onCall(adminMethods.addVoter, async ({ nodeId: id }, { signal }) => {
    await quorum.addVoter(nodeIdOf(id), anonymousCaller(signal));
    return {};
  });
  table.onCall(adminMethods.removeVoter, async ({ nodeId: id, force }, { signal }) => {
    await quorum.removeVoter(nodeIdOf(id), force, anonymousCaller(signal));
    return {};
  });
  table.onCall(adminMethods.transferLeadership, async ({ nodeId: id }, { signal }) => {
    await quorum.transferLeadership(nodeIdOf(id), anonymousCaller(signal));
    return {};
  });
  table.onCall(adminMethods.upgradeCluster, ({ validateOnly }) =>
    broker.upgradeCluster(validateOnly),
  );
}

const quorumMember = (member: QuorumMember): messages.QuorumMember => ({
  nodeId: member.nodeId,
  directoryId: member.directoryId,
  voter: member.role === 'voter',
  matchIndex: member.matchIndex ?? -1,
  lag: member.lag ?? -1,
  heardOf: member.isHeardOf,
});

/** A short request can repeat a name very often, and each would be answered at length. */
const distinct = (names: readonly string[]): string[] => [...new Set(names)];

const sourceNames: { readonly [source in ConfigSource]: messages.ConfigSource } = {
  topic: 'CONFIG_SOURCE_TOPIC',
  node: 'CONFIG_SOURCE_NODE',
  cluster: 'CONFIG_SOURCE_CLUSTER',
  broker: 'CONFIG_SOURCE_BROKER',
  default: 'CONFIG_SOURCE_DEFAULT',
};

const outcomes = (
  results: readonly { readonly name: string; readonly error?: Refusal }[],
): { name: string; error: ErrorMessage | undefined }[] =>
  results.map(({ name, error }) => ({ name, error: errorOf(error) }));

/** No spec at all means the latest offset, as an empty message would. */
const offsetSpec = (query: messages.OffsetQuery): OffsetSpec => {
  if (query.timestampMs !== undefined) return { timestampMs: query.timestampMs };
  return query.earliest === true ? 'earliest' : 'latest';
};

const brokers = (broker: Broker): messages.Broker[] =>
  listedBrokers(broker.image).map(describeBroker);

const describeBroker = ({ nodeId, host, port, rack }: BrokerImage): messages.Broker => ({
  ...{ nodeId, host, port, rack },
});

const describeTopic = (image: MetadataImage, topic: TopicImage): messages.TopicDescription => ({
  name: topic.name,
  topicId: topic.topicId,
  internal: isInternalTopic(topic.name),
  partitions: topic.partitions.map((partition, index) => {
    const { inSync, offline } = replicaStates(image, partition);
    return {
      partition: index,
      leaderId: partition.leader ?? -1,
      leaderEpoch: partition.leaderEpoch,
      replicaIds: partition.replicas,
      isrIds: inSync,
      addingIds: partition.adding,
      removingIds: partition.removing,
      offlineIds: offline,
      minInSync: minInSyncOf(image, topic, partition),
    };
  }),
});

const unknownTopic = (name: string): messages.TopicDescription => ({
  name,
  error: toErrorMessage(
    Errors.UNKNOWN_TOPIC_OR_PARTITION,
    `there is no topic ${JSON.stringify(name)}`,
  ),
  topicId: '',
  internal: false,
  partitions: [],
});
