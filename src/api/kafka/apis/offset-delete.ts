import { Errors } from '../../../base/model/errors.ts';
import { type Api, api } from '../api.ts';
import { array, int16, int32, string } from '../fields.ts';
import { codeOf, outcomeOf } from '../kafka-errors.ts';

const request = {
  groupId: string('0+'),
  topics: array('0+', {
    name: string('0+'),
    partitions: array('0+', { partitionIndex: int32('0+') }),
  }),
};

const response = {
  errorCode: int16('0+'),
  throttleTimeMs: int32('0+'),
  topics: array('0+', {
    name: string('0+'),
    partitions: array('0+', { partitionIndex: int32('0+'), errorCode: int16('0+') }),
  }),
};

/** Deletes what a group has committed for topics that it no longer reads. */
export const offsetDelete: Api = api(
  { key: 47, name: 'OffsetDelete', versions: '0', flexible: 'none', request, response },
  async ({ groupId, topics }, { broker }) => {
    const asked = topics.flatMap(({ name: topic, partitions }) =>
      partitions.map(({ partitionIndex: partition }) => ({ topic, partition })),
    );
    try {
      const errors = await broker.deleteOffsets(groupId, asked);
      let next = 0;
      const responses = topics.map(({ name, partitions }) => ({
        name,
        partitions: partitions.map((each) => ({ ...each, errorCode: codeOf(errors[next++]!) })),
      }));
      return { errorCode: Errors.NONE.code, throttleTimeMs: 0, topics: responses };
    } catch (error) {
      return { errorCode: codeOf(outcomeOf(error).error), throttleTimeMs: 0, topics: [] };
    }
  },
);
