import { Errors } from '../../../base/model/errors.ts';
import { type Api, api } from '../api.ts';
import { array, arrayOf, int16, int32, string } from '../fields.ts';
import { codeOf, outcomeOf } from '../kafka-errors.ts';
import { STRING } from '../wire-types.ts';

const request = { statesFilter: arrayOf('4+', STRING), typesFilter: arrayOf('5+', STRING) };

const response = {
  throttleTimeMs: int32('1+'),
  errorCode: int16('0+'),
  groups: array('0+', {
    groupId: string('0+'),
    protocolType: string('0+'),
    groupState: string('4+'),
    groupType: string('5+'),
  }),
};

/** Kafka's tools write states and types in either case. */
const isWanted = (filter: readonly string[], value: string): boolean =>
  filter.length === 0 || filter.some((each) => each.toLowerCase() === value.toLowerCase());

/** Lists the groups that this broker coordinates. Every queue is a share group. */
export const listGroups: Api = api(
  { key: 16, name: 'ListGroups', versions: '0-5', flexible: '3+', request, response },
  async ({ statesFilter, typesFilter }, { broker }) => {
    try {
      const shared = (await broker.listShareGroups()).map(({ groupId, state }) => ({
        groupId,
        state,
        protocolType: 'share',
        type: 'share',
      }));
      const groups = [...(await broker.listGroups()), ...shared]
        .filter(({ state, type }) => isWanted(statesFilter, state) && isWanted(typesFilter, type))
        .map(({ state, type, ...group }) => ({ ...group, groupState: state, groupType: type }));
      return { throttleTimeMs: 0, errorCode: Errors.NONE.code, groups };
    } catch (error) {
      return { throttleTimeMs: 0, errorCode: codeOf(outcomeOf(error).error), groups: [] };
    }
  },
);
