import { type Api, api } from '../api.ts';
import { array, arrayOf, bool, int16, int32, string, struct, uuid } from '../fields.ts';
import { errorFields, outcomeOf } from '../kafka-errors.ts';
import type { RequestContext } from '../request-context.ts';
import { authorizedOperations, UNKNOWN_OPERATIONS } from '../rights.ts';
import { assignedPartitions } from '../share-partitions.ts';
import { INT32, STRING } from '../wire-types.ts';

const request = { groupIds: arrayOf('0+', STRING), includeAuthorizedOperations: bool('0+') };

const response = {
  throttleTimeMs: int32('0+'),
  groups: array('0+', {
    errorCode: int16('0+'),
    errorMessage: string('0+', { nullable: '0+', default: null }),
    groupId: string('0+'),
    groupState: string('0+'),
    groupEpoch: int32('0+'),
    assignmentEpoch: int32('0+'),
    assignorName: string('0+'),
    members: array('0+', {
      memberId: string('0+'),
      rackId: string('0+', { nullable: '0+', default: null }),
      memberEpoch: int32('0+'),
      clientId: string('0+'),
      clientHost: string('0+'),
      subscribedTopicNames: arrayOf('0+', STRING),
      assignment: struct('0+', {
        topicPartitions: array('0+', {
          topicId: uuid('0+'),
          topicName: string('0+'),
          partitions: arrayOf('0+', INT32),
        }),
      }),
    }),
    authorizedOperations: int32('0+', { default: UNKNOWN_OPERATIONS }),
  }),
};

async function described(groupId: string, withOperations: boolean, { broker }: RequestContext) {
  const base = { groupId, authorizedOperations: UNKNOWN_OPERATIONS };
  try {
    const { state, epoch, members } = await broker.describeShareGroup(groupId);
    return {
      ...base,
      ...errorFields(undefined),
      assignorName: 'simple',
      ...(withOperations && {
        authorizedOperations: authorizedOperations(broker, 'group', groupId),
      }),
      groupState: state,
      groupEpoch: epoch,
      assignmentEpoch: epoch,
      members: members.map((each) => ({
        ...each,
        assignment: assignedPartitions(each.assignment),
      })),
    };
  } catch (thrown) {
    return {
      ...base,
      ...errorFields(outcomeOf(thrown)),
      groupState: '',
      groupEpoch: 0,
      assignmentEpoch: 0,
      assignorName: '',
      members: [],
    };
  }
}

/**
 * Describes share groups with their members. It answers each once, so a short request gets no huge
 * response.
 */
export const shareGroupDescribe: Api = api(
  { key: 77, name: 'ShareGroupDescribe', versions: '1', flexible: '0+', request, response },
  async ({ groupIds, includeAuthorizedOperations: withOperations }, context) => ({
    throttleTimeMs: 0,
    groups: await Promise.all(
      [...new Set(groupIds)].map((id) => described(id, withOperations, context)),
    ),
  }),
);
