import { mapLimited } from '../../../base/env/concurrency.ts';
import { unconfirmed } from '../../../base/model/confirmation.ts';
import { KEPT_JOBS_LEVEL } from '../../../base/model/features.ts';
import type { TopicId } from '../../../base/model/ids.ts';
import { type Refusal, refuse } from '../../../base/model/refusal.ts';
import { snapshotTableOf } from '../../../base/model/snapshot-table.ts';
import { activeCompression } from '../../../base/model/topic-compression.ts';
import type {
  ChangedTopic,
  DeletedTopic,
  NewPartitions,
  TopicChoice,
} from '../../controller/topics/change-topics.ts';
import type { CreatedTopic, NewTopic } from '../../controller/topics/create-topics.ts';
import { checkProtection } from '../../controller/topics/deletion-protection.ts';
import { hasVersions } from '../../controller/topics/keyed-topics.ts';
import { rememberedTable, tableOfStore } from '../../controller/topics/snapshot-tables.ts';
import type { TopicLogConfig } from '../../log/topic-config.ts';
import {
  COORDINATOR_TOPICS,
  liveTopic,
  type MetadataImage,
  metadataLevel,
  type PartitionImage,
  type TopicImage,
  topicByName,
  topicsByName,
} from '../../metadata/image.ts';
import { lossOfInternalTopic } from '../../metadata/internal-topics.ts';
import { isMoving, type ReplicaStates, replicaStates } from '../../metadata/partition-health.ts';
import { queueOfRedriveTopic } from '../../metadata/queues.ts';
import { movedTo, sourceOf } from '../../metadata/store-copies.ts';
import { minInSyncOf } from '../../metadata/topic-safety.ts';
import { logConfigOf } from '../../replication/dynamic-settings.ts';
import type { Change } from '../access/changes.ts';
import { type MutationQuota, mutationQuota } from '../access/mutation-quota.ts';
import type { Context } from '../broker-services.ts';
import { addPartitions, type Confirmed } from './add-partitions.ts';
import { hasRecords, TOPICS_AT_A_TIME } from './kept-records.ts';
import { purgeInUse } from './purge-in-use.ts';
import { RemainingCopies } from './remaining-copies.ts';
import { onCluster, onTopic, onTopicWithId, toCreate } from './rights.ts';
import { checkNewTable } from './table-retention.ts';
import {
  AT_CONTROLLER,
  allowedItems,
  EACH_ITEM,
  refusalOf,
  type UseCaseTable,
} from './use-case.ts';

export type PartitionView = PartitionImage;

/** A topic as it was when the use case ran. */
export interface TopicView {
  readonly name: string;
  readonly topicId: TopicId;
  /** Whether the brokers keep it for themselves. */
  readonly isInternal: boolean;
  /**
   * The topic's `key.index`, if it has set one. Clients need it without the right to read all
   * settings.
   */
  readonly keyIndex: string | undefined;
  /** Only of a store or table, for the same reason. */
  readonly isProtected?: boolean | undefined;
  readonly movedTo?: string | undefined;
  readonly copyOf?: string | undefined;
  readonly compressionType: string | undefined;
  /** It parses the topic's settings, which is too slow for a list of all topics. */
  maxBatchBytes(): number;
  readonly restore: TopicImage['restore'];
  readonly growths: TopicImage['growths'];
  readonly deletion: TopicImage['deletion'];
  readonly marks: TopicImage['marks'];
  /** By partition index. */
  readonly partitions: readonly PartitionView[];
  /**
   * Computed on demand: most responses do without it, and a topic may have thousands of partitions.
   */
  healthOf(partition: PartitionView): ReplicaStates & { readonly minInSync: number };
}

