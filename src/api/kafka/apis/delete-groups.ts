import { Errors, type ProtocolError } from '../../../base/model/errors.ts';
import type { UseCases } from '../../broker-api.ts';
import { type Api, api } from '../api.ts';
import { array, arrayOf, int16, int32, string } from '../fields.ts';
import { codeOf, outcomeOf } from '../kafka-errors.ts';
import { STRING } from '../wire-types.ts';

const request = { groupsNames: arrayOf('0+', STRING) };

const response = {
  throttleTimeMs: int32('0+'),
  results: array('0+', { groupId: string('0+'), errorCode: int16('0+') }),
};

async function deleted(groupId: string, broker: UseCases): Promise<ProtocolError> {
  const error = await broker.deleteGroup(groupId);
  if (error !== Errors.GROUP_ID_NOT_FOUND) return error;
  return await broker.deleteShareGroup(groupId).then(
    () => Errors.NONE,
    (thrown: unknown) => outcomeOf(thrown).error,
  );
}

/**
 * Deletes groups without members, with all that they have committed. A share group goes with its
 * queue.
 */
export const deleteGroups: Api = api(
  { key: 42, name: 'DeleteGroups', versions: '0-2', flexible: '2+', request, response },
  async ({ groupsNames }, { broker }) => {
    const results = groupsNames.map(async (groupId) => ({
      groupId,
      errorCode: codeOf(await deleted(groupId, broker)),
    }));
    return { throttleTimeMs: 0, results: await Promise.all(results) };
  },
);
