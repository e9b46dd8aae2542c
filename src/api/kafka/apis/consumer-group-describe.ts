import type { Refusal } from '../../../base/model/refusal.ts';
import { visibleTopics } from '../../../core/broker/topics/visible-topics.ts';
import type { Assignment } from '../../../core/group/modern-assignment.ts';
import type { UseCases } from '../../broker-api.ts';
import { type Api, api } from '../api.ts';
import {
  array,
  arrayOf,
  bool,
  type Fields,
  int8,
  int16,
  int32,
  string,
  struct,
  uuid,
} from '../fields.ts';
import { errorFields, outcomeOf } from '../kafka-errors.ts';
import { authorizedOperations, UNKNOWN_OPERATIONS } from '../rights.ts';
import { assignedPartitions } from '../topics.ts';
import { INT32, STRING } from '../wire-types.ts';

// ConsumerGroupDescribe and ShareGroupDescribe, whose messages differ only in the members.

/** The protocols that a member may speak. */
const CLASSIC = 0;
const CONSUMER = 1;

const request = { groupIds: arrayOf('0+', STRING), includeAuthorizedOperations: bool('0+') };

const assignment = {
  topicPartitions: array('0+', {
    topicId: uuid('0+'),
    topicName: string('0+'),
    partitions: arrayOf('0+', INT32),
  }),
};

const responseWith = <Member extends Fields>(member: Member) => ({
  throttleTimeMs: int32('0+'),
  groups: array('0+', {
    errorCode: int16('0+'),
    errorMessage: string('0+', { nullable: '0+', default: null }),
    groupId: string('0+'),
    groupState: string('0+'),
    groupEpoch: int32('0+'),
    assignmentEpoch: int32('0+'),
    assignorName: string('0+'),
    members: array('0+', member),
    authorizedOperations: int32('0+', { default: UNKNOWN_OPERATIONS }),
  }),
});

const consumerResponse = responseWith({
  memberId: string('0+'),
  instanceId: string('0+', { nullable: '0+', default: null }),
  rackId: string('0+', { nullable: '0+', default: null }),
  memberEpoch: int32('0+'),
  clientId: string('0+'),
  clientHost: string('0+'),
  subscribedTopicNames: arrayOf('0+', STRING),
  subscribedTopicRegex: string('0+', { nullable: '0+', default: null }),
  assignment: struct('0+', assignment),
  targetAssignment: struct('0+', assignment),
  memberType: int8('1+', { default: -1 }),
});

const shareResponse = responseWith({
  memberId: string('0+'),
  rackId: string('0+', { nullable: '0+', default: null }),
  memberEpoch: int32('0+'),
  clientId: string('0+'),
  clientHost: string('0+'),
  subscribedTopicNames: arrayOf('0+', STRING),
  assignment: struct('0+', assignment),
});

const found = (groupId: string, withOperations: boolean, broker: UseCases) => ({
  groupId,
  ...errorFields(undefined),
  authorizedOperations: withOperations
    ? authorizedOperations(broker, 'group', groupId)
    : UNKNOWN_OPERATIONS,
});

const refused = (groupId: string, refusal: Refusal) => ({
  groupId,
  ...errorFields(refusal),
  authorizedOperations: UNKNOWN_OPERATIONS,
  groupState: '',
  groupEpoch: 0,
  assignmentEpoch: 0,
  assignorName: '',
  members: [],
});

/**
 * @throws ApiError if the client may not describe one of the topics, so that it gets nothing of the
 *   group, as in Kafka
 */
const shown = (of: Assignment, broker: UseCases) => ({
  topicPartitions: [...of].map(([topicId, partitions]) => ({
    topicId: Buffer.from(topicId, 'base64url'),
    topicName: broker.findTopicById(topicId)?.name ?? '',
    partitions,
  })),
});

async function consumerGroup(groupId: string, withOperations: boolean, broker: UseCases) {
  try {
    const group = await broker.describeModernGroup(groupId);
    const isVisible = visibleTopics(broker);
    return {
      ...found(groupId, withOperations, broker),
      groupState: group.state,
      groupEpoch: group.epoch,
      assignorName: group.assignor,
      assignmentEpoch: group.targetEpoch,
      members: group.members.map((member) => ({
        ...member,
        subscribedTopicNames: member.subscribedTopicNames.filter(isVisible),
        assignment: shown(member.assigned, broker),
        targetAssignment: shown(member.target, broker),
        memberType: member.classic ? CLASSIC : CONSUMER,
      })),
    };
  } catch (thrown) {
    const { error, detail } = outcomeOf(thrown);
    return refused(groupId, { error, detail });
  }
}

async function shareGroup(groupId: string, withOperations: boolean, broker: UseCases) {
  try {
    const { state, epoch, members } = await broker.describeShareGroup(groupId);
    return {
      ...found(groupId, withOperations, broker),
      assignorName: 'simple',
      groupState: state,
      groupEpoch: epoch,
      assignmentEpoch: epoch,
      members: members.map((each) => ({
        ...each,
        assignment: assignedPartitions(each.assignment),
      })),
    };
  } catch (thrown) {
    return refused(groupId, outcomeOf(thrown));
  }
}

/** Describes groups whose members use the newer protocol (KIP-848). */
export const consumerGroupDescribe: Api = api(
  {
    key: 69,
    name: 'ConsumerGroupDescribe',
    versions: '0-1',
    flexible: '0+',
    request,
    response: consumerResponse,
  },
  async ({ groupIds, includeAuthorizedOperations: withOperations }, { broker }) => ({
    throttleTimeMs: 0,
    groups: await Promise.all(
      groupIds.map((groupId) => consumerGroup(groupId, withOperations, broker)),
    ),
  }),
);

/**
 * Describes share groups with their members. It answers each once, so a short request gets no huge
 * response.
 */
export const shareGroupDescribe: Api = api(
  {
    key: 77,
    name: 'ShareGroupDescribe',
    versions: '1',
    flexible: '0+',
    request,
    response: shareResponse,
  },
  async ({ groupIds, includeAuthorizedOperations: withOperations }, { broker }) => ({
    throttleTimeMs: 0,
    groups: await Promise.all(
      [...new Set(groupIds)].map((id) => shareGroup(id, withOperations, broker)),
    ),
  }),
);
