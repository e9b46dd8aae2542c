import { CorruptError } from '../../../base/codec/reader.ts';
import {
  type BrokerEpoch,
  brokerEpoch,
  type DamagedReplica,
  type LeaderEpoch,
  leaderEpoch,
  NO_BROKER_EPOCH,
  type NodeId,
  nodeId,
  type ProducerId,
  producerId,
  type TopicId,
  topicId,
} from '../../../base/model/ids.ts';
import { type Refusal, refusalOf } from '../../../base/model/refusal.ts';
import { fromErrorMessage, toErrorMessage } from '../../../base/rpc/error-message.ts';
import type * as messages from '../../../base/rpc/generated/varve/internal/v1/controller.ts';
import type * as admin from '../../../base/rpc/generated/varve/v1/admin.ts';
import type { Error as ErrorMessage } from '../../../base/rpc/generated/varve/v1/error.ts';
import type { HandOver } from '../../replication/tail-checks.ts';
import type { BrokerHeartbeat } from '../brokers/heartbeat.ts';
import type { BrokerRegistration } from '../brokers/register-broker.ts';
import type { IsrRequest } from '../partitions/change-isr.ts';
import type { ElectedLeader } from '../partitions/elect-leaders.ts';
import type { ReassignedPartition } from '../partitions/reassign-partitions.ts';
import type { ConfigChanges, ConfigOperation, ConfigText } from '../settings/config-changes.ts';
import type {
  ChangedTopic,
  DeletedTopic,
  NewPartitions,
  TopicChoice,
} from '../topics/change-topics.ts';
import type { CreatedTopic, NewTopic } from '../topics/create-topics.ts';
import type { ConfigTexts } from '../topics/topic-configs.ts';
import type { QuorumDescription, QuorumMember } from './quorum-api.ts';

// Converts controller requests and responses to messages and back. Throws `CorruptError`.

export const toNewTopic = (topic: NewTopic): messages.NewTopic => ({
  name: topic.name,
  partitionCount: topic.partitionCount,
  replicationFactor: topic.replicationFactor,
  ...(isListed(topic.configs)
    ? { listed: toConfigList(topic.configs) }
    : { keyed: toConfigList(textsOf(topic.configs)) }),
  replicaAssignments: topic.replicaAssignments ?? [],
  force: topic.force,
});

export const fromNewTopic = (topic: messages.NewTopic): NewTopic => ({
  name: topic.name,
  partitionCount: topic.partitionCount,
  replicationFactor: topic.replicationFactor,
  configs:
    topic.listed !== undefined
      ? fromConfigList(topic.listed)
      : keyed(topic.keyed === undefined ? [] : topic.keyed.configs),
  ...(topic.replicaAssignments.length === 0
    ? {}
    : { replicaAssignments: topic.replicaAssignments }),
  ...(topic.force && { force: true }),
});

/** The message for a created, changed or deleted topic. */
export const toTopicResult = <Topic extends ChangedTopic>(
  topic: Topic,
): Omit<Topic, 'error'> & messages.ChangedTopic => ({ ...topic, error: toError(topic.error) });

export const fromCreatedTopic = (topic: messages.CreatedTopic): CreatedTopic => ({
  name: topic.name,
  ...errorOf(topic),
  ...topicIdIn(topic),
  partitionCount: topic.partitionCount,
  replicationFactor: topic.replicationFactor,
});

/** Keeps both the name and the id if the message has both. The controller refuses that. */
export function fromTopicChoice(choice: messages.TopicChoice): TopicChoice {
  const { name, topicId: id, withoutSnapshots } = choice;
  const rest = withoutSnapshots ? { withoutSnapshots } : {};
  if (id === undefined) {
    if (name === undefined) throw new CorruptError('a topic has neither name nor id');
    return { name, ...rest };
  }
  const topicId = topicIdOf(id);
  return name === undefined ? { topicId, ...rest } : { name, topicId, ...rest };
}

export const fromDeletedTopic = (topic: messages.DeletedTopic): DeletedTopic => ({
  name: topic.name,
  ...errorOf(topic),
  ...topicIdIn(topic),
  ...(topic.purgeAtMs === undefined ? {} : { purgeAtMs: topic.purgeAtMs }),
  ...(topic.snapshots === undefined ? {} : { snapshots: topic.snapshots }),
});

export const fromChangedTopic = (topic: messages.ChangedTopic): ChangedTopic => ({
  name: topic.name,
  ...errorOf(topic),
});

export function toNewPartitions(topic: NewPartitions): messages.NewPartitions {
  const { name, totalCount, replicaAssignments } = topic;
  if (replicaAssignments === undefined) return { name, totalCount };
  const partitions = replicaAssignments.map((replicas) => ({ replicas }));
  return { name, totalCount, replicaAssignments: { partitions } };
}

