import { orThrow } from '../../../base/model/refusal.ts';
import { DEAD_LETTERS_SETTING, MIN_COMPACTION_LAG_MS } from '../../../base/model/topic-kinds.ts';
import type { ChangePlan, DecisionContext } from '../../../core/controller/change-plan.ts';
import { adopt } from '../../../core/controller/topics/assign-kinds.ts';
import { createTopic } from '../../../core/controller/topics/create-topics.ts';
import { isEventStore, type TopicImage, topicByName } from '../../../core/metadata/image.ts';
import {
  hasDeadLetters,
  QUEUE_STATE_TOPIC,
  type QueueImage,
  redriveTopicOf,
} from '../../../core/metadata/queues.ts';

const LAG = 'max.compaction.lag.ms';
const DAY_MS = 86_400_000;

type Queue = Pick<QueueImage, 'name' | 'deadLetters'>;

/** With the kind that each gets if the queue creates it, and if it exists already. */
const topicsOf = ({ name, deadLetters }: Queue) =>
  [
    { name: deadLetters, created: 'dead-letters', adopted: 'adopted-dead-letters' },
    { name: redriveTopicOf(name), created: 'redrive', adopted: 'redrive' },
  ] as const;

/** @throws ApiError */
export function ensureQueueTopics(plan: ChangePlan, queue: Queue, context: DecisionContext): void {
  for (const { name, created, adopted } of topicsOf(queue)) {
    const known = topicByName(plan.image, name);
    if (known === undefined) {
      const topic = { name, partitionCount: 1, replicationFactor: -1, configs: {} };
      const outcome = createTopic(plan, topic, context, { ofQueue: created });
      if ('detail' in outcome) orThrow(outcome);
    } else {
      orThrow(plan.add(adopt(known, adopted)));
    }
  }
}

/** Gives a kind to a topic that has taken the name of a queue's topic, such as after a deletion. */
export function adoptQueueTopics(plan: ChangePlan, queues: readonly Queue[]): void {
  for (const { name, adopted } of queues.flatMap(topicsOf)) {
    const topic = topicByName(plan.image, name);
    if (topic !== undefined && topic.kind === undefined)
      plan.addWithoutLimit(adopt(topic, adopted));
  }
}

/** Marks the topics in which queues keep copies of jobs, however those topics have come about. */
export function markDeadLetterTopics(plan: ChangePlan, queues: readonly Queue[]): void {
  const topics = queues
    .flatMap(topicsOf)
    .flatMap(({ name }) => topicByName(plan.image, name) ?? []);
  markAsDeadLetters(plan, topics);
}

export function markAsDeadLetters(plan: ChangePlan, topics: readonly TopicImage[]): void {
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
  const setsLag = plan.records.some(
    (each) =>
      (each.type === 'topic-config' && each.key === LAG) ||
      (each.type === 'topic-kind' && each.kind === 'events'),
  );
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
