import { mapLimited } from '../../../base/env/concurrency.ts';
import { ANONYMOUS } from '../../../base/model/caller.ts';
import { alsoLosing } from '../../../base/model/confirmation.ts';
import { ApiError, Errors } from '../../../base/model/errors.ts';
import { errorOf, type Refusal } from '../../../base/model/refusal.ts';
import { accessSettings, modeOf } from '../../access/access-config.ts';
import { ChangePlan } from '../../controller/change-plan.ts';
import { alterBrokerConfigs } from '../../controller/settings/alter-broker-configs.ts';
import type { ConfigChanges, ConfigText } from '../../controller/settings/config-changes.ts';
import { shareSetting, shareSettings } from '../../controller/settings/share-settings.ts';
import { alterTopicConfigs, type ChangedTopic } from '../../controller/topics/change-topics.ts';
import { TopicConfigRules } from '../../controller/topics/topic-configs.ts';
import { topicLogSettings } from '../../log/topic-config.ts';
import { type MetadataImage, topicByName } from '../../metadata/image.ts';
import { deadLettersOf } from '../../metadata/queues.ts';
import type { Change } from '../access/changes.ts';
import type { Context } from '../broker-services.ts';
import { describeBrokerConfigs } from '../configs/broker-configs.ts';
import type { ConfigEntry } from '../configs/config-entry.ts';
import { describeConfigs, withEffectiveMinimum } from '../configs/topic-configs.ts';
import { describeGroupConfigs, type GroupConfigSource } from '../groups/describe-group-configs.ts';
import { checkKeptRecords, isConfirmed, TOPICS_AT_A_TIME } from './kept-records.ts';
import { awaitedLosses, settingsGiveUp } from './only-copies.ts';
import {
  type Need,
  type Needs,
  onCluster,
  onDeadLetters,
  onGroup,
  onTopic,
  onTopicsOfQueue,
} from './rights.ts';
import { checkChangedTable } from './table-retention.ts';
import { allowedItems, demand, EACH_ITEM, refusalOf, type UseCaseTable } from './use-case.ts';

/** @param force confirms that fewer records are kept, that no witness is awaited, or that ACLs are no longer enforced */
type AlterConfigs = (
  changes: readonly ConfigChanges[],
  validateOnly: boolean,
  force?: boolean,
) => Promise<ChangedTopic[]>;

export interface ConfigUseCases {
  /** Undefined if there is no such topic. For `minimum`, see `withEffectiveMinimum`. */
  describeTopicConfigs(
    topic: string,
    minimum?: 'effective',
    keys?: readonly string[],
  ): ConfigEntry[] | undefined;
  describeBrokerConfigs(): ConfigEntry<string | null>[];
  describeGroupConfigs(groupId: string): ConfigEntry<string | null, GroupConfigSource>[];
  /** The groups that have settings of their own. */
  listConfiguredGroups(): string[];
  readonly alterTopicConfigs: AlterConfigs;
  readonly alterBrokerConfigs: AlterConfigs;
  alterGroupConfigs(
    changes: readonly ConfigChanges[],
    validateOnly: boolean,
  ): Promise<ChangedTopic[]>;
}

/** A change that names a topic for dead letters needs what `createQueue` needs. */
function toAlterGroup(change: ConfigChanges): Needs {
  const { name } = change;
  const text = textsOf(change).find(({ key }) => key === shareSettings.deadLetters.key);
  const toName = (image: MetadataImage): Need[] => {
    const now = image.queues.get(name)?.deadLetters ?? shareSetting(image, name, 'deadLetters');
    // A replacement that leaves the setting out sets it back.
    const isReset = 'replacement' in change && now !== '' && now !== deadLettersOf(name);
    if (text === undefined && !isReset) return [];
    return [...onDeadLetters(text?.value || deadLettersOf(name)), ...onTopicsOfQueue(name)(image)];
  };
  return [onGroup('AlterConfigs', name), toName];
}

/** The operator of a standby needs these when nodes are down, replicas move, or disks run short. */
const REPLICA_SETTINGS = /^(min\.insync|unclean\.leader|local\.retention|\w+\.replication)\./;

