import { DEDUPLICATION_WINDOW, deduplicationWindowOf } from '../../../base/model/deduplication.ts';
import type { NodeId, TopicId } from '../../../base/model/ids.ts';
import {
  type Refusal,
  refuse,
  repeatedNames,
  unknownTopic,
  withFacts,
} from '../../../base/model/refusal.ts';
import { kindDefaults } from '../../../base/model/topic-kinds.ts';
import {
  COORDINATOR_TOPICS,
  liveTopic,
  type MetadataImage,
  ownConfigsOf,
  type TopicImage,
  topicByName,
} from '../../metadata/image.ts';
import type { MetadataRecord } from '../../metadata/metadata-records.ts';
import { targetOf } from '../../metadata/partition-health.ts';
import { type ChangePlan, type DecisionContext, newPartitions, pinNew } from '../change-plan.ts';
import { type ConfigChanges, wantedConfigs } from '../settings/config-changes.ts';
import { keepingTopicRetention } from '../settings/omitted-retention.ts';
import { withCompressionMark } from './compressed-topics.ts';
import { checkPartitionCount } from './create-topics.ts';
import { checkDeduplication } from './deduplicated-topics.ts';
import { checkProtection } from './deletion-protection.ts';
import { growthOf } from './growths.ts';
import { canBeKept, hideTopic, type KeptPeriod } from './hide-topic.ts';
import { checkKeyedConfigs, checkPrincipalLevel, hasVersions } from './keyed-topics.ts';
import { checkReplicas } from './manual-assignment.ts';
import { checkPlaces, placePartitions } from './replication-factor.ts';
import { remember, rememberedTable, tableOfStore } from './snapshot-tables.ts';
import { checkTieredConfigs } from './tiered-topics.ts';
import type { TopicConfigRules } from './topic-configs.ts';
import { followMinimum } from './topic-defaults.ts';

export interface ChangedTopic {
  readonly name: string;
  readonly error?: Refusal;
}

/** A topic by name or by id. An id never means a newer topic of the same name. */
export type TopicChoice = ({ readonly name: string } | { readonly topicId: TopicId }) & {
  /** Leaves the table of snapshots of a store as it is. */
  readonly withoutSnapshots?: boolean;
};

export interface DeletedTopic extends ChangedTopic {
  /** Empty if the request gave an unknown id. */
  readonly name: string;
  /** Missing if the request failed and did not give the id. */
  readonly topicId?: TopicId;
  /** Until when it can be undeleted; missing if it is gone for good. */
  readonly purgeAtMs?: number;
  /** The table of snapshots that was deleted with it. */
  readonly snapshots?: string;
}

export interface NewPartitions {
  readonly name: string;
  /** The new number of partitions, including the existing ones. */
  readonly totalCount: number;
  /** The replicas of each new partition. Without it the controller chooses them. */
  readonly replicaAssignments?: readonly (readonly number[])[];
}

/**
 * Deletes topics, and each store's table of snapshots. Their ids stay in the metadata, so that
 * brokers can delete the folders.
 *
 * @param kept missing if they are to be purged at once
 */
export function deleteTopics(
  plan: ChangePlan,
  choices: readonly TopicChoice[],
  kept?: KeptPeriod,
): DeletedTopic[] {
  const before = plan.image;
  // A name and an id of the same topic count as a repetition.
  const items = choices.map((choice) => ({ choice, name: chosenKey(before, choice) }));
  const repeated = repeatedNames(items);
  return items.map(({ choice: { withoutSnapshots, ...choice }, name: key }) => {
    const { image } = plan;
    const topic = chooseTopic(image, choice, repeated.has(key));
    if ('error' in topic) {
      const isUnknown = topic.error.name !== 'INVALID_REQUEST';
      return (
        (isUnknown && deleteAgain(plan, choice, kept)) || { name: '', ...choice, error: topic }
      );
    }
    const { topicId, name } = topic;
    const table = withoutSnapshots ? undefined : tableOfStore(image, topic);
    const isTaken = table !== undefined && checkProtection(image, table) === null;
    const deletionOf = (each: TopicImage): MetadataRecord =>
      kept !== undefined && canBeKept(each)
        ? hideTopic(each, kept)
        : { type: 'remove-topic', topicId: each.topicId };
    const error =
      checkProtection(image, topic) ??
      plan.add([deletionOf(topic), ...(isTaken ? [deletionOf(table), remember(table, true)] : [])]);
    if (error !== null) return { name, ...choice, error };
    return { ...outcomeOf(plan.image, name, topicId), ...(isTaken && { snapshots: table.name }) };
  });
}

