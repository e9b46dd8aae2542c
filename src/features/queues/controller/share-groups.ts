import { ApiError, Errors } from '../../../base/model/errors.ts';
import type { ChangeShareGroupRequest } from '../../../base/rpc/generated/varve/internal/v1/controller.ts';
import type { ChangePlan, DecisionContext } from '../../../core/controller/change-plan.ts';
import {
  QUEUE_SETTINGS,
  shareSetting,
  shareSettings,
  valueIn,
} from '../../../core/controller/settings/share-settings.ts';
import { topicByName } from '../../../core/metadata/image.ts';
import type { QueueImage } from '../../../core/metadata/queues.ts';
import { deadLettersOf } from '../../../core/metadata/queues.ts';
import type { QueueSettings } from './queue-settings.ts';
import { putQueue, resetQueue, unknownQueue } from './queues.ts';

/**
 * Adds topics to the queue of a share group, or takes them away. A missing queue is created so that
 * it behaves as a share group does in Kafka. Any other keeps its settings.
 *
 * @throws ApiError
 */
export function changeShareGroup(
  plan: ChangePlan,
  { name, addedTopics, removedTopics, starts }: ChangeShareGroupRequest,
  context: DecisionContext,
): void {
  const { image } = plan;
  const known = image.queues.get(name);
  if (known === undefined && removedTopics.length > 0) throw unknownQueue(name);
  const foreign = addedTopics.find(
    (topic) => known?.hasFixedTopics && !known.topics.includes(topic),
  );
  if (foreign !== undefined) {
    const detail = `queue ${name} does not read topic ${foreign}; add it with createQueue or "varve queue create", or subscribe only to ${known!.topics.join(', ')}`;
    throw new ApiError(Errors.INVALID_REQUEST, detail);
  }
  const settings: QueueSettings = known ?? {
    name,
    topics: [],
    firstBackoffMs: 0,
    maxBackoffMs: 0,
    holdRetention: false,
    ordersKeys: false,
    hasFixedTopics: false,
    filter: { keys: [], headers: [] },
    attempts: shareSetting(image, name, 'attempts'),
    lockMs: shareSetting(image, name, 'lockMs'),
    deadLetters: shareSetting(image, name, 'deadLetters') || deadLettersOf(name),
  };
  // The stored state outlasts the removal, and must not count when the topic comes back.
  // One reset for each, as a joint one would make a copy continue after its source.
  for (const topic of settings.topics.filter((each) => removedTopics.includes(each))) {
    const partitions = topicByName(image, topic)?.partitions ?? [];
    const anew = partitions.map((_, partition) => ({ topic, partition, offset: 0 }));
    if (anew.length > 0) resetQueue(plan, { name, starts: anew, validateOnly: false });
  }
  const kept = settings.topics.filter((topic) => !removedTopics.includes(topic));
  putQueue(
    plan,
    { ...settings, topics: [...new Set([...kept, ...addedTopics])].sort() },
    // These come from a default of the group, and not from a choice for this topic.
    { starts: starts.filter(({ topic }) => !known?.copies?.includes(topic)) },
    context,
  );
}

/**
 * Gives a queue those of its settings that a change of the group's settings names.
 *
 * @throws ApiError
 */
export function followGroupSettings(
  plan: ChangePlan,
  queue: QueueImage,
  changed: ReadonlyMap<string, string | null>,
  context: DecisionContext,
): void {
  const names = QUEUE_SETTINGS.filter((name) => changed.has(shareSettings[name].key));
  if (names.length === 0) return;
  const values = names.map((name) => [name, valueIn<unknown>(changed, shareSettings[name])]);
  const settings: QueueSettings = { ...queue, ...Object.fromEntries(values) };
  const deadLetters = settings.deadLetters || deadLettersOf(queue.name);
  putQueue(plan, { ...settings, deadLetters }, {}, context);
}
