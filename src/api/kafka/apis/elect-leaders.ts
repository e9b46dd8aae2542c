import { Errors } from '../../../base/model/errors.ts';
import type { ElectedLeader } from '../../../core/controller/partitions/elect-leaders.ts';
import { type Api, api } from '../api.ts';
import { array, arrayOf, int8, int16, int32, string } from '../fields.ts';
import { groupByTopic } from '../group-by-topic.ts';
import { codeOf, errorFields, outcomeOf } from '../kafka-errors.ts';
import { INT32 } from '../wire-types.ts';

const request = {
  electionType: int8('1+'),
  topicPartitions: array(
    '0+',
    { topic: string('0+'), partitions: arrayOf('0+', INT32) },
    { nullable: '0+' },
  ),
  timeoutMs: int32('0+', { default: 60_000 }),
};

const response = {
  throttleTimeMs: int32('0+'),
  errorCode: int16('1+'),
  replicaElectionResults: array('0+', {
    topic: string('0+'),
    partitionResult: array('0+', {
      partitionId: int32('0+'),
      errorCode: int16('0+'),
      errorMessage: string('0+', { nullable: '0+' }),
    }),
  }),
};

const UNCLEAN = 1;

/**
 * Elects the preferred leaders of partitions, or in an unclean election a leader for those without
 * one. Null partitions mean all.
 */
export const electLeaders: Api = api(
  { key: 43, name: 'ElectLeaders', versions: '0-2', flexible: '2+', request, response },
  async ({ electionType, topicPartitions }, context) => {
    const { broker } = context;
    const partitions = (topicPartitions ?? []).flatMap(({ topic, partitions: indexes }) =>
      indexes.map((partition) => ({ topic, partition })),
    );
    const nothing = { throttleTimeMs: 0, errorCode: Errors.NONE.code, replicaElectionResults: [] };
    // An empty list asks for nothing, while null asks for all partitions.
    if (topicPartitions !== null && partitions.length === 0) return nothing;
    let elected: readonly Pick<ElectedLeader, 'topic' | 'partition' | 'error'>[];
    let errorCode = Errors.NONE.code;
    try {
      const isUnclean = electionType === UNCLEAN;
      elected = await broker.electLeaders({ partitions, isUnclean }, true);
    } catch (thrown) {
      const error = outcomeOf(thrown);
      errorCode = codeOf(error.error);
      // Version 0 has no error for the whole request.
      elected = partitions.map((each) => ({ ...each, error }));
    }
    return {
      ...nothing,
      errorCode,
      replicaElectionResults: groupByTopic(elected).map(({ name, partitions: ofTopic }) => ({
        topic: name,
        partitionResult: ofTopic.map(({ partition, error }) => ({
          partitionId: partition,
          ...errorFields(error),
        })),
      })),
    };
  },
);
