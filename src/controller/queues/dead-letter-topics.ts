import {
  hasLifeCycleLevel,
  isEventStore,
  type MetadataImage,
  topicByName,
} from '../../metadata/image.ts';
import {
  DEAD_LETTERS_SETTING,
  hasDeadLetters,
  QUEUE_STATE_TOPIC,
  redriveTopicOf,
} from '../../metadata/queues.ts';
import type { ChangePlan } from '../change-plan.ts';
import { MIN_COMPACTION_LAG_MS } from '../topics/keyed-topics.ts';
import { deadLettersOf } from './queue-settings.ts';

const LAG = 'max.compaction.lag.ms';
const DAY_MS = 86_400_000;

/** Marks the topics in which queues keep copies of jobs, however those topics have come about. */
export function markDeadLetterTopics(plan: ChangePlan, before: MetadataImage): void {
  const { image } = plan;
  if (!hasLifeCycleLevel(image)) return;
  const topics = [...image.queues.values()]
    .flatMap(({ name, deadLetters }) => [deadLetters, redriveTopicOf(name)])
    .flatMap((name) => topicByName(image, name) ?? []);
  // Only its name tells of a topic whose queue was deleted before the upgrade.
  if (!hasLifeCycleLevel(before))
    for (const topic of image.topics.values())
      if ((topic.deletion ?? topic).name.endsWith(deadLettersOf(''))) topics.push(topic);
  plan.addWithoutLimit(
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

/** The stored error of a dying job may quote an event, so it must leave the files as soon. */
export function limitAgeOfQueueStates(plan: ChangePlan): void {
  const topic = topicByName(plan.image, QUEUE_STATE_TOPIC);
  if (topic === undefined) return;
  const current = topic.configs.get(LAG);
  const setsLag = plan.records.some((each) => each.type === 'topic-config' && each.key === LAG);
  if (current !== undefined && !setsLag) return;
  const lagMs = [...plan.image.topics.values()]
    .filter(isEventStore)
    .reduce(
      (ms, { configs }) =>
        Math.min(ms, Math.max(Number(configs.get(LAG) ?? ms), MIN_COMPACTION_LAG_MS)),
      Number(current ?? DAY_MS),
    );
  if (lagMs === Number(current)) return;
  plan.addWithoutLimit([
    { type: 'topic-config', topicId: topic.topicId, key: LAG, value: `${lagMs}` },
  ]);
}