/** Answers a request for a table that was deleted with its store. Undefined for any other. */
function deleteAgain(
  plan: ChangePlan,
  choice: TopicChoice,
  kept: KeptPeriod | undefined,
): DeletedTopic | undefined {
  const known = rememberedTable(plan.image, choice);
  if (known === undefined) return undefined;
  const { name, topicId } = known;
  const table = plan.image.topics.get(topicId);
  if (table !== undefined && table.deletion?.name !== name) return undefined;
  const records: MetadataRecord[] = known.isExpected ? [{ ...known, isExpected: false }] : [];
  if (table !== undefined && kept === undefined) records.push({ type: 'remove-topic', topicId });
  const error = plan.add(records);
  return error === null ? outcomeOf(plan.image, name, topicId) : { name, error };
}

function outcomeOf({ topics }: MetadataImage, name: string, topicId: TopicId): DeletedTopic {
  const deletion = topics.get(topicId)?.deletion;
  return { name, topicId, ...(deletion && { purgeAtMs: deletion.purgeAtMs }) };
}

/** Adds partitions to topics. Their replicas continue the order of the existing partitions. */
export function createPartitions(
  plan: ChangePlan,
  topics: readonly NewPartitions[],
  { config, voters }: Pick<DecisionContext, 'config' | 'voters'>,
): ChangedTopic[] {
  return changeEach(plan, topics, (topic, { name, totalCount, replicaAssignments }) => {
    const kept = COORDINATOR_TOPICS.get(name);
    if (kept !== undefined) {
      const detail = `the partitions of ${name} cannot change: ${kept} are found by their number`;
      return refuse('INVALID_PARTITIONS', detail);
    }
    if (hasVersions(topic.configs)) {
      const detail = `topic "${name}" cannot get more partitions: it has key.index, and its keys would move away from their records`;
      return refuse('INVALID_PARTITIONS', detail);
    }
    if (deduplicationWindowOf(topic.configs) > 0) {
      const detail = `topic "${name}" cannot get more partitions while it has ${DEDUPLICATION_WINDOW}: its keys would move away from their ids`;
      return refuse('INVALID_PARTITIONS', detail);
    }
    const count = topic.partitions.length;
    const refusal = checkPartitionCount(name, totalCount, config);
    if (refusal !== null) return refusal;
    if (totalCount <= count) {
      const detail = `topic "${name}" has ${count} partitions, give more than that (${totalCount} were asked for)`;
      const tooFew = refuse('INVALID_PARTITIONS', detail);
      return withFacts(tooFew, 'no-more-partitions', name, `${count}`, `${totalCount}`);
    }
    const full = plan.checkCapacity(totalCount - count);
    if (full !== null) return full;
    const replicas = targetOf(topic.partitions[0]!);
    const grown = (placed: readonly (readonly NodeId[])[]): MetadataRecord[] => [
      ...growthOf(plan.image, topic),
      ...newPartitions(plan, topic.topicId, count, placed),
    ];
    if (replicaAssignments !== undefined) {
      const placed = checkAssignments(plan.image, replicaAssignments, {
        count: totalCount - count,
        replicationFactor: replicas.length,
      });
      if ('error' in placed) return placed;
      const refused = plan.add(grown(placed));
      if (refused === null) pinNew(plan, topic.topicId, count);
      return refused ?? [];
    }
    const nowhere = checkPlaces(name, replicas.length, plan.image, voters);
    if (nowhere !== null) return nowhere;
    const counts = { count: totalCount - count, factor: replicas.length };
    return grown(placePartitions(plan, voters, topic, counts));
  });
}

/**
 * Changes settings of topics. A setting that would not change makes no record.
 *
 * @param options `isRestored`: the settings come from a backup, and activate nothing
 */
