import { COPY_INCOMPLETE, COPY_SOURCE } from '../../base/model/cutover.ts';
import { replicationFactorOf } from '../../base/model/replication-factor.ts';
import { DEAD_LETTERS_SETTING, keyedKind, kindDefaults } from '../../base/model/topic-kinds.ts';
import { topicPages } from '../../client/admin/topic-pages.ts';
import type { TopicConfigs } from '../../client/api/admin-configs.ts';
import type { TopicDescription } from '../../client/api/admin-topics.ts';
import type { Outcome } from '../../client/api/calls.ts';
import { hasReservedPrefix } from '../../core/metadata/image.ts';
import { type Asking, inParts, whyNoneIsKept } from '../operations/assess-impact.ts';
import { type ClusterState, configRules, type ExistingTopic, isCopyState } from './resources.ts';

/** Rejects rather than leave out what it could not read, as a plan would take that for missing. */
export async function readCluster(
  asking: Asking,
  wants: { readonly acls: boolean; readonly quotas: boolean },
): Promise<ClusterState> {
  const { admin, signal } = asking;
  const call = { ...(signal && { signal }) };
  const queues = await admin.listQueues(call);
  const deadLetters = new Set(queues.map((queue) => queue.deadLetters));
  const topics = new Map<string, ExistingTopic>();
  for await (const page of topicPages(admin, call)) {
    const some = page.filter(({ name }) => !hasReservedPrefix(name));
    const settings = await inParts(
      some.map(({ name }) => name),
      (names) => admin.describeConfigs(names, call),
    );
    for (const [index, topic] of some.entries())
      if (settings[index]!.error?.code !== 'UNKNOWN_TOPIC_OR_PARTITION')
        topics.set(topic.name, topicOf(topic, settings[index]!, deadLetters.has(topic.name)));
  }
  const byName = new Map(queues.map((queue) => [queue.name, queue]));
  const holds = await admin.listRetentionHolds(call);
  const hidden = holds.filter(({ queue }) => !byName.has(queue));
  return {
    topics,
    queues: byName,
    hiddenReaders: new Map(hidden.map(({ topic, queue }) => [topic, queue])),
    acls: wants.acls ? await admin.listAcls({}, call) : [],
    quotas: wants.quotas ? await admin.listQuotas(call) : [],
    caller: (await admin.describeCaller(call)).principal,
    whyDeletionIsFinal: await whyNoneIsKept(asking),
  };
}

function topicOf(
  { topicId, name, keyIndex, partitions, restore }: TopicDescription,
  { error, entries }: Outcome<TopicConfigs>,
  isOfQueue: boolean,
): ExistingTopic {
  if (error !== undefined && error.code !== 'TOPIC_AUTHORIZATION_FAILED') throw error;
  const values = new Map(entries.map((entry) => [entry.name, entry.value]));
  const kind = keyedKind(keyIndex);
  const hasDeadLetters = isOfQueue || values.get(DEAD_LETTERS_SETTING) === 'true';
  // These need no declaration, also if the topic has them as settings of its own.
  const defaults = kindDefaults(kind ?? (hasDeadLetters ? 'dead-letters' : undefined));
  const implied = new Map([...defaults].filter(([key, value]) => values.get(key) === value));
  const configs = new Map<string, string>();
  for (const { name: key, value, source } of entries) {
    const isOfVarve = implied.has(key) || isCopyState(key, value) || (kind && key === 'key.index');
    if (source !== 'topic' || isOfVarve) continue;
    // A setting of a newer broker cannot be declared, so it is left alone.
    const normal = configRules.normalizeOne(key, value);
    if (typeof normal === 'string') configs.set(key, normal);
  }
  const factors = partitions.map(replicationFactorOf);
  return {
    topicId,
    restore,
    name,
    type: kind === 'events' ? 'store' : (kind ?? 'topic'),
    partitionCount: partitions.length,
    replicationFactors: [...new Set(factors)],
    configs: error === undefined ? configs : undefined,
    implied,
    hasDeadLetters,
    isFilling: restore?.isRunning === true || values.get(COPY_INCOMPLETE) === 'true',
    copySource: values.get(COPY_SOURCE) || undefined,
    isClosed: isCopyState('allowed.writes', values.get('allowed.writes') ?? ''),
  };
}
