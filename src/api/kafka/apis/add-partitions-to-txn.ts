import { Errors } from '../../../base/model/errors.ts';
import type { Refusal } from '../../../base/model/refusal.ts';
import { type Api, api } from '../api.ts';
import { array, arrayOf, int16, int32, int64, string } from '../fields.ts';
import { outcomeOf } from '../kafka-errors.ts';
import { claimOf, closesIfLate } from '../speakers.ts';
import { coordinatorFields } from '../transaction-errors.ts';
import { INT32 } from '../wire-types.ts';

const request = {
  v3AndBelowTransactionalId: string('0-3'),
  v3AndBelowProducerId: int64('0-3'),
  v3AndBelowProducerEpoch: int16('0-3'),
  v3AndBelowTopics: array('0-3', { name: string('0+'), partitions: arrayOf('0+', INT32) }),
};

const response = {
  throttleTimeMs: int32('0+'),
  resultsByTopicV3AndBelow: array('0-3', {
    name: string('0+'),
    resultsByPartition: array('0+', {
      partitionIndex: int32('0+'),
      partitionErrorCode: int16('0+'),
    }),
  }),
};

/**
 * Adds all partitions to a transaction of the first protocol, or none. Only Kafka's brokers use
 * later versions.
 */
export const addPartitionsToTxn: Api = api(
  { key: 24, name: 'AddPartitionsToTxn', versions: '0-3', flexible: '3+', request, response },
  async (asked, context) => {
    const { v3AndBelowTransactionalId: id, v3AndBelowTopics: topics } = asked;
    const claim = claimOf(asked.v3AndBelowProducerId, asked.v3AndBelowProducerEpoch);
    if (closesIfLate(context, claim)) return null;
    const places = topics.flatMap(({ name: topic, partitions }) =>
      partitions.map((partition) => ({ topic, partition })),
    );
    let outcomes: readonly Refusal[];
    try {
      const errors = await context.broker.addPartitionsToTransaction(id, claim, places);
      if (errors.every((error) => error === Errors.NONE)) context.speaker.spoke(claim);
      outcomes = errors.map((error) => ({ error, detail: error.message }));
    } catch (thrown) {
      outcomes = Array(places.length).fill(outcomeOf(thrown));
    }
    let next = 0;
    return {
      throttleTimeMs: 0,
      resultsByTopicV3AndBelow: topics.map(({ name, partitions }) => ({
        name,
        resultsByPartition: partitions.map((partitionIndex) => {
          const fields = coordinatorFields(outcomes[next++]!, context.version, { fenced: 2 });
          return { partitionIndex, partitionErrorCode: fields.errorCode, ...fields };
        }),
      })),
    };
  },
);
