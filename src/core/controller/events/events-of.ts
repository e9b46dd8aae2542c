import { type NodeId, partitionName } from '../../../base/model/ids.ts';
import type { EventChange } from '../../../base/rpc/generated/varve/v1/admin.ts';
import { hasReservedPrefix, type MetadataImage } from '../../metadata/image.ts';
import type { MetadataRecord } from '../../metadata/metadata-records.ts';
import { isOnline, targetOf } from '../../metadata/partition-health.ts';
import { marksOf } from '../../metadata/repair-state.ts';

export type EventKind =
  | 'broker-fenced'
  | 'broker-unfenced'
  | 'broker-removed'
  | 'broker-degraded'
  | 'broker-recovered'
  | 'broker-replaced'
  | 'vote-passing'
  | 'vote-settled'
  | 'replicas-moving'
  | 'leaders-moved'
  | 'leaders-lost'
  | 'partitions-added'
  | 'queue-reset'
  | 'topic-settings'
  | 'group-settings'
  | 'broker-settings';

/** A `ClusterEvent` without its id, time and reason. */
export interface Happening {
  readonly kind: EventKind;
  readonly subject: string;
  readonly count: number;
  readonly changes: readonly EventChange[];
}

/**
 * An event names this many partitions, and an entry has events for this many topics or groups. The
 * rest is counted.
 */
export const NAMED_MAX = 10;
const VALUE_LENGTH_MAX = 200;
/** No topic has a longer name. */
const SUBJECT_LENGTH_MAX = 249;

/**
 * What operators should know of one entry of the metadata log. Users, rights and quotas are for the
 * audit log.
 */
export const eventsOf = (
  before: MetadataImage,
  records: readonly MetadataRecord[],
): Happening[] => [
  ...records.flatMap((record) => brokerEvent(before, record) ?? []),
  ...subjectEvents(before, records),
  ...records.flatMap((record) => queueReset(before, record) ?? []),
  ...leaderEvents(before, records),
  ...moveEvents(before, records),
];

function brokerEvent(image: MetadataImage, record: MetadataRecord): Happening | undefined {
  const of = (kind: EventKind, id: NodeId) => ({ kind, subject: `${id}`, count: 1, changes: [] });
  if (record.type === 'unregister-broker') return of('broker-removed', record.nodeId);
  if (record.type === 'repair-state') {
    const [owed, before] = [record.owedVote, image.repair?.owedVote];
    if (owed?.fromId !== before?.fromId || owed?.heirId !== before?.heirId)
      return of(owed ? 'vote-passing' : 'vote-settled', (owed ?? before)!.fromId);
    const last = record.replaced.at(-1);
    return last && of('broker-replaced', last.nodeId);
  }
  if (record.type === 'broker-degraded')
    return of(record.cause === null ? 'broker-recovered' : 'broker-degraded', record.nodeId);
  if (record.type !== 'broker-change' && record.type !== 'register-broker') return undefined;
  const wasFenced = !isOnline(image, record.nodeId);
  if (wasFenced === (record.state === 'fenced')) return undefined;
  return of(wasFenced ? 'broker-unfenced' : 'broker-fenced', record.nodeId);
}

function leaderEvents({ topics }: MetadataImage, records: readonly MetadataRecord[]): Happening[] {
  const found = (['leaders-moved', 'leaders-lost'] as const).map((kind) => ({
    kind,
    subject: '',
    count: 0,
    changes: [] as EventChange[],
    internal: [] as EventChange[],
  }));
  // Of several records for one partition the last one counts.
  const last = new Map(
    records.flatMap((record) =>
      record.type === 'partition-change' ? [[`${record.topicId} ${record.index}`, record]] : [],
    ),
  );
  for (const { topicId, index: partition, leader, isUnclean } of last.values()) {
    const topic = topics.get(topicId);
    const was = topic?.partitions[partition]?.leader;
    if (was === leader && !isUnclean) continue;
    // No client sees a deleted topic, and no right names it.
    if (was === undefined || topic!.deletion !== undefined) continue;
    const event = found[leader === null ? 1 : 0]!;
    event.count++;
    const named = hasReservedPrefix(topic!.name) ? event.internal : event.changes;
    if (named.length >= NAMED_MAX) continue;
    const name = partitionName({ topic: topic!.name, partition });
    named.push({ name, before: was?.toString(), after: leader?.toString() });
  }
  // The many partitions of internal topics must not bury those of users.
  return found
    .filter(({ count }) => count > 0)
    .map(({ changes, internal, ...event }) => ({
      ...event,
      changes: [...changes, ...internal].slice(0, NAMED_MAX),
    }));
}

