import { Errors } from '../../../base/model/errors.ts';
import { type Api, api } from '../api.ts';
import { array, int16, int32, string } from '../fields.ts';
import { codeOf, outcomeOf } from '../kafka-errors.ts';

const request = {
  groupId: string('0+'),
  memberId: string('0-2'),
  members: array('3+', {
    memberId: string('3+'),
    groupInstanceId: string('3+', { nullable: '3+', default: null }),
    reason: string('5+', { nullable: '5+', default: null }),
  }),
};

const response = {
  throttleTimeMs: int32('1+'),
  errorCode: int16('0+'),
  members: array('3+', {
    memberId: string('3+'),
    groupInstanceId: string('3+', { nullable: '3+' }),
    errorCode: int16('3+'),
  }),
};

/** Takes members out of a group, so that the others get their partitions at once. */
export const leaveGroup: Api = api(
  { key: 13, name: 'LeaveGroup', versions: '0-5', flexible: '4+', request, response },
  async ({ groupId, memberId, members }, { broker, version }) => {
    const only = { memberId, groupInstanceId: null, reason: null };
    const leaving = version >= 3 ? members : [only];
    const claims = leaving.map(({ groupInstanceId: instanceId, ...member }) => ({
      memberId: member.memberId,
      instanceId,
      reason: member.reason,
    }));
    try {
      const errors = await broker.leaveGroup(groupId, claims);
      return {
        throttleTimeMs: 0,
        errorCode: version >= 3 ? Errors.NONE.code : codeOf(errors[0]!),
        members: leaving.map((member, at) => ({ ...member, errorCode: codeOf(errors[at]!) })),
      };
    } catch (error) {
      return { throttleTimeMs: 0, errorCode: codeOf(outcomeOf(error).error), members: [] };
    }
  },
);
