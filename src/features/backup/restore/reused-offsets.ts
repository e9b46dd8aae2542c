import { mapLimited } from '../../../base/env/concurrency.ts';
import { nameList } from '../../../base/model/name-list.ts';
import { SCHEDULED_TOPIC } from '../../../core/metadata/image.ts';
import type { MetadataRecord } from '../../../core/metadata/metadata-records.ts';
import { jobTopicsOf } from '../../../core/metadata/queues.ts';
import type { Archive } from '../archive.ts';
import type { TopicBackup } from '../manifest.ts';
import { AT_A_TIME } from '../transfer.ts';
import { epochBefore, type History, hasDiverged, historiesOf, historyOf } from './history.ts';
import { MAX_BACKUPS } from './lost-earlier.ts';
import { hasState, type RestoreOptions } from './options.ts';
import type { Progress } from './progress.ts';
import { type Selection, topicNamed } from './selection.ts';
import type { UnreadFiles } from './unread-files.ts';

/**
 * After an unclean election an offset means different records in two backups. Whatever keeps an
 * offset may then mean the other record, so each restore of such a partition gets a warning.
 */
export async function findDivergences(
  archive: Archive,
  { manifest, topics, around }: Selection,
  options: RestoreOptions,
  unread: UnreadFiles,
): Promise<{ readonly warnings: string[]; readonly hasLostSince: boolean }> {
  const scheduled = hasState(options) ? topicNamed(manifest, SCHEDULED_TOPIC) : undefined;
  const wanted = new Set([scheduled?.topicId, ...topics.map(({ backup }) => backup.topicId)]);
  const sources = [manifest, around?.before, around?.after].flatMap((each) => each?.id ?? []);
  const ids = new Set([...sources, ...(await archive.ids()).slice(-MAX_BACKUPS)]);
  const later = new Map<string, TopicBackup>();
  const warnings: string[] = [];
  let hasLostSince = false;
  for await (const { id, topics: older } of unread.readableManifests([...ids].sort().reverse())) {
    const names: string[] = [];
    for (const topic of older.filter(({ topicId }) => wanted.has(topicId))) {
      const diverged = await divergedIn(archive, topic, later.get(topic.topicId), unread);
      const isSince = topic.name !== SCHEDULED_TOPIC && id >= (around?.after ?? manifest).id;
      hasLostSince ||= isSince && diverged.length > 0;
      names.push(...diverged);
      later.set(topic.topicId, topic);
    }
    if (names.length > 0)
      warnings.push(
        `${nameList(names)}: the log lost records after backup ${id}, and a restore has either those or the ones that took their offsets, so groups, queues and projections may skip records; --backup ${id} gives the state before the loss, and "varve queue reset" hands out skipped jobs`,
      );
  }
  return { warnings, hasLostSince };
}

async function divergedIn(
  archive: Archive,
  topic: TopicBackup,
  later: TopicBackup | undefined,
  unread: UnreadFiles,
) {
  const names = await mapLimited(
    [...historiesOf(topic).entries()],
    AT_A_TIME,
    async ([at, older]) => {
      const newer = historyOf(later, at);
      if (newer === undefined || continues(newer, older)) return [];
      const isDiverged = await hasDiverged(archive, older, newer).catch(unread.note);
      return isDiverged ? [`${topic.name}-${at}`] : [];
    },
  );
  return names.flat();
}

/** A backup has checked the chunks that it builds on, but not the tail after them. */
const continues = (newer: History, { begunMs, tail }: History): boolean =>
  begunMs !== undefined && begunMs === newer.begunMs && tail.length === 0;

/** How far a group or a queue has come in a partition. */
interface Position {
  readonly kind: 'group' | 'queue';
  readonly name: string;
  readonly topic: TopicBackup;
  readonly partition: number;
  readonly offset: number;
  /** The leader epoch of the record before the offset, or -1. */
  readonly leaderEpoch: number;
}

/**
 * Groups and queues notice a loss only when they read again, so even one backup may have progress
 * in other records than its own. In a restored log, with its new epochs, they cannot notice it.
 */
export async function staleProgressWarnings(
  archive: Archive,
  { topics }: Selection,
  saved: Progress,
  metadata: readonly MetadataRecord[],
  unread: UnreadFiles,
): Promise<string[]> {
  const backups = topics.map(({ backup }) => backup);
  const positions = [...positionsIn(saved, backups, metadata)];
  const found = await mapLimited(positions, AT_A_TIME, (each) =>
    isStale(archive, each).catch(unread.note),
  );
  const stale = positions.filter((_, at) => found[at]);
  return Array.from(
    Map.groupBy(stale, ({ kind, name }) => `${kind} ${name}`),
    ([reader, own]) => {
      const names = nameList(own.map(({ topic, partition }) => `${topic.name}-${partition}`));
      return `in the backup, ${reader} has passed lost records of ${names}, so it may skip the ones that took their offsets; "varve ${own[0]!.kind} reset" takes it back`;
    },
  );
}

async function isStale(
  archive: Archive,
  { kind, topic, partition, offset, leaderEpoch }: Position,
) {
  const history = historyOf(topic, partition);
  if (history === undefined || offset <= history.start) return false;
  if (offset > history.end) return true;
  if (leaderEpoch < 0) return false;
  const epoch = await epochBefore(archive, history, offset, leaderEpoch);
  // A second election may bring back older records. A group may commit the next record's epoch.
  return kind === 'queue' ? epoch !== leaderEpoch : epoch > leaderEpoch;
}

function* positionsIn(
  { groups, queues }: Progress,
  topics: readonly TopicBackup[],
  metadata: readonly MetadataRecord[],
): Iterable<Position> {
  const known = new Map<string, TopicBackup>();
  for (const topic of topics) known.set(topic.topicId, topic).set(`/${topic.name}`, topic);
  for (const [name, offsets] of groups)
    for (const { topicId, partition: key, offset, leaderEpoch } of offsets.values()) {
      const topic = known.get(topicId ?? `/${key.topic}`);
      if (topic)
        yield { kind: 'group', name, topic, partition: key.partition, offset, leaderEpoch };
    }
  for (const queue of metadata.filter((each) => each.type === 'queue'))
    for (const topic of jobTopicsOf(queue).flatMap((name) => known.get(`/${name}`) ?? []))
      for (const partition of topic.partitions.keys()) {
        const head = queues.get(`${queue.queueId}/${topic.topicId}/${partition}`)?.head;
        const offset = head?.nextOffset ?? 0;
        const leaderEpoch = head?.epochs.findLast((each) => each.startOffset < offset)?.epoch ?? -1;
        yield { kind: 'queue', name: queue.name, topic, partition, offset, leaderEpoch };
      }
}