/** A promotion validates its `--config`. It sets that through `changeStandby`. */
function toAlterTopic(image: MetadataImage, change: ConfigChanges, validateOnly: boolean): Need {
  const need = onTopic('AlterConfigs', change.name);
  if (image.standby === undefined) return need;
  const isOfReplicas =
    !('replacement' in change) && textsOf(change).every(({ key }) => REPLICA_SETTINGS.test(key));
  return { ...need, isAllowedOnStandby: validateOnly || isOfReplicas };
}

/** Whoever sets the mode decides about all rights, and must be able to set it back. */
function checkModeChange(
  context: Context,
  changes: readonly ConfigChanges[],
  after: MetadataImage,
): void {
  const { access, caller, whyNotEnforce } = context;
  const { key } = accessSettings.mode;
  // The controller may know a mode that this broker has not heard of yet.
  const isNamed = changes.some(
    (change) => 'replacement' in change || textsOf(change).some((text) => text.key === key),
  );
  if (isNamed) demand(context, [onCluster('Alter')]);
  if (access.mode === 'enforce' || modeOf(after, access.ownMode) !== 'enforce') return;
  const needed = [onCluster('Alter'), onCluster('AlterConfigs')];
  const lockOut = `${caller.principal} would be locked out: log in as a user with Alter and AlterConfigs on the cluster, which "varve acl grant NAME --admin" gives`;
  const isLockedOut =
    caller.principal === ANONYMOUS || !needed.every((right) => access.hasIfEnforced(caller, right));
  const problem = isLockedOut ? lockOut : whyNotEnforce?.();
  if (problem !== undefined)
    throw new ApiError(Errors.POLICY_VIOLATION, `${key} stays ${access.mode}, as ${problem}`);
}

/** The metadata as this broker knows them, and as they would be after a change. */
function tried({ metadata: { image } }: Context, change: (plan: ChangePlan) => unknown) {
  const plan = new ChangePlan(image, image.position);
  change(plan);
  return { before: image, after: plan.image };
}

/** @param name of the one topic to judge */
async function endedWaits(
  context: Context,
  images: ReturnType<typeof tried>,
  force: boolean | undefined,
  name?: string,
): Promise<string[]> {
  if (isConfirmed(context, force)) return [];
  const { topics } = images.before;
  const judged = name === undefined ? topics.values() : [topicByName(images.before, name) ?? []];
  return await awaitedLosses(context, settingsGiveUp(images), [...judged].flat());
}

const topicRules = new TopicConfigRules(topicLogSettings);

async function alterTopics(
  context: Context,
  changes: readonly ConfigChanges[],
  validateOnly: boolean,
  force: boolean | undefined,
): Promise<ChangedTopic[]> {
  const images = tried(context, (plan) => alterTopicConfigs(plan, changes, topicRules));
  const refusals = new Map(
    await mapLimited(changes, TOPICS_AT_A_TIME, async (change) => {
      const topic = topicByName(images.before, change.name);
      const refusal =
        (validateOnly && force ? undefined : checkChangedTable(images, change)) ??
        (await checkKeptRecords(context, images, topic ? [topic] : [], force));
      const losses = await endedWaits(context, images, force, change.name);
      return [change, losses.reduce((all, loss) => alsoLosing(loss, all), refusal)] as const;
    }),
  );
  return await allowedItems(
    changes,
    (change) => refusals.get(change),
    unchanged,
    (allowed) => context.controller.alterTopicConfigs(allowed, validateOnly, context.caller),
  );
}

const END_OF_ENFORCE =
  'rights will no longer be enforced. Every client can then read, change and delete everything';

