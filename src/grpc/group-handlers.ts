import type { Broker } from '../broker/broker.ts';
import { assignedPartitions, CONSUMER_PROTOCOL } from '../group/consumer-protocol.ts';
import { ApiError, Errors, type ProtocolError } from '../model/errors.ts';
import type { TopicPartition } from '../model/ids.ts';
import { toErrorMessage } from '../rpc/error-message.ts';
import type { CommittedOffset, GroupMember } from '../rpc/generated/group-messages.ts';
import { groupMethods } from '../rpc/generated/group-service.ts';
import type { HandlerTable } from '../rpc/method.ts';
import { offsetOf } from './group-stream.ts';

/** Serves the calls of `varve.v1.GroupService`. `GroupStream` serves its stream. */
export function serveGroups(table: HandlerTable, broker: Broker): void {
  const { groups } = broker;
  table.onCall(groupMethods.findCoordinator, async ({ groupId }) => ({
    nodeId: await groups.find(groupId),
  }));
  table.onCall(groupMethods.listGroups, async () => ({ groups: await groups.list() }));
  table.onCall(groupMethods.describeGroup, async ({ groupId }) => {
    const offsets = (await groups.offsets(groupId)).map(({ partition, ...offset }) => ({
      ...partition,
      ...offset,
    }));
    return { ...(await describe(broker, groupId)), offsets };
  });
  table.onCall(groupMethods.resetOffsets, async ({ groupId, offsets }) => {
    const outside = { memberId: '', instanceId: null, generation: -1 };
    const errors = await groups.commit(groupId, { ...outside, offsets: offsets.map(offsetOf) });
    // To a group with members, who comes from outside is an unknown member.
    if (errors.includes(Errors.UNKNOWN_MEMBER_ID)) throw nonEmpty(groupId);
    return { offsets: outcomes(offsets, errors) };
  });
  table.onCall(groupMethods.deleteOffsets, async ({ groupId, partitions }) => {
    const asked = partitions.map(({ topic, partition }) => ({ topic, partition }));
    return { partitions: outcomes(asked, await groups.deleteOffsets(groupId, asked)) };
  });
  table.onCall(groupMethods.deleteGroup, async ({ groupId }) => {
    const error = await groups.delete(groupId);
    if (error === Errors.NON_EMPTY_GROUP) throw nonEmpty(groupId);
    if (error === Errors.GROUP_ID_NOT_FOUND) throw notFound(groupId);
    if (error !== Errors.NONE) throw new ApiError(error);
    return {};
  });
}

const nonEmpty = (groupId: string): ApiError =>
  new ApiError(
    Errors.NON_EMPTY_GROUP,
    `group ${JSON.stringify(groupId)} has members; stop them first`,
  );

const notFound = (groupId: string): ApiError =>
  new ApiError(Errors.GROUP_ID_NOT_FOUND, `there is no group ${JSON.stringify(groupId)}`);

const outcomes = (
  partitions: readonly TopicPartition[],
  errors: readonly ProtocolError[],
): CommittedOffset[] =>
  partitions.map(({ topic, partition }, at) => ({
    ...{ topic, partition },
    error: errors[at] === Errors.NONE ? undefined : toErrorMessage(errors[at]!),
  }));

async function describe(
  broker: Broker,
  groupId: string,
): Promise<{ state: string; type: string; members: GroupMember[] }> {
  const modern = (await broker.groups.shardOf(groupId)).describeModern(groupId);
  if (modern !== undefined) {
    const members = modern.members.map((member) => ({
      ...{ memberId: member.memberId, instanceId: member.instanceId ?? '' },
      ...{ clientId: member.clientId, host: member.clientHost },
      partitions: [...member.assigned].flatMap(([topicId, partitions]) => {
        const topic = broker.image.topics.get(topicId)?.name;
        return topic === undefined ? [] : partitions.map((partition) => ({ topic, partition }));
      }),
    }));
    return { state: modern.state, type: 'consumer', members };
  }
  const classic = await broker.groups.describe(groupId);
  if (classic.error !== Errors.NONE) throw new ApiError(classic.error);
  if (classic.state === 'Dead') throw notFound(groupId);
  const readsTopics = classic.protocolType === CONSUMER_PROTOCOL;
  const members = classic.members.map((member) => ({
    ...{ memberId: member.memberId, instanceId: member.instanceId ?? '' },
    ...{ clientId: member.clientId, host: member.clientHost },
    partitions: (readsTopics && assignedPartitions(member.assignment)) || [],
  }));
  return { state: classic.state, type: 'classic', members };
}
