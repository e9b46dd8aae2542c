import { ApiError, Errors, type ProtocolError } from '../../base/model/errors.ts';
import type { TopicId, TopicPartition } from '../../base/model/ids.ts';
import { groupMethods } from '../../base/rpc/api/services.ts';
import type { CommittedOffset, GroupMember } from '../../base/rpc/generated/varve/v1/group.ts';
import { visibleTopics } from '../../core/broker/topics/visible-topics.ts';
import { assignedPartitions, CONSUMER_PROTOCOL } from '../../core/group/consumer-protocol.ts';
import type { UseCases } from '../broker-api.ts';
import { offsetOf } from './group-stream.ts';
import { denialText, offsetError } from './refusals.ts';
import { type UnaryCall, unaryCalls } from './unary-calls.ts';

const { join: _, ...unaryMethods } = groupMethods;

/** The calls of `varve.v1.GroupService`. `GroupStream` serves its stream. */
export const groupCalls: UnaryCall[] = unaryCalls(unaryMethods, {
  findCoordinator: async ({ groupId }, broker) => ({
    nodeId: await broker.findCoordinator(groupId),
  }),
  listGroups: async (_, broker) => ({
    ...broker.groupCoverage(),
    groups: await broker.listGroups(),
  }),
  async describeGroup({ groupId, withEvents }, broker) {
    const committed = await broker.fetchOffsets(groupId);
    const offsets = committed.map(({ partition, ...offset }) => ({ ...partition, ...offset }));
    const hasHiddenOffsets = offsets.length === 0 && (await broker.hasOnlyHiddenOffsets(groupId));
    const history = withEvents ? await broker.groupHistory(groupId) : undefined;
    return { ...(await describe(broker, groupId)), offsets, hasHiddenOffsets, history };
  },
  async resetOffsets({ groupId, offsets, restoreEpoch }, broker) {
    const outside = { memberId: '', instanceId: null, generation: -1 };
    const errors = await broker.commitOffsets(groupId, {
      ...outside,
      isRestore: restoreEpoch !== undefined,
      offsets: offsets.map(offsetOf),
    });
    // A group with members takes a commit from outside for that of an unknown member.
    if (errors.includes(Errors.UNKNOWN_MEMBER_ID)) throw nonEmpty(groupId);
    return { offsets: offsetOutcomes(broker, offsets, errors) };
  },
  async deleteOffsets({ groupId, partitions }, broker) {
    const asked = partitions.map(({ topic, partition }) => ({ topic, partition }));
    return {
      partitions: offsetOutcomes(broker, asked, await broker.deleteOffsets(groupId, asked)),
    };
  },
  async deleteGroup({ groupId }, broker) {
    const error = await broker.deleteGroup(groupId);
    if (error === Errors.NON_EMPTY_GROUP)
      throw nonEmpty(groupId, ', and let its open transactions end');
    if (error === Errors.GROUP_ID_NOT_FOUND) throw notFound(groupId);
    if (error === Errors.POLICY_VIOLATION)
      throw new ApiError(
        error,
        'this cluster is a standby; delete the group on the active cluster',
      );
    if (error === Errors.GROUP_AUTHORIZATION_FAILED)
      throw new ApiError(
        error,
        denialText(broker, { operation: 'Delete', resource: 'group', name: groupId }),
      );
    if (error !== Errors.NONE) throw new ApiError(error);
    return {};
  },
});

export const nonEmpty = (groupId: string, more = ''): ApiError =>
  new ApiError(
    Errors.NON_EMPTY_GROUP,
    `group ${JSON.stringify(groupId)} has members; stop them first${more}`,
  );

const notFound = (groupId: string): ApiError =>
  new ApiError(Errors.GROUP_ID_NOT_FOUND, `there is no group ${JSON.stringify(groupId)}`);

export const offsetOutcomes = (
  broker: UseCases,
  partitions: readonly TopicPartition[],
  errors: readonly ProtocolError[],
): CommittedOffset[] =>
  partitions.map(({ topic, partition }, at) => ({
    topic,
    partition,
    error: offsetError(broker, topic, errors[at]!),
  }));

async function describe(
  broker: UseCases,
  groupId: string,
): Promise<{ state: string; type: string; members: GroupMember[] }> {
  const modern = await broker.findModernGroup(groupId);
  if (modern !== undefined) {
    const nameOf = topicNames(broker);
    const members = modern.members.map((member) => ({
      memberId: member.memberId,
      instanceId: member.instanceId ?? '',
      clientId: member.clientId,
      host: member.clientHost,
      partitions: [...member.assigned].flatMap(([topicId, partitions]) => {
        const topic = nameOf(topicId);
        return topic === undefined ? [] : partitions.map((partition) => ({ topic, partition }));
      }),
    }));
    return { state: modern.state, type: 'consumer', members };
  }
  const classic = await broker.describeClassicGroup(groupId);
  if (classic.error !== Errors.NONE) throw new ApiError(classic.error);
  if (classic.state === 'Dead') throw notFound(groupId);
  const readsTopics = classic.protocolType === CONSUMER_PROTOCOL;
  const isVisible = visibleTopics(broker);
  const members = classic.members.map((member) => ({
    memberId: member.memberId,
    instanceId: member.instanceId ?? '',
    clientId: member.clientId,
    host: member.clientHost,
    partitions: ((readsTopics && assignedPartitions(member.assignment)) || []).filter(({ topic }) =>
      isVisible(topic),
    ),
  }));
  return { state: classic.state, type: 'classic', members };
}

/**
 * Names only the topics that the caller may describe. To ask for another one by its id would be a
 * denial.
 */
function topicNames(broker: UseCases): (topicId: TopicId) => string | undefined {
  if (broker.describeCaller().mode === 'off')
    return (topicId) => broker.findTopicById(topicId)?.name;
  const names = new Map(broker.listTopics().map(({ topicId, name }) => [topicId, name]));
  return (topicId) => names.get(topicId);
}
