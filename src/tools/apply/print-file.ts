import { isDeepStrictEqual } from 'node:util';
import { formatYaml } from '../../base/config/yaml-value.ts';
import { type Acl, aclText } from '../../base/model/acl.ts';
import { grantOf } from '../../base/model/grants.ts';
import { snapshotTableOf } from '../../base/model/snapshot-table.ts';
import type { QueueSettings } from '../../client/api/admin-queues.ts';
import { withinTopics } from './plan-queues.ts';
import {
  aclKey,
  type ClusterState,
  type ExistingTopic,
  inheritedFrom,
  resolveQueue,
  scopeOf,
  type TopicType,
} from './resources.ts';
import { differences } from './steps.ts';

export interface PrintedFile {
  readonly json: object;
  readonly text: string;
  /** What a file cannot declare. */
  readonly omitted: readonly string[];
}

/**
 * A file that the cluster matches. Pure.
 *
 * @param prefixes none for the whole cluster
 */
export function printFile(state: ClusterState, prefixes: readonly string[]): PrintedFile {
  const scope = scopeOf(prefixes.length > 0 ? prefixes : ['']);
  const topics = [...state.topics.values()].filter(({ name }) => scope.name(name));
  const queues = [...state.queues.values()]
    .filter(({ name }) => scope.name(name))
    .map((queue) => withinTopics(queue, (topic) => state.topics.has(topic)));
  const acls = state.acls.filter((acl) => prefixes.length === 0 || scope.acl(acl));
  const withTopics = queues.filter((queue) => queue.topics.length > 0);
  const deadLetters = new Set(withTopics.map((queue) => queue.deadLetters));
  const snapshots = new Set(
    topics
      .filter((store) => hasPlainSnapshots(store, state))
      .map(({ name }) => snapshotTableOf(name)),
  );
  const isImplied = ({ name, configs, partitionCount }: ExistingTopic): boolean =>
    snapshots.has(name) || (deadLetters.has(name) && configs?.size === 0 && partitionCount === 1);
  const section = (type: TopicType) =>
    Object.fromEntries(
      topics
        .filter((topic) => topic.type === type && topic.configs !== undefined && !isImplied(topic))
        .map((topic) => [topic.name, topicEntry(topic, snapshots, deadLetters)]),
    );
  const sections = {
    prefixes,
    topics: section('topic'),
    stores: section('store'),
    tables: section('table'),
    queues: Object.fromEntries(withTopics.map((queue) => [queue.name, queueEntry(queue)])),
    acls: grantsOf(acls),
    quotas: state.quotas.filter(scope.quota),
  };
  const json = Object.fromEntries(
    Object.entries(sections).filter(([, each]) => Object.keys(each).length > 0),
  );
  const omitted = [
    ...topics.flatMap(({ name, configs }) =>
      configs ? [] : `${name}, whose settings you may not read`,
    ),
    ...queues.flatMap(({ name, topics }) =>
      topics.length > 0 ? [] : `queue ${name}, which has no topic`,
    ),
    ...acls.flatMap((acl) =>
      grantOf(acl) ? [] : `an ACL whose literal name ends with *: ${aclText(acl)}`,
    ),
  ];
  return { json, text: formatYaml(json), omitted };
}

/** Whether `snapshots: true` says all about the snapshot table of a store. */
function hasPlainSnapshots(store: ExistingTopic, { topics }: ClusterState): boolean {
  const table = topics.get(snapshotTableOf(store.name));
  if (store.type !== 'store' || store.configs === undefined || table?.type !== 'table')
    return false;
  return isDeepStrictEqual(
    [table.partitionCount, table.replicationFactors, table.configs],
    [store.partitionCount, store.replicationFactors, inheritedFrom(store.configs)],
  );
}

function topicEntry(
  topic: ExistingTopic,
  snapshots: ReadonlySet<string>,
  deadLetters: ReadonlySet<string>,
): object {
  const { name, partitionCount, replicationFactors } = topic;
  // Without its queue, the topic would not get these defaults in another cluster.
  const isOrphan = topic.hasDeadLetters && !deadLetters.has(name);
  const configs = [...(isOrphan ? topic.implied : []), ...topic.configs!];
  return {
    partitionCount,
    ...(replicationFactors.length === 1 && { replicationFactor: replicationFactors[0] }),
    ...(snapshots.has(snapshotTableOf(name)) && { snapshots: true }),
    ...(configs.length > 0 && {
      configs: Object.fromEntries(configs.map(([key, text]) => [key, unquoted(text)])),
    }),
  };
}

const unquoted = (text: string): unknown =>
  /^(true|false|0|-?[1-9]\d{0,14})$/.test(text) ? JSON.parse(text) : text;

function queueEntry(queue: QueueSettings): object {
  const { name, topics, paused } = queue;
  const chosen = differences({ ...resolveQueue(name, { topics }), paused }, queue);
  const limits = Object.entries(queue.perKey ?? {}).filter(([, limit]) => limit !== null);
  const values = { ...queue, perKey: Object.fromEntries(limits) };
  return { topics, ...Object.fromEntries(chosen.map((key) => [key, values[key]])) };
}

/** One grant for the ACLs that differ only in their operation. */
export const grantsOf = (acls: readonly Acl[]): object[] =>
  [...Map.groupBy(acls, (acl) => aclKey({ ...acl, operation: 'All' })).values()].flatMap(
    (alike) => {
      const grant = grantOf(alike[0]!);
      return grant === undefined ? [] : { ...grant, operation: alike.map((acl) => acl.operation) };
    },
  );
