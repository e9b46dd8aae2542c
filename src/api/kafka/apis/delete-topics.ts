import { Errors } from '../../../base/model/errors.ts';
import { type Refusal, unknownTopic } from '../../../base/model/refusal.ts';
import type { DeletedTopic, TopicChoice } from '../../../core/controller/topics/change-topics.ts';
import type { UseCases } from '../../broker-api.ts';
import { type Api, api } from '../api.ts';
import { array, arrayOf, int16, int32, type MessageOf, string, uuid } from '../fields.ts';
import { errorFields } from '../kafka-errors.ts';
import { changeTopics } from '../topic-changes.ts';
import { idBytes, idText, isTopicId, topicNamed } from '../topics.ts';
import { NO_UUID, STRING } from '../wire-types.ts';

const request = {
  topics: array('6+', {
    name: string('6+', { nullable: '6+', default: null }),
    topicId: uuid('6+'),
  }),
  topicNames: arrayOf('0-5', STRING),
  timeoutMs: int32('0+'),
};

const response = {
  throttleTimeMs: int32('1+'),
  responses: array('0+', {
    name: string('0+', { nullable: '6+' }),
    topicId: uuid('6+'),
    errorCode: int16('0+'),
    errorMessage: string('5+', { nullable: '5+', default: null }),
  }),
};

const IDS_SINCE = 6;

type Named = MessageOf<typeof request>['topics'][number];

/**
 * Passes on both the name and the id if a request gives both. Such a topic is refused, as they may
 * belong to two topics of which only one is meant.
 */
function choiceOf({ name, topicId }: Named): TopicChoice {
  if (name === null) return { topicId: idText(topicId) };
  return isTopicId(topicId) ? { name, topicId: idText(topicId) } : { name };
}

/**
 * As in Kafka, a client that may describe a topic hears that it is missing, rather than that it may
 * not delete it.
 */
const isMissing = (name: string, refusal: Refusal | undefined, broker: UseCases): boolean =>
  refusal?.error === Errors.TOPIC_AUTHORIZATION_FAILED &&
  name !== '' &&
  broker.may('Describe', 'topic', name) &&
  topicNamed(broker, name) === undefined;

/** Deletes topics, by name or by id. */
export const deleteTopics: Api = api(
  { key: 20, name: 'DeleteTopics', versions: '1-6', flexible: '4+', request, response },
  async ({ topics, topicNames }, context) => {
    const { broker, version } = context;
    const choices: TopicChoice[] =
      version < IDS_SINCE ? topicNames.map((name) => ({ name })) : topics.map(choiceOf);
    const { results: deleted, throttleTimeMs } = await changeTopics(
      {
        items: choices,
        quotaErrorSince: 5,
        run: (some) => broker.deleteTopics(some),
        failed: (choice, error): DeletedTopic => ({ name: '', ...choice, error }),
      },
      context,
    );
    return {
      throttleTimeMs,
      responses: deleted.map(({ name, topicId, error }) => ({
        // For an unknown id the response repeats the id, with a null name.
        name: name === '' && version >= IDS_SINCE ? null : name,
        topicId: topicId === undefined ? NO_UUID : idBytes(topicId),
        ...errorFields(isMissing(name, error, broker) ? unknownTopic(`${name}`) : error),
      })),
    };
  },
);
