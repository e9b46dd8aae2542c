import type { ChangedTopic } from '../../../core/controller/topics/change-topics.ts';
import { type Api, api } from '../api.ts';
import { array, arrayOf, bool, int16, int32, string } from '../fields.ts';
import { errorFields } from '../kafka-errors.ts';
import { changeTopics } from '../topic-changes.ts';
import { INT32 } from '../wire-types.ts';

const request = {
  topics: array('0+', {
    name: string('0+'),
    count: int32('0+'),
    assignments: array('0+', { brokerIds: arrayOf('0+', INT32) }, { nullable: '0+' }),
  }),
  timeoutMs: int32('0+'),
  validateOnly: bool('0+'),
};

const response = {
  throttleTimeMs: int32('0+'),
  results: array('0+', {
    name: string('0+'),
    errorCode: int16('0+'),
    errorMessage: string('0+', { nullable: '0+', default: null }),
  }),
};

/** Adds partitions to topics. */
export const createPartitions: Api = api(
  { key: 37, name: 'CreatePartitions', versions: '0-3', flexible: '2+', request, response },
  async ({ topics, validateOnly }, context) => {
    const wanted = topics.map(({ name, count, assignments }) => ({
      name,
      totalCount: count,
      ...(assignments === null
        ? {}
        : { replicaAssignments: assignments.map(({ brokerIds }) => brokerIds) }),
    }));
    const { results: changed, throttleTimeMs } = await changeTopics(
      {
        items: wanted,
        quotaErrorSince: 3,
        // Kafka's tools cannot confirm, and Kafka lets a compacted topic grow.
        run: (some) => context.broker.createPartitions(some, validateOnly, 'compaction'),
        failed: ({ name }, error): ChangedTopic => ({ name, error }),
      },
      context,
    );
    return {
      throttleTimeMs,
      results: changed.map(({ name, error }) => ({
        name,
        ...errorFields(error),
      })),
    };
  },
);
