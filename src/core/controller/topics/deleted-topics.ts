import { Errors } from '../../../base/model/errors.ts';
import { leaderEpoch } from '../../../base/model/ids.ts';
import { errorOf, orThrow, type Refusal, refuse } from '../../../base/model/refusal.ts';
import { snapshotTableOf } from '../../../base/model/snapshot-table.ts';
import { toErrorMessage } from '../../../base/rpc/error-message.ts';
import type {
  PurgeTopicsRequest,
  PurgeTopicsResponse,
  TopicToPurge,
  UndeleteTopicRequest,
  UndeleteTopicResponse,
} from '../../../base/rpc/generated/varve/v1/admin.ts';
import {
  COORDINATOR_TOPICS,
  type DeletedTopicImage,
  deletedTopics,
  isEventStore,
  isTable,
  liveTopic,
  type MetadataImage,
  type TopicImage,
} from '../../metadata/image.ts';
import type { MetadataRecord } from '../../metadata/metadata-records.ts';
import { ChangePlan, type DecisionContext } from '../change-plan.ts';
import { alterTopicConfigs } from './change-topics.ts';
import { checkNewName } from './create-topics.ts';
import { checkProtection } from './deletion-protection.ts';
import { remember, rememberedTable, wasDeletedWith } from './snapshot-tables.ts';

/**
 * Undeletes a topic, and the table of snapshots that was deleted with it.
 *
 * @throws ApiError UNKNOWN_TOPIC_OR_PARTITION, TOPIC_ALREADY_EXISTS, INVALID_TOPIC_EXCEPTION
 */
export function undeleteTopic(
  plan: ChangePlan,
  request: UndeleteTopicRequest,
  { config, configRules }: Pick<DecisionContext, 'config' | 'configRules'>,
): UndeleteTopicResponse {
  const { image } = plan;
  const topic = topicToUndelete(image, request);
  if (topic === undefined) throw errorOf(notKept(request));
  const name = request.newName || request.name;
  // One entry holds name and settings, so no broker checks retention with the old settings.
  const draft = new ChangePlan(image, plan.position);
  if (topic.deletion !== undefined || topic.name !== name)
    orThrow(
      (topic.deletion ? null : checkProtection(image, topic)) ?? rename(draft, topic, name, config),
    );
  orThrow(
    alterTopicConfigs(draft, [{ name, set: request.configs, unset: [] }], configRules)[0]!.error,
  );
  const { topicId, partitions, deletion } = topic;
  const store = deletion && { ...topic, deletion };
  const table = store && deletedTopics(image).find((each) => wasDeletedWith(store, each));
  const snapshots = snapshotTableOf(name);
  // Snapshots only save time, so they never keep a history from coming back.
  const isTaken =
    table !== undefined &&
    !request.withoutSnapshots &&
    rename(draft, table, snapshots, config) === null;
  orThrow(plan.add([...draft.records, ...(isTaken ? [remember(table, false)] : [])]));
  const undeleted = { name, topicId, partitionCount: partitions.length };
  if (table === undefined) return undeleted;
  if (isTaken) return { ...undeleted, snapshots };
  const warning = `the snapshots of ${name} are still deleted; "varve topic undelete ${table.deletion.name} --as ${snapshots}" brings them back, or says why it cannot`;
  return { ...undeleted, warning };
}

/**
 * A table that has come back with its store is in use already. If the controller chose its new
 * name, the request may choose another.
 */
export function topicToUndelete(
  image: MetadataImage,
  request: UndeleteTopicRequest,
): TopicImage | undefined {
  const known = rememberedTable(image, request);
  const table = known && liveTopic(image, known.topicId);
  if (table?.name === (request.newName || request.name)) return table;
  const deleted = deletedTopics(image).findLast((each) => isChosen(each, request));
  return deleted ?? (table?.name === request.name ? undefined : table);
}

function rename(
  plan: ChangePlan,
  topic: TopicImage,
  name: string,
  config: DecisionContext['config'],
): Refusal | null {
  const kept = COORDINATOR_TOPICS.get(name);
  if (kept !== undefined)
    return refuse('INVALID_TOPIC_EXCEPTION', `the name ${name} is reserved for ${kept}`);
  const taken = checkNewName(plan.image, name, config);
  if (taken?.error === Errors.TOPIC_ALREADY_EXISTS)
    return {
      error: taken.error,
      detail: `${taken.detail}; undelete the deleted topic under another name`,
    };
  const { topicId, partitions, deletion } = topic;
  const names = [...topic.formerNames!, ...(deletion === undefined ? [topic.name] : [])];
  const formerNames = names.filter((former) => former !== name);
  const namedFrom =
    name === deletion?.name
      ? topic.namedFrom!
      : partitions.map((partition) => leaderEpoch(partition.leaderEpoch + 1));
  return taken ?? plan.add([{ type: 'rename-topic', topicId, name, formerNames, namedFrom }]);
}

/**
 * Removes deleted topics for good, and the deleted snapshots of stores. Only then do brokers delete
 * their folders.
 */
export function purgeTopics(plan: ChangePlan, { topics }: PurgeTopicsRequest): PurgeTopicsResponse {
  const byName = Map.groupBy(deletedTopics(plan.image), ({ deletion }) => deletion.name);
  const keptAs = (name: string): DeletedTopicImage[] =>
    (byName.get(name) ?? []).filter(({ topicId }) => plan.image.topics.has(topicId));
  return {
    topics: topics.map((choice) => {
      const { name } = choice;
      const { image } = plan;
      const chosen = keptAs(name).filter((each) => isChosen(each, choice));
      const known = chosen.length === 0 ? rememberedTable(image, choice) : undefined;
      if (known !== undefined && !image.topics.has(known.topicId))
        return { name, error: undefined, topicIds: [known.topicId] };
      const stores = choice.withoutSnapshots ? [] : chosen.filter(isEventStore);
      const snapshots = snapshotTableOf(name);
      // Without an id all stores of the name go, so it does not matter whose a table was.
      const tables = keptAs(snapshots).filter((table) =>
        stores.some((store) =>
          choice.topicId === '' ? isTable(table) : wasDeletedWith(store, table),
        ),
      );
      const unknown = tables.filter(({ topicId }) => !rememberedTable(image, { topicId }));
      const refusal =
        chosen.length === 0
          ? notKept(choice)
          : plan.add([
              ...chosen.map(removal),
              ...tables.map(removal),
              ...unknown.map((table) => remember(table, false)),
            ]);
      if (refusal !== null)
        return { name, error: toErrorMessage(refusal.error, refusal.detail), topicIds: [] };
      const topicIds = chosen.map(({ topicId }) => topicId);
      return { name, error: undefined, topicIds, ...(tables.length > 0 && { snapshots }) };
    }),
  };
}

const removal = ({ topicId }: TopicImage): MetadataRecord => ({ type: 'remove-topic', topicId });

export const isChosen = ({ topicId, deletion }: DeletedTopicImage, choice: TopicToPurge): boolean =>
  deletion.name === choice.name &&
  (choice.topicId === '' || choice.topicId === topicId) &&
  (choice.deletedAtMs ?? deletion.deletedAtMs) === deletion.deletedAtMs;

function notKept({ name, topicId }: TopicToPurge): Refusal {
  const shown = (text: string): string => JSON.stringify(text.slice(0, 249));
  const hint = '"varve topic list --deleted" shows those that are kept';
  const id = topicId === '' ? '' : ` with id ${shown(topicId)}`;
  return refuse(
    'UNKNOWN_TOPIC_OR_PARTITION',
    `there is no deleted topic ${shown(name)}${id}; ${hint}`,
  );
}