export function fromNewPartitions(topic: messages.NewPartitions): NewPartitions {
  const { name, totalCount, replicaAssignments } = topic;
  if (replicaAssignments === undefined) return { name, totalCount };
  const lists = replicaAssignments.partitions.map(({ replicas }) => replicas);
  return { name, totalCount, replicaAssignments: lists };
}

export function toConfigChanges(changes: ConfigChanges): messages.ConfigChanges {
  const { name } = changes;
  if ('operations' in changes) {
    const operations = changes.operations.map(({ key, operation, value }) => ({
      ...toConfigText({ key, value }),
      kind: kinds[operation],
    }));
    return { name, operations: { operations } };
  }
  if ('replacement' in changes) return { name, replacement: toConfigList(changes.replacement) };
  const { configs } = toConfigList(textsOf(changes.set));
  return { name, edit: { set: configs, unset: changes.unset } };
}

export function fromConfigChanges(changes: messages.ConfigChanges): ConfigChanges {
  const { name, edit, operations, replacement } = changes;
  if (operations !== undefined) {
    return { name, operations: operations.operations.map(fromConfigOperation) };
  }
  if (replacement !== undefined) return { name, replacement: fromConfigList(replacement) };
  if (edit === undefined) throw new CorruptError('the changes of a topic are missing');
  return { name, set: keyed(edit.set), unset: edit.unset };
}

export function fromRegistration({
  isFenced,
  ...registration
}: messages.RegisterBrokerRequest): BrokerRegistration {
  return {
    ...registration,
    ...(isFenced === undefined ? {} : { isFenced }),
    nodeId: nodeIdOf(registration.nodeId),
    previousBrokerEpoch: previousEpochOf(registration.previousBrokerEpoch),
    lossyTopics: registration.lossyTopics.map(topicIdOf),
  };
}

export const fromHeartbeat = ({
  conflicts,
  ...beat
}: messages.HeartbeatRequest): BrokerHeartbeat => ({
  ...beat,
  nodeId: nodeIdOf(beat.nodeId),
  brokerEpoch: brokerEpochOf(beat.brokerEpoch),
  damaged: beat.damaged.map(fromDamaged),
  ...(conflicts.length > 0 && { conflicts: conflicts.map(fromDamaged) }),
});

const fromDamaged = ({
  topicId,
  partition,
  isReadable,
}: messages.DamagedPartition): DamagedReplica => ({
  topicId: topicIdOf(topicId),
  partition: fromZero(partition, 'a partition'),
  isReadable,
});

export const fromIsrRequest = (request: messages.ChangeIsrRequest): IsrRequest => ({
  nodeId: nodeIdOf(request.nodeId),
  brokerEpoch: brokerEpochOf(request.brokerEpoch),
  changes: request.changes.map((change) => ({
    topicId: topicIdOf(change.topicId),
    partition: fromZero(change.partition, 'a partition'),
    partitionEpoch: fromZero(change.partitionEpoch, 'a partition epoch'),
    followers: change.followers.map((member) => ({
      nodeId: nodeIdOf(member.nodeId),
      brokerEpoch: previousEpochOf(member.brokerEpoch),
    })),
  })),
});

export const toHandOver = ({ successor, ...rest }: HandOver): messages.PartitionHandOver => ({
  ...rest,
  successorId: successor.nodeId,
  successorEpoch: successor.brokerEpoch,
});

export const fromHandOver = (message: messages.PartitionHandOver): HandOver => ({
  topicId: topicIdOf(message.topicId),
  partition: fromZero(message.partition, 'a partition'),
  leaderEpoch: leaderEpochOf(message.leaderEpoch),
  successor: {
    nodeId: nodeIdOf(message.successorId),
    brokerEpoch: brokerEpochOf(message.successorEpoch),
  },
});

const previousEpochOf = (epoch: number): BrokerEpoch =>
  epoch === NO_BROKER_EPOCH ? NO_BROKER_EPOCH : brokerEpochOf(epoch);

export const toReassigned = (
  moved: readonly ReassignedPartition[],
): admin.ReassignPartitionsResponse => ({
  partitions: moved.map(({ replicas, error, ...name }) => ({
    ...name,
    replicaIds: replicas,
    error: toError(error),
  })),
});

export const toElected = (elected: readonly ElectedLeader[]): admin.ElectLeadersResponse => ({
  partitions: elected.map(({ leader, error, ...name }) => ({
    ...name,
    leaderId: leader ?? UNKNOWN,
    error: toError(error),
  })),
});

