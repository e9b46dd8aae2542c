import type { TopicId } from '../../base/model/ids.ts';
import { DEAD_LETTERS_SETTING } from '../../base/model/topic-kinds.ts';
import type { QueueControls, QueueRecord, QueueStart } from './metadata-records.ts';

export type { QueueControls };

export type QueueImage = Omit<QueueRecord, 'type'>;

export const NO_CONTROLS: QueueControls = {
  isPaused: false,
  rateJobs: 0,
  ratePerMs: 1_000,
  concurrency: 0,
  priorities: [],
};

export const controlsOf = ({ controls }: Pick<QueueImage, 'controls'>): QueueControls =>
  controls ?? NO_CONTROLS;

/** Leaves out an empty list, as a stored record reads back without it. */
export const withCopies = (
  { copies: _, ...queue }: QueueImage,
  copies: readonly string[],
): QueueImage => (copies.length > 0 ? { ...queue, copies } : queue);

/** The topic in which the coordinators of queues store which jobs are unfinished. */
export const QUEUE_STATE_TOPIC = '__queue_state';

interface NamedTopic {
  readonly name: string;
  readonly configs: ReadonlyMap<string, string>;
}

const REDRIVE = '__redrive.';

/** The topic through which dead letters return to their queue alone. */
export const redriveTopicOf = (queue: string): string => REDRIVE + queue;

export const queueOfRedriveTopic = (topic: string): string | undefined =>
  topic.startsWith(REDRIVE) ? topic.slice(REDRIVE.length) : undefined;

/** Whether a topic has dead letters, or redriven ones. */
export const hasDeadLetters = (topic: NamedTopic): boolean =>
  topic.configs.get(DEAD_LETTERS_SETTING) === 'true';

/** All topics whose records are jobs of a queue. */
export const jobTopicsOf = ({ name, topics }: QueueImage): string[] => [
  ...topics,
  redriveTopicOf(name),
];

/** Whether retention in one of its topics stops at the oldest unfinished job of a queue. */
export function holdsRetentionOf(queue: QueueImage, { name, configs }: NamedTopic): boolean {
  // Redriven jobs are the only copy of their work.
  if (name === redriveTopicOf(queue.name)) return true;
  const ignored = configs.get('retention.ignored.queues')?.split(',') ?? [];
  const isIgnored = ignored.includes('*') || ignored.includes(queue.name);
  return queue.holdRetention && !isIgnored && !queue.holds?.ended.includes(name);
}

/** The topics whose holds have ended with a change of the queue. */
export const newlyEnded = (before: QueueImage, after: QueueImage): string[] =>
  after.holds?.ended.filter((topic) => !before.holds?.ended.includes(topic)) ?? [];

/** Each change of the metadata looks up the start of each partition of each queue. */
const startIndexes = new WeakMap<readonly QueueStart[], Map<string, QueueStart>>();

export function startIn(
  { starts }: QueueImage,
  topicId: TopicId,
  partition: number,
): QueueStart | undefined {
  if (starts.length === 0) return undefined;
  if (!startIndexes.has(starts))
    startIndexes.set(
      starts,
      new Map(starts.map((each) => [`${each.topicId}/${each.partition}`, each])),
    );
  return startIndexes.get(starts)!.get(`${topicId}/${partition}`);
}

export const deadLettersOf = (queue: string): string => `${queue}.dead-letters`;
