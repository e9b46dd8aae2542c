import { type Api, api } from '../api.ts';
import { array, int16, int32, string, uuid } from '../fields.ts';
import { errorFields, outcomeOf } from '../kafka-errors.ts';
import { idBytesOf, topicNamed } from '../topics.ts';

const request = { groupId: string('0+'), topics: array('0+', { topicName: string('0+') }) };

const response = {
  throttleTimeMs: int32('0+'),
  errorCode: int16('0+'),
  errorMessage: string('0+', { nullable: '0+', default: null }),
  responses: array('0+', {
    topicName: string('0+'),
    topicId: uuid('0+'),
    errorCode: int16('0+'),
    errorMessage: string('0+', { nullable: '0+', default: null }),
  }),
};

/** Takes topics away from a share group without members. */
export const deleteShareGroupOffsets: Api = api(
  { key: 92, name: 'DeleteShareGroupOffsets', versions: '0', flexible: '0+', request, response },
  async ({ groupId, topics }, { broker }) => {
    const names = topics.map(({ topicName }) => topicName);
    try {
      const refusals = await broker.deleteShareOffsets(groupId, names);
      const responses = names.map((topicName, at) => ({
        topicName,
        topicId: idBytesOf(topicNamed(broker, topicName)),
        ...errorFields(refusals[at]),
      }));
      return { throttleTimeMs: 0, ...errorFields(undefined), responses };
    } catch (thrown) {
      return { throttleTimeMs: 0, ...errorFields(outcomeOf(thrown)), responses: [] };
    }
  },
);