/** The moves that the controller begins or redirects. A change of the marks precedes its record. */
function moveEvents({ topics }: MetadataImage, records: readonly MetadataRecord[]): Happening[] {
  const moves = records.flatMap((change, at) => {
    if (change.type !== 'partition-change' || change.assignment === undefined) return [];
    const [topic, mark] = [topics.get(change.topicId), records[at - 1]];
    const old = topic?.partitions[change.index];
    if (old === undefined) return [];
    const isMarked =
      mark?.type === 'partition-marks' &&
      mark.topicId === change.topicId &&
      mark.index === change.index;
    const [before, after] = [`${targetOf(old)}`, `${targetOf(change.assignment)}`];
    if (!(isMarked ? mark : marksOf(topic!, change.index)).isAutomatic || before === after)
      return [];
    return { name: partitionName({ topic: topic!.name, partition: change.index }), before, after };
  });
  if (moves.length === 0) return [];
  return [
    {
      kind: 'replicas-moving',
      subject: '',
      count: moves.length,
      changes: moves.slice(0, NAMED_MAX),
    },
  ];
}

/** The starts in topics that the queue has read before. A new topic gets its first ones. */
function queueReset(
  { queues, topics }: MetadataImage,
  record: MetadataRecord,
): Happening | undefined {
  const queue = record.type === 'queue' ? queues.get(record.name) : undefined;
  if (record.type !== 'queue' || queue === undefined) return undefined;
  const newest = queue.starts.reduce((most, { epoch }) => Math.max(most, epoch), -1);
  const changes = record.starts.flatMap(({ topicId, partition, offset, epoch }) => {
    const topic = topics.get(topicId)?.name;
    if (epoch <= newest || topic === undefined || !queue.topics.includes(topic)) return [];
    return { name: partitionName({ topic, partition }), after: `${offset}` };
  });
  if (changes.length === 0) return undefined;
  const [subject, count] = [queue.name, changes.length];
  return { kind: 'queue-reset', subject, count, changes: changes.slice(0, NAMED_MAX) };
}

interface SubjectChange {
  readonly kind: EventKind;
  readonly subject: string;
  readonly change: EventChange;
}

/** A new topic has not grown. */
function growths({ topics }: MetadataImage, records: readonly MetadataRecord[]): SubjectChange[] {
  const counts = new Map(
    records.flatMap((each) => (each.type === 'partition' ? [[each.topicId, each.index + 1]] : [])),
  );
  return [...counts].flatMap(([topicId, count]) => {
    const topic = topics.get(topicId);
    if (topic === undefined || count <= topic.partitions.length) return [];
    const change = { name: 'partitions', before: `${topic.partitions.length}`, after: `${count}` };
    return { kind: 'partitions-added', subject: topic.name, change };
  });
}

/** One event of a kind for each topic, group or broker. */
function subjectEvents(before: MetadataImage, records: readonly MetadataRecord[]): Happening[] {
  const changed = [
    ...records.flatMap((record) => settingChange(before, record) ?? []),
    ...growths(before, records),
  ];
  return [...Map.groupBy(changed, ({ kind }) => kind)].flatMap(([kind, ofKind]) => {
    const events = Array.from(
      Map.groupBy(ofKind, ({ subject }) => subject),
      ([subject, all]): Happening => ({
        kind,
        subject: subject.slice(0, SUBJECT_LENGTH_MAX).toWellFormed(),
        count: 1,
        changes: all.map(({ change }) => change),
      }),
    );
    if (events.length <= NAMED_MAX + 1) return events;
    const rest = { kind, subject: '', count: events.length - NAMED_MAX, changes: [] };
    return [...events.slice(0, NAMED_MAX), rest];
  });
}

/** No setting in the metadata is secret. */
function settingChange(
  { topics, groupConfigs, brokerConfigs, topicDefaults }: MetadataImage,
  record: MetadataRecord,
): SubjectChange | undefined {
  const of = (kind: EventKind, subject: string, values?: ReadonlyMap<string, string>) => {
    const { key: name, value } = record as { key: string; value: string | null };
    const [before, after] = [values?.get(name), value ?? undefined];
    if (before === after) return undefined;
    return { kind, subject, change: { name, before: shortened(before), after: shortened(after) } };
  };
  if (record.type === 'group-config')
    return of('group-settings', record.groupId, groupConfigs.get(record.groupId));
  if (record.type === 'broker-config')
    return of('broker-settings', `${record.nodeId ?? ''}`, brokerConfigs.get(record.nodeId));
  // The first defaults of a cluster, and the first settings of a topic, change nothing.
  if (record.type === 'topic-default' && topicDefaults.has(record.key))
    return of('broker-settings', '', topicDefaults);
  const topic = record.type === 'topic-config' ? topics.get(record.topicId) : undefined;
  return topic && of('topic-settings', topic.name, topic.configs);
}

const shortened = (value: string | undefined): string | undefined =>
  value === undefined || value.length <= VALUE_LENGTH_MAX
    ? value
    : `${value.slice(0, VALUE_LENGTH_MAX).toWellFormed()}…`;
