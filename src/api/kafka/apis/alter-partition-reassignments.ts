import { Errors } from '../../../base/model/errors.ts';
import { type Api, api } from '../api.ts';
import { array, arrayOf, int16, int32, string } from '../fields.ts';
import { groupByTopic } from '../group-by-topic.ts';
import { errorFields, outcomeOf } from '../kafka-errors.ts';
import { INT32 } from '../wire-types.ts';

const request = {
  timeoutMs: int32('0+', { default: 60_000 }),
  topics: array('0+', {
    name: string('0+'),
    partitions: array('0+', {
      partitionIndex: int32('0+'),
      replicas: arrayOf('0+', INT32, { nullable: '0+', default: null }),
    }),
  }),
};

const response = {
  throttleTimeMs: int32('0+'),
  errorCode: int16('0+'),
  errorMessage: string('0+', { nullable: '0+' }),
  responses: array('0+', {
    name: string('0+'),
    partitions: array('0+', {
      partitionIndex: int32('0+'),
      errorCode: int16('0+'),
      errorMessage: string('0+', { nullable: '0+' }),
    }),
  }),
};

/** Moves partitions to other brokers. Null replicas cancel a move that is not finished. */
export const alterPartitionReassignments: Api = api(
  {
    key: 45,
    name: 'AlterPartitionReassignments',
    versions: '0',
    flexible: '0+',
    request,
    response,
  },
  async ({ topics }, { broker }) => {
    const asked = topics.flatMap(({ name: topic, partitions }) =>
      partitions.map(({ partitionIndex: partition, replicas }) => ({ topic, partition, replicas })),
    );
    // Kafka refuses an empty list of replicas. The controller would take it to cancel the move, as
    // it does null.
    const wrong = asked.filter(({ replicas }) => replicas?.length === 0);
    const partitions = asked
      .filter((each) => !wrong.includes(each))
      .map(({ replicas, ...each }) => ({ ...each, replicas: replicas ?? [] }));
    const detail = 'a partition is assigned no replica, give one or more';
    const error = { error: Errors.INVALID_REPLICA_ASSIGNMENT, detail };
    const refused = wrong.map((each) => ({ ...each, error }));
    try {
      const wanted = { partitions, topics: [], drained: [] };
      const moved = [
        ...(await broker.reassignPartitions(wanted, false, 'as by Kafka')),
        ...refused,
      ];
      return {
        throttleTimeMs: 0,
        ...errorFields(undefined),
        responses: groupByTopic(moved).map(({ name, partitions: ofTopic }) => ({
          name,
          partitions: ofTopic.map(({ partition, error: why }) => ({
            partitionIndex: partition,
            ...errorFields(why),
          })),
        })),
      };
    } catch (thrown) {
      const failure = errorFields(outcomeOf(thrown));
      const responses = topics.map(({ name, partitions: ofTopic }) => ({
        name,
        partitions: ofTopic.map(({ partitionIndex }) => ({ partitionIndex, ...failure })),
      }));
      return { throttleTimeMs: 0, ...failure, responses };
    }
  },
);