export interface TopicUseCases {
  /** Sorted by name. */
  listTopics(): TopicView[];
  /** All that takes space on brokers, so also the deleted topics. */
  listStoredTopics(): TopicView[];
  /**
   * The topics that have a partition whose replicas are being moved. Also deleted ones, as a drain
   * must wait for them.
   */
  listMovingTopics(): TopicView[];
  findTopic(name: string): TopicView | undefined;
  findTopicById(topicId: TopicId): TopicView | undefined;
  createTopics(topics: readonly NewTopic[], validateOnly: boolean): Promise<CreatedTopic[]>;
  /**
   * @param purge removes them for good; otherwise they can be undeleted for a while
   * @param force confirms the deletion of internal topics, and of records that are not kept. Kafka's
   *   tools give none, and are refused only the former
   */
  deleteTopics(
    choices: readonly TopicChoice[],
    purge?: boolean,
    force?: boolean,
  ): Promise<(DeletedTopic & { readonly warning?: string })[]>;
  createPartitions(
    topics: readonly NewPartitions[],
    validateOnly: boolean,
    confirmed?: Confirmed,
  ): Promise<ChangedTopic[]>;
}

export const topicUseCases: UseCaseTable<TopicUseCases> = {
  listTopics: {
    isSync: true,
    needs: () => [],
    shows: ({ name }) => onTopic('Describe', name),
    run: ({ replicas: { image }, topicDefaults }) =>
      topicsByName(image).map((topic) => viewOf(image, topic, topicDefaults)),
  },
  listStoredTopics: {
    isSync: true,
    needs: () => [],
    // Who drains a broker must see all that it holds.
    shows: ({ name, deletion }) => ({
      ...onTopic('Describe', deletion?.name ?? name),
      or: onCluster('Describe'),
    }),
    run: ({ replicas: { image }, topicDefaults }) =>
      [...image.topics.values()].map((topic) => viewOf(image, topic, topicDefaults)),
  },
  listMovingTopics: {
    isSync: true,
    needs: () => [onCluster('Describe')],
    run: ({ replicas: { image }, topicDefaults }) =>
      [...image.topics.values()]
        .filter(({ partitions }) => partitions.some(isMoving))
        .map((topic) => viewOf(image, topic, topicDefaults)),
  },
  findTopic: {
    isSync: true,
    needs: (name) => [onTopic('Describe', name)],
    run({ replicas: { image }, topicDefaults }, name) {
      const topic = topicByName(image, name);
      return topic && viewOf(image, topic, topicDefaults);
    },
  },
  findTopicById: {
    isSync: true,
    needs: (topicId) => [onTopicWithId('Describe', topicId)],
    run({ replicas: { image }, topicDefaults }, topicId) {
      const topic = liveTopic(image, topicId);
      return topic && viewOf(image, topic, topicDefaults);
    },
  },
  createTopics: {
    needs: EACH_ITEM,
    changes: (topics, validateOnly) =>
      validateOnly ? [] : topics.map(({ name }) => ({ topic: name })),
    run(context, topics, validateOnly) {
      const quota = mutationQuota(context, validateOnly);
      const created = allowedItems(
        topics,
        (topic) =>
          refusalOf(context, [toCreate(topic.name)]) ??
          checkNewTable(context.metadata.image, topic, validateOnly) ??
          quota.take(Math.max(topic.partitionCount, 1)),
        (error, { name, partitionCount, replicationFactor }): CreatedTopic => ({
          name,
          error,
          partitionCount,
          replicationFactor,
        }),
        (allowed) => context.controller.createTopics(allowed, validateOnly, context.caller),
      );
      return quota.settle(created, (results) =>
        sumOfDone(results, (at) => results[at]!.partitionCount),
      );
    },
  },
  deleteTopics: {
    rehearse: AT_CONTROLLER,
    needs: EACH_ITEM,
    changes: (choices, purge) =>
      choices.map((choice) => ({
        ...('name' in choice ? { topic: choice.name } : choice),
        ...(purge && { purge }),
      })),
    consequences: changedSnapshots,
    async run(context, choices, purge, force) {
      const { deletedRetentionMs: keptMs } = context.config;
      const isSurprise = keptMs === 0 && !purge && force === false;
      const unkept = isSurprise ? await withRecords(context, choices) : [];
      const deletedAtMs = Math.floor(
        await context.clusterTime.checkedLatestMs(context.caller.signal),
      );
      const kept =
        purge || keptMs === 0
          ? undefined
          : { deletedAtMs, purgeAtMs: deletedAtMs + keptMs, deletedBy: context.caller.principal };
      const quota = mutationQuota(context, false);
      const { image } = context.metadata;
      const withinRights = (choice: TopicChoice): TopicChoice => {
        const name = 'name' in choice ? choice.name : liveTopic(image, choice.topicId)?.name;
        return mayDeleteSnapshots(context, name ?? '')
          ? choice
          : { ...choice, withoutSnapshots: true };
      };
      const deleted = allowedItems(
        choices,
        (choice) => checkDeletion(context, choice, quota, force ?? false, unkept.includes(choice)),
        (error, choice): DeletedTopic => ({ name: '', ...choice, error }),
        (allowed) =>
          kept === undefined
            ? purgeInUse(context, allowed.map(withinRights))
            : context.controller.deleteTopics(allowed.map(withinRights), kept, context.caller),
      );
      const outcomes = await quota.settle(deleted, (results) =>
        sumOfDone(results, (at) => topicByName(image, results[at]!.name)?.partitions.length ?? 0),
      );
      const copies = new RemainingCopies(context);
      const deadLetterTopics = new Set(
        Array.from(image.queues.values(), (each) => each.deadLetters),
      );
      return outcomes.map((outcome) => {
        const topic = outcome.error ? undefined : image.topics.get(outcome.topicId!);
        if (topic === undefined || 'warning' in outcome) return outcome;
        const table = tableOfStore(context.metadata.image, topic);
        const ofCopies =
          outcome.purgeAtMs === undefined
            ? copies.ofPurge(topic, outcome.snapshots !== undefined)
            : table &&
              `the snapshots of ${topic.name} are not deleted; "varve topic delete ${table.name}" does that, or says why it cannot`;
        const ofQueue =
          deadLetterTopics.has(topic.name) &&
          `${topic.name} was the dead-letter topic of a queue, whose failed jobs now wait until the topic is undeleted or createQueue is called again`;
        const warning = [ofCopies, ofQueue].filter(Boolean).join('. ');
        return warning === '' ? outcome : { ...outcome, warning };
      });
    },
  },
  createPartitions: {
    needs: EACH_ITEM,
    changes: (topics, validateOnly) =>
      validateOnly
        ? []
        : topics.map(({ name, totalCount }) => ({ topic: name, partitions: totalCount })),
    run(context, topics, validateOnly, confirmed) {
      const quota = mutationQuota(context, validateOnly);
      const { image } = context.metadata;
      const added = ({ name, totalCount }: NewPartitions): number =>
        Math.max(totalCount - (topicByName(image, name)?.partitions.length ?? totalCount), 0);
      const changed = allowedItems(
        topics,
        (topic) => refusalOf(context, [onTopic('Alter', topic.name)]) ?? quota.take(added(topic)),
        (error, { name }): ChangedTopic => ({ name, error }),
        (allowed) => addPartitions(context, allowed, validateOnly, confirmed),
      );
      return quota.settle(changed, (results) => sumOfDone(results, (at) => added(topics[at]!)));
    },
  },
};

