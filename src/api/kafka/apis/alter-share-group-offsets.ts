import { type Api, api } from '../api.ts';
import { array, int16, int32, int64, string, uuid } from '../fields.ts';
import { errorFields, outcomeOf } from '../kafka-errors.ts';
import { idBytesOf, topicNamed } from '../topics.ts';

const request = {
  groupId: string('0+'),
  topics: array('0+', {
    topicName: string('0+'),
    partitions: array('0+', { partitionIndex: int32('0+'), startOffset: int64('0+') }),
  }),
};

const response = {
  throttleTimeMs: int32('0+'),
  errorCode: int16('0+'),
  errorMessage: string('0+', { nullable: '0+', default: null }),
  responses: array('0+', {
    topicName: string('0+'),
    topicId: uuid('0+'),
    partitions: array('0+', {
      partitionIndex: int32('0+'),
      errorCode: int16('0+'),
      errorMessage: string('0+', { nullable: '0+', default: null }),
    }),
  }),
};

/** Makes a share group without members begin anew at these offsets. The group need not exist. */
export const alterShareGroupOffsets: Api = api(
  { key: 91, name: 'AlterShareGroupOffsets', versions: '0', flexible: '0+', request, response },
  async ({ groupId, topics }, { broker }) => {
    const starts = topics.flatMap(({ topicName: topic, partitions }) =>
      partitions.map((each) => ({
        topic,
        partition: each.partitionIndex,
        offset: each.startOffset,
      })),
    );
    try {
      const refusals = await broker.resetShareOffsets(groupId, starts);
      let next = 0;
      const responses = topics.map(({ topicName, partitions }) => ({
        topicName,
        topicId: idBytesOf(topicNamed(broker, topicName)),
        partitions: partitions.map(({ partitionIndex }) => ({
          partitionIndex,
          ...errorFields(refusals[next++]),
        })),
      }));
      return { throttleTimeMs: 0, ...errorFields(undefined), responses };
    } catch (thrown) {
      return { throttleTimeMs: 0, ...errorFields(outcomeOf(thrown)), responses: [] };
    }
  },
);
