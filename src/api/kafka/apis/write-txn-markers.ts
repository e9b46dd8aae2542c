import { Errors } from '../../../base/model/errors.ts';
import { type Refusal, refuse } from '../../../base/model/refusal.ts';
import { type Api, api } from '../api.ts';
import { array, arrayOf, bool, int16, int32, int64, string } from '../fields.ts';
import { errorFields, outcomeOf } from '../kafka-errors.ts';
import { mapPartitions } from '../map-partitions.ts';
import { claimOf } from '../speakers.ts';
import { INT32 } from '../wire-types.ts';

const request = {
  markers: array('0+', {
    producerId: int64('0+'),
    producerEpoch: int16('0+'),
    transactionResult: bool('0+'),
    topics: array('0+', { name: string('0+'), partitionIndexes: arrayOf('0+', INT32) }),
    coordinatorEpoch: int32('0+'),
  }),
};

const response = {
  markers: array('0+', {
    producerId: int64('0+'),
    topics: array('0+', {
      name: string('0+'),
      partitions: array('0+', { partitionIndex: int32('0+'), errorCode: int16('0+') }),
    }),
  }),
};

const NO_COMMITS = refuse('INVALID_REQUEST', 'only its coordinator commits a transaction');

/**
 * Aborts hanging transactions for an operator (KIP-664). Coordinators send their markers another
 * way.
 */
export const writeTxnMarkers: Api = api(
  { key: 27, name: 'WriteTxnMarkers', versions: '1', flexible: '1+', request, response },
  async (asked, { broker }) => {
    const markers = [];
    for (const { producerId, producerEpoch, transactionResult: commits, topics } of asked.markers) {
      const claim = claimOf(producerId, producerEpoch);
      const abort = (topic: string, partition: number) =>
        broker
          .abortHangingTransaction({ topic, partition }, claim)
          .then(() => undefined, refusalOf);
      const responses = await mapPartitions(
        topics.map(({ name, partitionIndexes: partitions }) => ({ name, partitions })),
        async (topic, partitionIndex) => ({
          partitionIndex,
          ...errorFields(commits ? NO_COMMITS : await abort(topic, partitionIndex)),
        }),
      );
      markers.push({ producerId, topics: responses });
    }
    return { markers };
  },
);

function refusalOf(thrown: unknown): Refusal | undefined {
  const { error, detail } = outcomeOf(thrown);
  // Nothing is open. That succeeds as in Kafka, because the request may be a repeat.
  if (error === Errors.INVALID_TXN_STATE) return undefined;
  // Only this error makes the tool look for the leader again, also where the partition has a
  // coordinator.
  const isElsewhere = error.retriable && error !== Errors.UNKNOWN_TOPIC_OR_PARTITION;
  return { error: isElsewhere ? Errors.NOT_LEADER_OR_FOLLOWER : error, detail };
}
