import { mistake } from '../../base/config/yaml-value.ts';
import {
  DEDUPLICATION_WINDOW,
  deduplicationDefaults,
  deduplicationWindowOf,
} from '../../base/model/deduplication.ts';
import { INHERITED_SETTINGS, snapshotTableOf } from '../../base/model/snapshot-table.ts';
import { isSafeguard } from '../../base/model/topic-kinds.ts';
import { inOrder, type TopicStep } from '../operations/topic-plan.ts';
import {
  type ClusterState,
  type DeclaredTopic,
  type ExistingTopic,
  inheritedFrom,
  withKeyIndex,
} from './resources.ts';
import type { Step } from './steps.ts';

/** The declared topics by name, with the snapshot tables that `snapshots: true` stands for. */
export function withSnapshotTables(
  topics: readonly DeclaredTopic[],
  state: ClusterState,
): Map<string, DeclaredTopic> {
  const all = new Map(topics.map((topic) => [topic.name, topic]));
  for (const { at, name: store, partitionCount, replicationFactor, configs, snapshots } of topics) {
    const name = snapshotTableOf(store);
    if (!snapshots || all.get(name)?.type === 'table') continue;
    if (all.has(name))
      throw mistake(at, `${name} holds the snapshots of ${store}, so list it under tables`);
    const existing = state.topics.get(name);
    const others = [...(existing?.configs ?? [])].filter(
      ([key]) => !INHERITED_SETTINGS.includes(key),
    );
    all.set(name, {
      at,
      name,
      type: 'table',
      replicationFactor,
      partitionCount: existing?.partitionCount ?? partitionCount,
      configs: new Map([...others, ...inheritedFrom(configs)]),
    });
  }
  return all;
}

type Compared = Pick<
  ExistingTopic,
  'type' | 'partitionCount' | 'replicationFactors' | 'configs' | 'implied' | 'isClosed'
>;

/** A dead-letter topic as its queue creates it. */
export const NEW_DEAD_LETTERS: Compared = {
  type: 'topic',
  partitionCount: 1,
  replicationFactors: [],
  configs: new Map(),
  implied: new Map(),
  isClosed: false,
};

export function planTopic(topic: DeclaredTopic, existing: Compared | undefined): Step[] {
  const { at, name, type, replicationFactor } = topic;
  if (existing === undefined) {
    const set = Object.fromEntries(withKeyIndex(type, topic.configs));
    const { partitionCount } = topic;
    return [{ action: 'create-topic', at, name, type, partitionCount, replicationFactor, set }];
  }
  const { configs, partitionCount: count, replicationFactors } = existing;
  const { partitionCount = count } = topic;
  if (existing.type !== type)
    throw mistake(
      at,
      `${name} is a ${existing.type}, and cannot become a ${type}; list it under ${existing.type}s, or choose another name`,
    );
  if (configs === undefined)
    throw mistake(at, `comparing ${name} needs the permission DescribeConfigs on it`);
  if (partitionCount < count || (partitionCount > count && type !== 'topic'))
    throw mistake(
      at,
      `${name} has partitionCount ${count}, which ${type === 'topic' ? 'can only grow' : `is fixed for a ${type}`}; leave partitionCount out to keep it`,
    );
  if (partitionCount > count && deduplicationWindowOf(configs) > 0)
    throw mistake(
      at,
      `${name} has partitionCount ${count}, which is fixed while it has ${DEDUPLICATION_WINDOW}; remove that in an earlier run`,
    );
  const before = new Map([...existing.implied, ...configs]);
  const set = [...topic.configs].filter(
    ([key, value]) => before.get(key) !== value && !(existing.isClosed && key === 'allowed.writes'),
  );
  // A restore stores what a window implies as the topic's own settings.
  const ofWindow = deduplicationDefaults(topic.configs);
  const unset = [...configs].flatMap(([key, value]) =>
    topic.configs.has(key) || isSafeguard(key, value) || ofWindow.get(key) === value ? [] : key,
  );
  const steps: Extract<Step, TopicStep>[] = [];
  if (set.length + unset.length > 0)
    steps.push({
      action: 'configure-topic',
      at,
      name,
      before,
      set: Object.fromEntries(set),
      unset,
    });
  if (partitionCount > count)
    steps.push({ action: 'add-partitions', at, name, from: `${count}`, to: partitionCount });
  if (replicationFactor !== undefined && `${replicationFactors}` !== `${replicationFactor}`)
    steps.push({
      action: 'change-replicas',
      at,
      name,
      from: replicationFactors.join('/') || 'default',
      to: replicationFactor,
    });
  return inOrder(steps);
}
