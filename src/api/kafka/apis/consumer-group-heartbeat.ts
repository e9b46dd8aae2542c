import type { Refusal } from '../../../base/model/refusal.ts';
import { type Api, api } from '../api.ts';
import { array, arrayOf, int16, int32, nullableStruct, string, uuid } from '../fields.ts';
import { errorFields, outcomeOf } from '../kafka-errors.ts';
import { assignedPartitions, idText } from '../topics.ts';
import { INT32, STRING } from '../wire-types.ts';

// ConsumerGroupHeartbeat and ShareGroupHeartbeat, which have the same response.

const topicPartitions = { topicId: uuid('0+'), partitions: arrayOf('0+', INT32) };

const consumerRequest = {
  groupId: string('0+'),
  memberId: string('0+'),
  memberEpoch: int32('0+'),
  instanceId: string('0+', { nullable: '0+', default: null }),
  rackId: string('0+', { nullable: '0+', default: null }),
  rebalanceTimeoutMs: int32('0+', { default: -1 }),
  subscribedTopicNames: arrayOf('0+', STRING, { nullable: '0+', default: null }),
  subscribedTopicRegex: string('1+', { nullable: '1+', default: null }),
  serverAssignor: string('0+', { nullable: '0+', default: null }),
  topicPartitions: array('0+', topicPartitions, { nullable: '0+', default: null }),
};

const shareRequest = {
  groupId: string('0+'),
  memberId: string('0+'),
  memberEpoch: int32('0+'),
  rackId: string('0+', { nullable: '0+', default: null }),
  subscribedTopicNames: arrayOf('0+', STRING, { nullable: '0+', default: null }),
};

const response = {
  throttleTimeMs: int32('0+'),
  errorCode: int16('0+'),
  errorMessage: string('0+', { nullable: '0+', default: null }),
  memberId: string('0+', { nullable: '0+', default: null }),
  memberEpoch: int32('0+'),
  heartbeatIntervalMs: int32('0+'),
  assignment: nullableStruct('0+', { topicPartitions: array('0+', topicPartitions) }),
};

const refused = (refusal: Refusal) => ({
  throttleTimeMs: 0,
  ...errorFields(refusal),
  memberId: null,
  memberEpoch: 0,
  heartbeatIntervalMs: 0,
  assignment: null,
});

/** With this one request a member joins a group, gets its assignment, and leaves (KIP-848). */
export const consumerGroupHeartbeat: Api = api(
  {
    key: 68,
    name: 'ConsumerGroupHeartbeat',
    versions: '0-1',
    flexible: '0+',
    request: consumerRequest,
    response,
  },
  async (asked, { broker, clientId, clientHost }) => {
    const { rebalanceTimeoutMs, topicPartitions: owned } = asked;
    try {
      const told = await broker.heartbeatModern({
        ...asked,
        clientId,
        clientHost,
        rebalanceTimeoutMs: rebalanceTimeoutMs === -1 ? null : rebalanceTimeoutMs,
        ownedPartitions:
          owned?.map(({ topicId, partitions }) => ({ topicId: idText(topicId), partitions })) ??
          null,
      });
      const { memberId, memberEpoch, heartbeatIntervalMs, assignment } = told;
      return {
        throttleTimeMs: 0,
        ...errorFields(undefined),
        memberId,
        memberEpoch,
        heartbeatIntervalMs,
        assignment: assignment && {
          topicPartitions: [...assignment].map(([topicId, partitions]) => ({
            topicId: Buffer.from(topicId, 'base64url'),
            partitions,
          })),
        },
      };
    } catch (thrown) {
      const { error, detail } = outcomeOf(thrown);
      return refused({ error, detail });
    }
  },
);

/**
 * With this one request a member joins a share group, gets its partitions, and leaves (KIP-932).
 */
export const shareGroupHeartbeat: Api = api(
  {
    key: 76,
    name: 'ShareGroupHeartbeat',
    versions: '1',
    flexible: '0+',
    request: shareRequest,
    response,
  },
  async (asked, { broker, clientId, clientHost }) => {
    try {
      const { assignment, ...told } = await broker.heartbeatShare({
        ...asked,
        clientId,
        clientHost,
      });
      return {
        throttleTimeMs: 0,
        ...errorFields(undefined),
        memberId: asked.memberId,
        ...told,
        assignment: assignment && assignedPartitions(assignment),
      };
    } catch (thrown) {
      return refused(outcomeOf(thrown));
    }
  },
);
