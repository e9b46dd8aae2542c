import { alsoLosing } from '../../../base/model/confirmation.ts';
import type { TopicId } from '../../../base/model/ids.ts';
import { errorOf, type Refusal, refuse } from '../../../base/model/refusal.ts';
import { snapshotTableOf } from '../../../base/model/snapshot-table.ts';
import { toErrorMessage } from '../../../base/rpc/error-message.ts';
import type {
  DeletedTopicListing,
  PurgedTopic,
  TopicToPurge,
  UndeleteTopicRequest,
  UndeleteTopicResponse,
} from '../../../base/rpc/generated/varve/v1/admin.ts';
import { lossOfProtection, newReaders } from '../../access/new-readers.ts';
import { isChosen, topicToUndelete } from '../../controller/topics/deleted-topics.ts';
import {
  type DeletedTopicImage,
  deletedTopics,
  isEventStore,
  type MetadataImage,
  type TopicImage,
  topicByName,
} from '../../metadata/image.ts';
import { logConfigOf } from '../../replication/dynamic-settings.ts';
import type { Context } from '../broker-services.ts';
import { checkUndeletedRecords, isConfirmed } from './kept-records.ts';
import { RemainingCopies } from './remaining-copies.ts';
import { type Need, onCluster, onTopic, toCreate } from './rights.ts';
import { changedSnapshots, DELETION_DISABLED, mayDeleteSnapshots } from './topics.ts';
import {
  AT_CONTROLLER,
  allowedItems,
  EACH_ITEM,
  refusalOf,
  type UseCaseTable,
} from './use-case.ts';

/** The rights on a deleted topic are those on the name under which it was deleted. */
export interface DeletedTopicUseCases {
  /** In the order of their deletion. */
  findDeletedTopics(): DeletedTopicListing[];
  undeleteTopic(request: UndeleteTopicRequest): Promise<UndeleteTopicResponse>;
  purgeDeletedTopics(topics: readonly TopicToPurge[]): Promise<PurgedTopic[]>;
}

export const deletedTopicUseCases: UseCaseTable<DeletedTopicUseCases> = {
  findDeletedTopics: {
    isSync: true,
    needs: () => [],
    shows: ({ name }) => onTopic('Describe', name),
    run(context) {
      const { image } = context.replicas;
      const copies = new RemainingCopies(context);
      return deletedTopics(image).map((topic) => {
        const { topicId, partitions, configs } = topic;
        const { name, deletedAtMs, purgeAtMs } = topic.deletion;
        const { cleanupPolicy, retentionMs } = logConfigOf(
          image,
          configs,
          context.topicDefaults,
        ).config;
        const table = copies.tableDeletedWith(topic);
        const withSnapshots = table !== undefined && mayDeleteSnapshots(context, name);
        const inUse = topicByName(image, name);
        return {
          name,
          topicId,
          deletedAtMs,
          purgeAtMs,
          partitionCount: partitions.length,
          retentionMs: cleanupPolicy.includes('delete') ? retentionMs : -1,
          keyIndex: configs.get('key.index') ?? 'none',
          isNameTaken: inUse !== undefined,
          isRestored: inUse?.restore?.origins.some((origin) => origin.topicId === topicId),
          snapshots: withSnapshots ? table.deletion.name : undefined,
          purgeWarning: copies.ofPurge(topic, withSnapshots),
        };
      });
    },
  },
  undeleteTopic: {
    rehearse: AT_CONTROLLER,
    needs(request) {
      const newName = request.newName || request.name;
      return [
        ...toUndelete(request.name, newName),
        ...(Object.keys(request.configs).length === 0 ? [] : [onTopic('AlterConfigs', newName)]),
        (image) => {
          // A table that has come back with its store has the rights of its present name.
          const topic = topicToUndelete(image, request);
          return !topic || topic.deletion || topic.name === newName
            ? []
            : toUndelete(topic.name, newName);
        },
      ];
    },
    changes: ({ name, configs: settings, force: _, ...choice }) => [
      { topic: name, ...choice, settings },
    ],
    consequences: (result) => changedSnapshots([result]),
    async run(context, request) {
      const { controller, access, caller, metadata } = context;
      const { name, newName, configs, force } = request;
      const topic = topicToUndelete(metadata.image, request);
      const ofRecords = topic && checkUndeletedRecords(context, topic, configs, force);
      const loss = topic && !isConfirmed(context, force) && exposureOf(context, topic, newName);
      const refusal = loss ? alsoLosing(loss, ofRecords) : ofRecords;
      if (refusal !== undefined) throw errorOf(refusal);
      const needs = toUndelete(snapshotTableOf(name), snapshotTableOf(newName || name));
      const isAllowed = needs.every((need) => access.shows(caller, need));
      return await controller.undeleteTopic(
        isAllowed ? request : { ...request, withoutSnapshots: true },
        caller,
      );
    },
  },
  purgeDeletedTopics: {
    rehearse: AT_CONTROLLER,
    needs: EACH_ITEM,
    changes: (topics) => topics.map(({ name, topicId }) => ({ topic: name, topicId })),
    consequences: changedSnapshots,
    run: (context, topics) =>
      allowedItems(
        topics,
        ({ name }) =>
          refusalOf(context, [onTopic('Delete', name)]) ??
          (context.config.deleteTopicEnabled ? undefined : DELETION_DISABLED),
        refusedPurge,
        (allowed) => purge(context, allowed),
      ),
  },
};

