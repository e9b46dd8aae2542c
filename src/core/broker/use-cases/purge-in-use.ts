import { ApiError } from '../../../base/model/errors.ts';
import type { DeletedTopic, TopicChoice } from '../../controller/topics/change-topics.ts';
import { liveTopic, topicByName } from '../../metadata/image.ts';
import type { Context } from '../broker-services.ts';

/**
 * Purges topics that are in use. If a feature still needs one of them, it first deletes them with a
 * time that has already run out. So the cluster purges by itself what this request cannot wait for.
 */
export async function purgeInUse(
  { clock, metadata, controller, topicListeners, caller }: Context,
  choices: readonly TopicChoice[],
): Promise<(DeletedTopic & { readonly warning?: string })[]> {
  const { image } = metadata;
  const chosen = choices.flatMap(
    (choice) =>
      ('name' in choice ? topicByName(image, choice.name) : liveTopic(image, choice.topicId)) ?? [],
  );
  if ((await topicListeners.stillNeeded(chosen)).size === 0)
    return await controller.deleteTopics(choices, undefined, caller);
  const deletedAtMs = Math.floor(clock.wallMs());
  const kept = { deletedAtMs, purgeAtMs: deletedAtMs, deletedBy: caller.principal };
  const outcomes = await controller.deleteTopics(choices, kept, caller);
  const hidden = outcomes.flatMap(({ topicId, purgeAtMs }) =>
    purgeAtMs === undefined ? [] : (metadata.image.topics.get(topicId!) ?? []),
  );
  const needed = await topicListeners.stillNeededAfterWait(hidden);
  const topics = hidden.flatMap(({ topicId, deletion }) =>
    deletion === undefined || needed.has(topicId)
      ? []
      : { name: deletion.name, topicId, deletedAtMs: deletion.deletedAtMs },
  );
  await controller.purgeTopics({ topics }, caller).catch((error: unknown) => {
    if (!(error instanceof ApiError)) throw error;
  });
  return outcomes.map(({ purgeAtMs, ...outcome }) => {
    const { name, topicId } = outcome;
    if (purgeAtMs === undefined || !metadata.image.topics.has(topicId!)) return outcome;
    const reason = needed.get(topicId!) ?? 'the controller has not answered';
    const warning = `${name} is deleted, and the cluster purges it as soon as it can: ${reason}. "varve topic purge ${name}" does not wait for that`;
    return { ...outcome, purgeAtMs, warning };
  });
}
