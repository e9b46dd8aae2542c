import type { TopicId } from '../../base/model/ids.ts';
import { PersistentMap } from '../../base/model/persistent-map.ts';
import { controlsOf, QUEUE_STATE_TOPIC, type QueueImage, queueOfRedriveTopic } from './queues.ts';

// Finds the queues of a topic, so that a change need not visit all queues.

/** By the name of a topic, the names of the queues that depend on it. */
export type QueueIndex = PersistentMap<string, PersistentMap<string, true>>;

/** Parts of `MetadataImage`. */
interface Queues {
  readonly queues: PersistentMap<string, QueueImage>;
  readonly queueIndex: QueueIndex;
}

interface QueuesAndTopics extends Queues {
  readonly topics: PersistentMap<TopicId, { readonly name: string }>;
}

/** Without its redrive topic, whose name tells the queue. */
function topicsOf(queue: QueueImage | undefined): Set<string> {
  if (queue === undefined) return new Set();
  const { rateJobs, concurrency } = controlsOf(queue);
  return new Set([
    ...queue.topics,
    queue.deadLetters,
    ...(queue.formerFilters ?? []).flatMap(({ ends = [] }) => ends.map(({ topic }) => topic)),
    // A new coordinator must be told of the limits.
    ...(rateJobs + concurrency > 0 ? [QUEUE_STATE_TOPIC] : []),
  ]);
}

/** Sets a queue, or removes it. */
export function withQueue(image: Queues, name: string, queue: QueueImage | undefined): Queues {
  const { queues } = image;
  let { queueIndex } = image;
  for (const topic of topicsOf(queues.get(name))) {
    const others = queueIndex.get(topic)!.delete(name);
    queueIndex = others.size > 0 ? queueIndex.set(topic, others) : queueIndex.delete(topic);
  }
  for (const topic of topicsOf(queue)) {
    const names = queueIndex.get(topic) ?? new PersistentMap<string, true>();
    queueIndex = queueIndex.set(topic, names.set(name, true));
  }
  return { queues: queue ? queues.set(name, queue) : queues.delete(name), queueIndex };
}

/** The queues that read a topic, write to it, or depend on it in another way. */
export function queuesOf({ queues, queueIndex }: Queues, topic: string): QueueImage[] {
  const names = new Set(queueIndex.get(topic)?.keys());
  const owner = queueOfRedriveTopic(topic);
  if (owner !== undefined) names.add(owner);
  return [...names].flatMap((name) => queues.get(name) ?? []);
}

export const queueOfDeadLetters = (image: Queues, topic: string): QueueImage | undefined =>
  queuesOf(image, topic).find(({ deadLetters }) => deadLetters === topic);

/**
 * The names of the queues that have come, changed or gone, or whose topics have.
 *
 * @param alsoTopics they count as changed
 */
export function touchedQueues(
  before: QueuesAndTopics,
  image: QueuesAndTopics,
  alsoTopics: Iterable<string> = [],
): Set<string> {
  const [names, topics] = [new Set<string>(), new Set(alsoTopics)];
  image.queues.forEachChange(before.queues, (name) => names.add(name));
  image.topics.forEachChange(before.topics, (_, ...versions) => {
    for (const topic of versions) if (topic !== undefined) topics.add(topic.name);
  });
  for (const topic of topics) for (const { name } of queuesOf(image, topic)) names.add(name);
  return names;
}
