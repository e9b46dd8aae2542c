import { Errors } from '../../../base/model/errors.ts';
import type { UseCases } from '../../broker-api.ts';
import { type Api, api } from '../api.ts';
import { array, arrayOf, int16, int32, int64, string } from '../fields.ts';
import { groupByTopic } from '../group-by-topic.ts';
import { outcomeOf } from '../kafka-errors.ts';
import { coordinatorFields } from '../transaction-errors.ts';
import { INT32, STRING } from '../wire-types.ts';

const request = { transactionalIds: arrayOf('0+', STRING) };

const response = {
  throttleTimeMs: int32('0+'),
  transactionStates: array('0+', {
    errorCode: int16('0+'),
    transactionalId: string('0+'),
    transactionState: string('0+'),
    transactionTimeoutMs: int32('0+'),
    transactionStartTimeMs: int64('0+'),
    producerId: int64('0+'),
    producerEpoch: int16('0+'),
    topics: array('0+', { topic: string('0+'), partitions: arrayOf('0+', INT32) }),
  }),
};

/** Tells the current or last transaction of ids that this broker coordinates. */
export const describeTransactions: Api = api(
  { key: 65, name: 'DescribeTransactions', versions: '0', flexible: '0+', request, response },
  async ({ transactionalIds }, { broker }) => {
    const transactionStates = [];
    // Answers each id once, as a response may be long.
    for (const id of new Set(transactionalIds)) transactionStates.push(await stateOf(id, broker));
    return { throttleTimeMs: 0, transactionStates };
  },
);

async function stateOf(transactionalId: string, broker: UseCases) {
  try {
    const { state, timeoutMs, startedMs, producerId, producerEpoch, partitions } =
      await broker.describeTransaction(transactionalId);
    return {
      errorCode: Errors.NONE.code,
      transactionalId,
      transactionState: state,
      transactionTimeoutMs: timeoutMs,
      transactionStartTimeMs: startedMs,
      producerId,
      producerEpoch,
      topics: groupByTopic(partitions).map(({ name: topic, partitions: own }) => ({
        topic,
        partitions: own.map(({ partition }) => partition),
      })),
    };
  } catch (thrown) {
    return {
      ...coordinatorFields(outcomeOf(thrown), 0, {}),
      transactionalId,
      transactionState: '',
      transactionTimeoutMs: 0,
      transactionStartTimeMs: 0,
      producerId: 0,
      producerEpoch: 0,
      topics: [],
    };
  }
}
