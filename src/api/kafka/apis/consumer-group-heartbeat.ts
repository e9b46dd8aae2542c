import { Errors } from '../../../base/model/errors.ts';
import type { TopicId } from '../../../base/model/ids.ts';
import { type Api, api } from '../api.ts';
import { array, arrayOf, int16, int32, nullableStruct, string, uuid } from '../fields.ts';
import { codeOf, outcomeOf, textOf } from '../kafka-errors.ts';
import { INT32, STRING } from '../wire-types.ts';

const topicPartitions = { topicId: uuid('0+'), partitions: arrayOf('0+', INT32) };

const request = {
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

const response = {
  throttleTimeMs: int32('0+'),
  errorCode: int16('0+'),
  errorMessage: string('0+', { nullable: '0+', default: null }),
  memberId: string('0+', { nullable: '0+', default: null }),
  memberEpoch: int32('0+'),
  heartbeatIntervalMs: int32('0+'),
  assignment: nullableStruct('0+', { topicPartitions: array('0+', topicPartitions) }),
};

const idOf = (bytes: Uint8Array): TopicId => Buffer.from(bytes).toString('base64url') as TopicId;

/** With this one request a member joins a group, gets its assignment, and leaves (KIP-848). */
export const consumerGroupHeartbeat: Api = api(
  { key: 68, name: 'ConsumerGroupHeartbeat', versions: '0-1', flexible: '0+', request, response },
  async (asked, { broker, clientId, clientHost }) => {
    const { rebalanceTimeoutMs, topicPartitions: owned } = asked;
    try {
      const told = await broker.heartbeatModern({
        ...asked,
        clientId,
        clientHost,
        rebalanceTimeoutMs: rebalanceTimeoutMs === -1 ? null : rebalanceTimeoutMs,
        ownedPartitions:
          owned?.map(({ topicId, partitions }) => ({ topicId: idOf(topicId), partitions })) ?? null,
      });
      const { memberId, memberEpoch, heartbeatIntervalMs, assignment } = told;
      return {
        throttleTimeMs: 0,
        errorCode: Errors.NONE.code,
        errorMessage: null,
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
      return {
        throttleTimeMs: 0,
        errorCode: codeOf(error),
        errorMessage: textOf(error, detail),
        memberId: null,
        memberEpoch: 0,
        heartbeatIntervalMs: 0,
        assignment: null,
      };
    }
  },
);
