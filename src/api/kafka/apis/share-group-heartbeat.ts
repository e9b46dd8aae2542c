import { type Api, api } from '../api.ts';
import { array, arrayOf, int16, int32, nullableStruct, string, uuid } from '../fields.ts';
import { errorFields, outcomeOf } from '../kafka-errors.ts';
import { assignedPartitions } from '../share-partitions.ts';
import { INT32, STRING } from '../wire-types.ts';

const request = {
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
  assignment: nullableStruct('0+', {
    topicPartitions: array('0+', { topicId: uuid('0+'), partitions: arrayOf('0+', INT32) }),
  }),
};

/**
 * With this one request a member joins a share group, gets its partitions, and leaves (KIP-932).
 */
export const shareGroupHeartbeat: Api = api(
  { key: 76, name: 'ShareGroupHeartbeat', versions: '1', flexible: '0+', request, response },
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
      return {
        throttleTimeMs: 0,
        ...errorFields(outcomeOf(thrown)),
        memberId: null,
        memberEpoch: 0,
        heartbeatIntervalMs: 0,
        assignment: null,
      };
    }
  },
);
