import { hasLifeCycle, type MetadataImage, topicByName } from '../../metadata/image.ts';
import {
  DEAD_LETTERS_SETTING,
  hasDeadLetters,
  QUEUE_STATE_TOPIC,
  redriveTopicOf,
} from '../../metadata/queues.ts';
import type { ChangePlan } from '../change-plan.ts';
import { deadLettersOf } from './queues.ts';

/** Marks the topics in which queues keep copies of jobs, however those topics have come about. */
export function markDeadLetterTopics(plan: ChangePlan, before: MetadataImage): void {
  const { image } = plan;
  if (!hasLifeCycle(image)) return;
  const topics = [...image.queues.values()]
    .flatMap(({ name, deadLetters }) => [deadLetters, redriveTopicOf(name)])
    .flatMap((name) => topicByName(image, name) ?? []);
  // Only its name tells of a topic whose queue was deleted before the upgrade.
  if (!hasLifeCycle(before))
    for (const topic of image.topics.values())
      if ((topic.deletion ?? topic).name.endsWith(deadLettersOf(''))) topics.push(topic);
  plan.addConsequences(
    [...new Set(topics)]
      .filter((topic) => !hasDeadLetters(topic))
      .map(({ topicId }) => ({
        type: 'topic-config',
        topicId,
        key: DEAD_LETTERS_SETTING,
        value: 'true',
      })),
  );
}

/** The stored error of a dying job may quote an event, so it must leave the files within a day. */
export function limitAgeOfQueueStates(plan: ChangePlan): void {
  const topic = topicByName(plan.image, QUEUE_STATE_TOPIC);
  const key = 'max.compaction.lag.ms';
  if (topic === undefined || topic.configs.has(key)) return;
  plan.addConsequences([{ type: 'topic-config', topicId: topic.topicId, key, value: '86400000' }]);
}
