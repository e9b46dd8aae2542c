import { refusedSync } from '../../../core/group/classic-messages.ts';
import { type Api, api } from '../api.ts';
import { array, bytes, int16, int32, string } from '../fields.ts';
import { codeOf, outcomeOf } from '../kafka-errors.ts';

const request = {
  groupId: string('0+'),
  generationId: int32('0+'),
  memberId: string('0+'),
  groupInstanceId: string('3+', { nullable: '3+', default: null }),
  protocolType: string('5+', { nullable: '5+', default: null }),
  protocolName: string('5+', { nullable: '5+', default: null }),
  assignments: array('0+', { memberId: string('0+'), assignment: bytes('0+') }),
};

const response = {
  throttleTimeMs: int32('1+'),
  errorCode: int16('0+'),
  protocolType: string('5+', { nullable: '5+', default: null }),
  protocolName: string('5+', { nullable: '5+', default: null }),
  assignment: bytes('0+'),
};

/** Gives a member its assignment. The request of the group's leader carries all assignments. */
export const syncGroup: Api = api(
  { key: 14, name: 'SyncGroup', versions: '0-5', flexible: '4+', request, response },
  async (asked, { broker }) => {
    const assignments = asked.assignments.map(
      ({ memberId, assignment }) => [memberId, assignment.slice()] as const,
    );
    const result = await broker
      .syncGroup(asked.groupId, {
        memberId: asked.memberId,
        instanceId: asked.groupInstanceId,
        generation: asked.generationId,
        protocolType: asked.protocolType,
        protocol: asked.protocolName,
        assignments: new Map(assignments),
      })
      .catch((error: unknown) => refusedSync(outcomeOf(error).error));
    return {
      throttleTimeMs: 0,
      errorCode: codeOf(result.error),
      protocolType: result.protocolType,
      protocolName: result.protocol,
      assignment: result.assignment,
    };
  },
);
