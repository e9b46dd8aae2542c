import { Errors } from '../../../base/model/errors.ts';
import { type Api, api } from '../api.ts';
import { int16, int32, string } from '../fields.ts';
import { codeOf, outcomeOf } from '../kafka-errors.ts';

const request = {
  groupId: string('0+'),
  generationId: int32('0+'),
  memberId: string('0+'),
  groupInstanceId: string('3+', { nullable: '3+', default: null }),
};

const response = { throttleTimeMs: int32('1+'), errorCode: int16('0+') };

/** Keeps a member's session alive, and tells the member whether it must join again. */
export const heartbeat: Api = api(
  { key: 12, name: 'Heartbeat', versions: '0-4', flexible: '4+', request, response },
  async ({ groupId, generationId, memberId, groupInstanceId: instanceId }, { broker }) => {
    const error = await broker
      .heartbeatClassic(groupId, { memberId, instanceId }, generationId)
      .catch((error: unknown) => outcomeOf(error).error);
    // Clients do not expect that a coordinator still reads its log. They hear the truth next time.
    const told = error === Errors.COORDINATOR_LOAD_IN_PROGRESS ? Errors.NONE : error;
    return { throttleTimeMs: 0, errorCode: codeOf(told) };
  },
);