export const DELETION_DISABLED: Refusal = refuse(
  'TOPIC_DELETION_DISABLED',
  'delete.topic.enable is false on this broker',
);

/** Without that right only the store goes. So this is not a denial. */
export const mayDeleteSnapshots = ({ access, caller }: Context, store: string): boolean =>
  access.shows(caller, onTopic('Delete', snapshotTableOf(store)));

export function changedSnapshots(
  results: readonly { readonly name: string; readonly snapshots?: string | undefined }[],
): Change[] {
  return results.flatMap(({ name, snapshots }) =>
    snapshots ? { topic: snapshots, store: name } : [],
  );
}

const sumOfDone = (
  results: readonly ChangedTopic[],
  partitionsAt: (at: number) => number,
): number => results.reduce((sum, { error }, at) => sum + (error ? 0 : partitionsAt(at)), 0);

/** Those that the caller may delete, and that may have records. A protection refuses by itself. */
async function withRecords(
  context: Context,
  choices: readonly TopicChoice[],
): Promise<TopicChoice[]> {
  const { access, caller, metadata } = context;
  const found = await mapLimited(choices, TOPICS_AT_A_TIME, async (choice) => {
    const topic = 'name' in choice ? topicByName(metadata.image, choice.name) : undefined;
    if (topic === undefined || checkProtection(metadata.image, topic)) return [];
    if (!access.shows(caller, onTopic('Delete', topic.name))) return [];
    return (await hasRecords(context, topic.name)) === false ? [] : [choice];
  });
  return found.flat();
}