export const toQuorumDescription = (
  description: QuorumDescription,
): admin.DescribeQuorumResponse => ({
  leaderId: description.leaderId ?? UNKNOWN,
  leaderEpoch: description.leaderEpoch,
  commitIndex: description.commitIndex,
  appliedIndex: description.appliedIndex,
  members: description.members.map(toQuorumMember),
});

export const fromQuorumDescription = (
  description: admin.DescribeQuorumResponse,
): QuorumDescription => ({
  leaderId: description.leaderId < 0 ? null : nodeIdOf(description.leaderId),
  leaderEpoch: leaderEpochOf(description.leaderEpoch),
  commitIndex: description.commitIndex,
  appliedIndex: description.appliedIndex,
  members: description.members.map(fromQuorumMember),
});

/**
 * These check numbers from messages first, because the constructors of the id types only assert.
 */
export const nodeIdOf = (id: number): NodeId => nodeId(fromZero(id, 'a node id'));
export const leaderEpochOf = (epoch: number): LeaderEpoch =>
  leaderEpoch(fromZero(epoch, 'a leader epoch'));
export const brokerEpochOf = (epoch: number): BrokerEpoch =>
  brokerEpoch(fromZero(epoch, 'a broker epoch'));
export const producerIdOf = (id: number): ProducerId => producerId(fromZero(id, 'a producer id'));

export function fromZero(value: number, what: string): number {
  if (value < 0) throw new CorruptError(`${what} is ${value}`);
  return value;
}

/** Means "not known" in messages. */
const UNKNOWN = -1;

const toQuorumMember = (member: QuorumMember): admin.QuorumMember => ({
  nodeId: member.nodeId,
  directoryId: member.directoryId,
  voter: member.role === 'voter',
  matchIndex: member.matchIndex ?? UNKNOWN,
  lag: member.lag ?? UNKNOWN,
  heardOf: member.isHeardOf,
});

const fromQuorumMember = (member: admin.QuorumMember): QuorumMember => ({
  nodeId: nodeIdOf(member.nodeId),
  directoryId: member.directoryId,
  role: member.voter ? 'voter' : 'learner',
  matchIndex: member.matchIndex < 0 ? null : member.matchIndex,
  lag: member.lag < 0 ? null : member.lag,
  isHeardOf: member.heardOf,
});

const kinds: Readonly<Record<ConfigOperation['operation'], messages.ConfigOperationKind>> = {
  set: 'CONFIG_OPERATION_KIND_SET',
  delete: 'CONFIG_OPERATION_KIND_DELETE',
  append: 'CONFIG_OPERATION_KIND_APPEND',
  subtract: 'CONFIG_OPERATION_KIND_SUBTRACT',
};

const operationOfKind = new Map(
  Object.entries(kinds).map(([operation, kind]) => [
    kind,
    operation as ConfigOperation['operation'],
  ]),
);

function fromConfigOperation({ key, kind, value }: messages.ConfigOperation): ConfigOperation {
  const operation = operationOfKind.get(kind);
  if (operation === undefined) throw new CorruptError('an operation on a setting is not known');
  return { key, operation, value: value ?? null };
}

const isListed = (configs: NewTopic['configs']): configs is readonly ConfigText[] =>
  Array.isArray(configs);

const textsOf = (texts: ConfigTexts): ConfigText[] =>
  Object.entries(texts).map(([key, value]) => ({ key, value }));

const toConfigText = ({ key, value }: ConfigText): messages.ConfigText =>
  value === null ? { key } : { key, value };

const toConfigList = (texts: readonly ConfigText[]): messages.ConfigList => ({
  configs: texts.map(toConfigText),
});

const fromConfigList = ({ configs }: messages.ConfigList): ConfigText[] =>
  configs.map(({ key, value }) => ({ key, value: value ?? null }));

/** Safe for any key, such as `__proto__`: `fromEntries` only makes own properties. */
const keyed = (texts: readonly messages.ConfigText[]): ConfigTexts =>
  Object.fromEntries(texts.map(({ key, value }) => [key, value ?? '']));

export const toError = (error: Refusal | undefined): ErrorMessage | undefined =>
  error && {
    ...toErrorMessage(error.error, error.detail),
    ...(error.facts && { facts: error.facts }),
  };

export function errorOf({ error }: { readonly error?: ErrorMessage | undefined }): {
  readonly error?: Refusal;
} {
  if (error === undefined) return {};
  return { error: refusalOf(fromErrorMessage(error)) };
}

const topicIdIn = ({
  topicId: id,
}: {
  readonly topicId?: string | undefined;
}): {
  readonly topicId?: TopicId;
} => (id === undefined ? {} : { topicId: topicIdOf(id) });

function topicIdOf(text: string): TopicId {
  if (/^[A-Za-z0-9_-]{22}$/.test(text)) return topicId(text);
  throw new CorruptError('a topic id is not 22 characters of base64url');
}
