import { Errors } from '../../../base/model/errors.ts';
import { keyedKind } from '../../../base/model/topic-kinds.ts';
import type { ConfigText } from '../../../core/controller/settings/config-changes.ts';
import type { CreatedTopic, NewTopic } from '../../../core/controller/topics/create-topics.ts';
import { type Api, api } from '../api.ts';
import { configSourceOf, spelled } from '../config-resources.ts';
import {
  array,
  arrayOf,
  bool,
  int8,
  int16,
  int32,
  type MessageOf,
  string,
  uuid,
} from '../fields.ts';
import { codeOf, errorFields, orRefusal } from '../kafka-errors.ts';
import type { RequestContext } from '../request-context.ts';
import { changeTopics } from '../topic-changes.ts';
import { idBytes } from '../topics.ts';
import { INT32, NO_UUID } from '../wire-types.ts';

const request = {
  topics: array('0+', {
    name: string('0+'),
    numPartitions: int32('0+'),
    replicationFactor: int16('0+'),
    assignments: array('0+', { partitionIndex: int32('0+'), brokerIds: arrayOf('0+', INT32) }),
    configs: array('0+', { name: string('0+'), value: string('0+', { nullable: '0+' }) }),
  }),
  timeoutMs: int32('0+', { default: 60_000 }),
  validateOnly: bool('1+'),
};

const response = {
  throttleTimeMs: int32('2+'),
  topics: array('0+', {
    name: string('0+'),
    topicId: uuid('7+'),
    errorCode: int16('0+'),
    errorMessage: string('1+', { nullable: '0+' }),
    topicConfigErrorCode: int16('5+', { tag: 0 }),
    numPartitions: int32('5+', { default: -1 }),
    replicationFactor: int16('5+', { default: -1 }),
    configs: array(
      '5+',
      {
        name: string('5+'),
        value: string('5+', { nullable: '5+' }),
        readOnly: bool('5+'),
        configSource: int8('5+', { default: -1 }),
        isSensitive: bool('5+'),
      },
      { nullable: '5+' },
    ),
  }),
};

type Wanted = MessageOf<typeof request>['topics'][number];
type TopicResponse = MessageOf<typeof response>['topics'][number];

/** Creates topics. A partition count or replication factor of -1 means the broker's default. */
export const createTopics: Api = api(
  { key: 19, name: 'CreateTopics', versions: '2-7', flexible: '5+', request, response },
  async ({ topics, validateOnly }, context) => {
    const { results, throttleTimeMs } = await changeTopics(
      {
        items: topics.map(newTopicOf),
        quotaErrorSince: 6,
        run: (some) => context.broker.createTopics(some, validateOnly),
        failed: (topic, error): CreatedTopic => ({ ...topic, error }),
      },
      context,
    );
    return { throttleTimeMs, topics: results.map((topic) => responseOf(topic, context)) };
  },
);

/** A Kafka client, such as a mirror, can fill the store or table that it makes only by producing. */
function forProducers(configs: readonly ConfigText[]): readonly ConfigText[] {
  const isKeyed = configs.some(({ key, value }) => key === 'key.index' && keyedKind(value ?? ''));
  return isKeyed && !configs.some(({ key }) => key === 'allowed.writes')
    ? [...configs, { key: 'allowed.writes', value: 'all' }]
    : configs;
}

const newTopicOf = (topic: Wanted): NewTopic => ({
  name: topic.name,
  partitionCount: topic.numPartitions,
  replicationFactor: topic.replicationFactor,
  configs: forProducers(topic.configs.map(({ name, value }) => ({ key: name, value }))),
  ...(topic.assignments.length === 0
    ? {}
    : {
        replicaAssignments: topic.assignments.map(({ partitionIndex, brokerIds }) => ({
          partition: partitionIndex,
          replicas: brokerIds,
        })),
      }),
});

function responseOf(topic: CreatedTopic, { broker }: RequestContext): TopicResponse {
  const { name, error, topicId, partitionCount, replicationFactor } = topic;
  if (error !== undefined) {
    return {
      ...nothing,
      name,
      ...errorFields(error),
    };
  }
  const created = { ...nothing, name, topicId: topicId === undefined ? NO_UUID : idBytes(topicId) };
  if (!broker.may('DescribeConfigs', 'topic', name))
    return { ...created, topicConfigErrorCode: Errors.TOPIC_AUTHORIZATION_FAILED.code };
  const made =
    topicId === undefined
      ? undefined
      : orRefusal(() => broker.describeTopicConfigs(name, 'effective'));
  if (made !== undefined && 'error' in made)
    return { ...created, topicConfigErrorCode: codeOf(made.error) };
  return {
    ...created,
    numPartitions: partitionCount,
    replicationFactor,
    configs: (made ?? []).map((entry) => ({
      name: entry.name,
      value: spelled(entry.value, entry),
      readOnly: false,
      configSource: configSourceOf(entry.source),
      isSensitive: false,
    })),
  };
}

const nothing = {
  topicId: NO_UUID,
  errorCode: Errors.NONE.code,
  errorMessage: null,
  topicConfigErrorCode: Errors.NONE.code,
  numPartitions: -1,
  replicationFactor: -1,
  configs: [],
};