/** ACLs refer to names, so they do not follow a topic, or its snapshots, to a new one. */
function exposureOf(context: Context, topic: TopicImage, newName: string): string | undefined {
  const { access: control, caller, metadata } = context;
  const { access } = metadata.image;
  const name = topic.deletion?.name ?? topic.name;
  if (control.mode !== 'enforce' || newName === '' || newName === name) return undefined;
  const pairs = [[name, newName] as const];
  if (isEventStore(topic)) pairs.push([snapshotTableOf(name), snapshotTableOf(newName)]);
  for (const [from, to] of pairs) {
    const readers = newReaders({ access, name: from }, { access, name: to });
    const mayName = control.shows(caller, onCluster('Describe'));
    if (readers.length > 0) return lossOfProtection(mayName ? readers : ['other users'], from, to);
  }
  return undefined;
}

const toUndelete = (name: string, newName: string): Need[] => [
  onTopic('Delete', name),
  toCreate(newName),
  // Other rights apply under another name, so this is as good as copying the records.
  ...(newName === name ? [] : [onTopic('Read', name), onTopic('Write', newName)]),
];

const refusedPurge = ({ error, detail }: Refusal, { name }: TopicToPurge): PurgedTopic => ({
  name,
  topicIds: [],
  error: toErrorMessage(error, detail),
});

async function purge(context: Context, choices: readonly TopicToPurge[]): Promise<PurgedTopic[]> {
  const { metadata, topicListeners, controller, clock, caller } = context;
  const before = metadata.image;
  const earlier = chooserIn(before);
  const needed = await topicListeners.stillNeededAfterWait([...new Set(choices.flatMap(earlier))]);
  const later = chooserIn(metadata.image);
  const outcomes = await allowedItems(
    choices.map((choice) =>
      mayDeleteSnapshots(context, choice.name) ? choice : { ...choice, withoutSnapshots: true },
    ),
    (choice) => {
      const [reason] = later(choice).flatMap(({ topicId, deletion }) => {
        if (before.topics.get(topicId)?.deletion?.deletedAtMs !== deletion.deletedAtMs)
          return 'another topic of that name was deleted meanwhile';
        // A partition may be lost for good, so an overdue topic goes on request.
        return deletion.purgeAtMs > clock.wallMs() ? (needed.get(topicId) ?? []) : [];
      });
      return reason === undefined
        ? undefined
        : refuse('REQUEST_TIMED_OUT', `${choice.name} is not purged: ${reason}; try again`);
    },
    refusedPurge,
    async (topics) => (await controller.purgeTopics({ topics }, caller)).topics,
  );
  const copies = new RemainingCopies(context);
  return outcomes.map((outcome) => {
    const warnings = outcome.topicIds
      .flatMap((id) => before.topics.get(id as TopicId) ?? [])
      .flatMap((topic) => [
        copies.ofPurge(topic, outcome.snapshots !== undefined),
        needed.has(topic.topicId) && 'dead letters may keep its erased events',
      ]);
    return { ...outcome, warning: [...new Set(warnings)].filter(Boolean).join('; ') || undefined };
  });
}

function chooserIn(image: MetadataImage): (choice: TopicToPurge) => DeletedTopicImage[] {
  const byName = Map.groupBy(deletedTopics(image), ({ deletion }) => deletion.name);
  return (choice) => (byName.get(choice.name) ?? []).filter((topic) => isChosen(topic, choice));
}