async function checkBrokerChanges(
  context: Context,
  changes: readonly ConfigChanges[],
  force: boolean | undefined,
): Promise<void> {
  const images = tried(context, (plan) => alterBrokerConfigs(plan, changes));
  const { before, after } = images;
  checkModeChange(context, changes, after);
  const hasNewDefaults = before.brokerConfigs.get(null) !== after.brokerConfigs.get(null);
  const topics = hasNewDefaults ? [...before.topics.values()] : [];
  const refusal = await checkKeptRecords(context, images, topics, force);
  const enforces = (image: MetadataImage) => modeOf(image, context.access.ownMode) === 'enforce';
  const losses = await endedWaits(context, images, force);
  if (enforces(before) && !enforces(after) && !isConfirmed(context, force))
    losses.push(END_OF_ENFORCE);
  const all = losses.reduce((other, loss) => alsoLosing(loss, other), refusal);
  if (all !== undefined) throw errorOf(all);
}

const changesOf =
  (kind: string) =>
  (changes: readonly ConfigChanges[], validateOnly: boolean): Change[] =>
    (validateOnly ? [] : changes).map((change) => ({
      [kind]: change.name,
      settings: Object.fromEntries(textsOf(change).map(({ key, value }) => [key, value])),
    }));

const unchanged = (error: Refusal, { name }: ConfigChanges): ChangedTopic => ({ name, error });

/** A setting that goes back to its default has no value. */
function textsOf(change: ConfigChanges): readonly ConfigText[] {
  if ('replacement' in change) return change.replacement;
  if ('operations' in change)
    return change.operations.map((each) =>
      each.operation === 'delete' ? { ...each, value: null } : each,
    );
  return [
    ...Object.entries(change.set).map(([key, value]) => ({ key, value })),
    ...change.unset.map((key) => ({ key, value: null })),
  ];
}

export const configUseCases: UseCaseTable<ConfigUseCases> = {
  describeTopicConfigs: {
    isSync: true,
    needs: (topic) => [onTopic('DescribeConfigs', topic)],
    run({ replicas: { image }, topicDefaults }, name, minimum, keys) {
      const topic = topicByName(image, name);
      if (topic === undefined) return undefined;
      const entries = describeConfigs(image, topic, topicDefaults, keys);
      return minimum ? entries.map((entry) => withEffectiveMinimum(image, topic, entry)) : entries;
    },
  },
  describeBrokerConfigs: {
    isSync: true,
    needs: () => [onCluster('DescribeConfigs')],
    run: ({ settings, replicas, nodeId }) =>
      describeBrokerConfigs(settings(), replicas.image, nodeId),
  },
  describeGroupConfigs: {
    isSync: true,
    needs: (groupId) => [onGroup('DescribeConfigs', groupId)],
    run: ({ settings, replicas: { image }, nodeId }, groupId) =>
      describeGroupConfigs(image, groupId, describeBrokerConfigs(settings(), image, nodeId)),
  },
  listConfiguredGroups: {
    isSync: true,
    needs: () => [onCluster('DescribeConfigs')],
    run: ({ replicas }) => [...replicas.image.groupConfigs.keys()],
  },
  alterTopicConfigs: {
    judgedBy: 'settings',
    needs: EACH_ITEM,
    changes: changesOf('topic'),
    run: (context, changes, validateOnly, force) =>
      allowedItems(
        changes,
        (change) =>
          refusalOf(context, [toAlterTopic(context.metadata.image, change, validateOnly)]),
        unchanged,
        (allowed) => alterTopics(context, allowed, validateOnly, force),
      ),
  },
  alterBrokerConfigs: {
    judgedBy: 'settings',
    needs: () => [onCluster('AlterConfigs')],
    changes: changesOf('broker'),
    async run(context, changes, validateOnly, force) {
      const { controller, caller } = context;
      await checkBrokerChanges(context, changes, force);
      return await controller.alterBrokerConfigs(changes, validateOnly, caller);
    },
  },
  alterGroupConfigs: {
    needs: EACH_ITEM,
    changes: changesOf('group'),
    run(context, changes, validateOnly) {
      const { controller, caller } = context;
      return allowedItems(
        changes,
        (change) => refusalOf(context, toAlterGroup(change)),
        unchanged,
        (allowed) => controller.alterGroupConfigs(allowed, validateOnly, caller),
      );
    },
  },
};