function checkDeletion(
  context: Context,
  choice: TopicChoice,
  quota: MutationQuota,
  force: boolean,
  losesRecords: boolean,
): Refusal | undefined {
  const {
    access,
    config,
    metadata: { image },
  } = context;
  const isByName = 'name' in choice;
  const topic = isByName ? topicByName(image, choice.name) : liveTopic(image, choice.topicId);
  const refusal = refusalOf(context, [
    isByName ? onTopic('Delete', choice.name) : onTopicWithId('Delete', choice.topicId),
  ]);
  if (refusal !== undefined) return refusal;
  if (!config.deleteTopicEnabled) return DELETION_DISABLED;
  // The controller may know the id, but without its name this broker cannot check the right.
  if (!isByName && topic === undefined && access.mode === 'enforce') {
    const table = rememberedTable(image, choice);
    if (table === undefined || !access.has(context.caller, onTopic('Delete', table.name)))
      return refuse('UNKNOWN_TOPIC_ID', `there is no topic of id ${choice.topicId}`);
  }
  const name = isByName ? choice.name : (topic?.name ?? '');
  const unkept = `nobody can undelete ${name}, as delete.topic.retention.ms is 0. This deletes its records for good`;
  const loss = lossOfInternalTopic(name) ?? (losesRecords ? unkept : undefined);
  if (loss !== undefined && !force && metadataLevel(image) >= KEPT_JOBS_LEVEL)
    return unconfirmed(loss);
  return quota.take(topic?.partitions.length ?? 0);
}

const viewOf = (image: MetadataImage, topic: TopicImage, defaults: TopicLogConfig): TopicView => ({
  name: topic.name,
  topicId: topic.topicId,
  // Tools hide internal topics, and applications such as Debezium use the prefix too.
  isInternal: COORDINATOR_TOPICS.has(topic.name) || queueOfRedriveTopic(topic.name) !== undefined,
  keyIndex: topic.configs.get('key.index'),
  ...(hasVersions(topic.configs) && {
    isProtected: topic.configs.get('deletion.protection') === 'true',
    movedTo: movedTo(image, topic),
    copyOf: sourceOf(image, topic)?.name,
  }),
  compressionType: activeCompression(topic.configs),
  maxBatchBytes() {
    const { maxMessageBytes, segmentBytes } = logConfigOf(image, topic.configs, defaults).config;
    return Math.min(maxMessageBytes, segmentBytes);
  },
  restore: topic.restore,
  growths: topic.growths,
  deletion: topic.deletion,
  marks: topic.marks,
  partitions: topic.partitions,
  healthOf: (partition) => ({
    ...replicaStates(image, partition),
    minInSync: minInSyncOf(image, topic, partition),
  }),
});
