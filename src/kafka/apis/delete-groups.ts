import { type Api, api } from '../api.ts';
import { array, arrayOf, int16, int32, string } from '../fields.ts';
import { codeOf } from '../kafka-errors.ts';
import { STRING } from '../wire-types.ts';

const request = { groupsNames: arrayOf('0+', STRING) };

const response = {
  throttleTimeMs: int32('0+'),
  results: array('0+', { groupId: string('0+'), errorCode: int16('0+') }),
};

/** Deletes groups without members, with all that they have committed. */
export const deleteGroups: Api = api(
  { key: 42, name: 'DeleteGroups', versions: '0-2', flexible: '2+', request, response },
  async ({ groupsNames }, { broker }) => {
    const results = groupsNames.map(async (groupId) => ({
      groupId,
      errorCode: codeOf(await broker.deleteGroup(groupId)),
    }));
    return { throttleTimeMs: 0, results: await Promise.all(results) };
  },
);