export function alterTopicConfigs(
  plan: ChangePlan,
  changes: readonly ConfigChanges[],
  rules: TopicConfigRules,
  options: { readonly isRestored?: boolean } = {},
): ChangedTopic[] {
  const results = changeEach(plan, changes, (topic, change) => {
    const { name, topicId, configs } = topic;
    const given = wantedConfigs(keepingTopicRetention(plan.image, topic, change), configs, rules);
    const wanted =
      'error' in given || options.isRestored
        ? given
        : withCompressionMark(configs, given, 'replacement' in change);
    if ('error' in wanted) return wanted;
    const kept = COORDINATOR_TOPICS.get(name);
    const policy = wanted.get('cleanup.policy');
    if (kept !== undefined && policy !== undefined && policy !== 'compact') {
      const detail = `${name} needs cleanup.policy=compact: any other would delete ${kept}`;
      return refuse('INVALID_CONFIG', detail);
    }
    const durability = wanted.get('durability');
    if (kept !== undefined && durability !== undefined && durability !== 'durable') {
      const detail = `${name} needs durability=durable: otherwise a power cut would lose what ${kept} have committed`;
      return refuse('INVALID_CONFIG', detail);
    }
    // A setting that is reset returns to the default of the topic's kind, not that of the cluster.
    const defaults = kindDefaults(topic.kind);
    const inForce = new Map(
      [...wanted].map(([key, value]) => [key, value ?? defaults.get(key) ?? null]),
    );
    const refusal =
      checkKeyedConfigs(configs, inForce) ??
      checkPrincipalLevel(plan.image, wanted) ??
      checkDeduplication(name, ownConfigsOf(topic), wanted) ??
      checkTieredConfigs(plan.image, topic, inForce);
    if (refusal !== null) return refusal;
    return [...wanted]
      .filter(([key, value]) => (ownConfigsOf(topic).get(key) ?? null) !== value)
      .map(([key, value]) => ({ type: 'topic-config', topicId, key, value }));
  });
  const changed = results.filter(({ error }) => error === undefined);
  followMinimum(plan, { topics: changed.map(({ name }) => topicByName(plan.image, name)!) });
  return results;
}

/** Applies `change` to every item whose topic exists and is named only once in the request. */
function changeEach<Item extends { readonly name: string }>(
  plan: ChangePlan,
  items: readonly Item[],
  change: (topic: TopicImage, item: Item) => MetadataRecord[] | Refusal,
): ChangedTopic[] {
  const repeated = repeatedNames(items);
  return items.map((item) => {
    const { name } = item;
    const topic = chooseTopic(plan.image, { name }, repeated.has(name));
    if ('error' in topic) return { name, error: topic };
    const records = change(topic, item);
    const error = 'error' in records ? records : plan.add(records);
    return error === null ? { name } : { name, error };
  });
}

function chooseTopic(
  image: MetadataImage,
  choice: TopicChoice,
  isRepeated: boolean,
): TopicImage | Refusal {
  if ('name' in choice && 'topicId' in choice) {
    return refuse('INVALID_REQUEST', 'a topic is chosen by its name or by its id, not by both');
  }
  const isNamed = 'name' in choice;
  const text = isNamed ? choice.name : choice.topicId;
  const shown = JSON.stringify(text.length > 249 ? `${text.slice(0, 249)}…` : text);
  if (isRepeated) {
    const detail = `topic ${shown} stands twice in the request`;
    return refuse('INVALID_REQUEST', detail);
  }
  const topic = isNamed ? topicByName(image, choice.name) : liveTopic(image, choice.topicId);
  if (topic !== undefined) return topic;
  return isNamed
    ? unknownTopic(choice.name)
    : refuse('UNKNOWN_TOPIC_ID', `there is no topic of id ${shown}`);
}

/** Returns the same text for all choices of one topic, and a different one for any other topic. */
function chosenKey(image: MetadataImage, choice: TopicChoice): string {
  if ('topicId' in choice) return `id ${choice.topicId}`;
  const topic = topicByName(image, choice.name);
  return topic === undefined ? `name ${choice.name}` : `id ${topic.topicId}`;
}

function checkAssignments(
  image: MetadataImage,
  assignments: readonly (readonly number[])[],
  wanted: { readonly count: number; readonly replicationFactor: number },
): readonly (readonly NodeId[])[] | Refusal {
  if (assignments.length === wanted.count) {
    return checkReplicas(image, assignments, wanted.replicationFactor);
  }
  const detail = `${assignments.length} partitions have their replicas assigned, ${wanted.count} are to be added`;
  return refuse('INVALID_REPLICA_ASSIGNMENT', detail);
}
