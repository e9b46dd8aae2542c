import { nameList } from '../../../base/model/name-list.ts';
import { counted, utcText } from '../../../base/model/quantities.ts';
import { type Archive, timeOf } from '../archive.ts';
import type { Manifest, TopicBackup } from '../manifest.ts';
import {
  batchesOf,
  type History,
  hasDiverged,
  historiesOf,
  historyOf,
  join,
  splitAt,
} from './history.ts';
import { type Limit, limitsAt } from './limits.ts';
import { promisesIn } from './lost-earlier.ts';
import type { RestoreOptions } from './options.ts';
import {
  type Around,
  newestWith,
  recordsOf,
  type Selection,
  selectNewest,
  topicNamed,
  topicWithId,
} from './selection.ts';
import { type FoundEnd, findEnd } from './time-end.ts';

type TimeOptions = RestoreOptions & { readonly topic: string; readonly untilMs: number };

/** A topic as it was at a time. Several topics may have had its name, one after the other. */
export async function selectTime(
  archive: Archive,
  ids: readonly string[],
  options: TimeOptions,
): Promise<Selection> {
  const { topic, untilMs } = options;
  const { manifest: newest } = await selectNewest(archive, ids, options);
  const read = (id: string | undefined) => (id === undefined ? undefined : archive.manifest(id));
  const before = await read(ids.findLast((id) => timeOf(id) <= untilMs));
  const after = await read(ids.find((id) => timeOf(id) > untilMs));
  const idIn = (manifest: Manifest | undefined) => topicNamed(manifest, topic)?.topicId;
  let selection: Selection | undefined;
  for (const topicId of new Set([after, before, newest].flatMap((each) => idIn(each) ?? []))) {
    const find = (manifest: Manifest | undefined) => topicWithId(manifest, topicId);
    const manifest = (await newestWith(archive, ids, find))!;
    const around = { before: find(before) && before, after: find(after) && after };
    const found = await topicAt(archive, manifest, find(manifest)!, around, options);
    const hasRecords = recordsOf(found.topics[0]!) > 0;
    // A topic that was empty at that time may have had scheduled records.
    if (hasRecords || selection === undefined || around.before !== undefined) selection = found;
    if (hasRecords) break;
  }
  const { topicId } = selection!.topics[0]!.backup;
  const other = [before, newest].find((each) => (idIn(each) ?? topicId) !== topicId);
  if (other === undefined) return selection!;
  const doubt = `backup ${other.id} has another topic of the name ${topic}; --backup ${other.id} takes that one`;
  return { ...selection!, warnings: [...selection!.warnings, doubt] };
}

async function topicAt(
  archive: Archive,
  manifest: Manifest,
  newest: TopicBackup,
  around: Around,
  options: TimeOptions,
): Promise<Selection> {
  const { topic, as: name = topic, untilMs } = options;
  const before = topicWithId(around.before, newest.topicId);
  const after = topicWithId(around.after, newest.topicId);
  const keptAll = before !== undefined && !promisesIn(around.before!, before).isCompacted;
  const select = async (needsOlder: readonly boolean[] = []) => {
    const partitions: PartitionAt[] = [];
    for (const [at, history] of historiesOf(newest).entries()) {
      const near = { before: historyOf(before, at), after: historyOf(after, at) };
      partitions.push(
        await partitionAt(archive, history, near, options, keptAll || needsOlder[at]),
      );
    }
    const histories: History[] = [];
    // The plan counts the bytes up to the end.
    for (const { history, end } of partitions)
      histories.push(await splitAt(archive, history, end.offset));
    const found = partitions.map(({ end }) => end);
    return { partitions, histories, ...(await limitsAt(archive, histories, found, untilMs)) };
  };
  const first = await select();
  // Compaction may have removed values in favour of a transaction that is now left out.
  const displaced = first.partitions.map(
    ({ history, older }, at) => !older && history.compactedTo > first.limits[at]!.wholeTo,
  );
  const { partitions, histories, limits, mayBeTorn } =
    before !== undefined && displaced.includes(true) ? await select(displaced) : first;
  const ends = limits.map(({ end }) => end);
  // A change of the settings may be the very mistake that the restore shall undo.
  const { configs } = before ?? after ?? newest;
  const changed = Object.keys({ ...configs, ...newest.configs }).filter(
    (key) => configs[key] !== newest.configs[key],
  );
  const warnings = [...doubtsOf(topic, partitions, limits, around, before?.partitions)];
  const unproven = histories.reduce(
    (sum, { start }, at) => sum + Math.max(0, ends[at]! - (before?.partitions[at]?.end ?? start)),
    0,
  );
  if (unproven > 0)
    warnings.push(
      `for the last ${counted(unproven, 'record')} of ${topic}, only timestamps tell that they were written by that time`,
    );
  const backdated = after === undefined ? 0 : await countAfter(archive, after, partitions);
  if (backdated > 0)
    warnings.push(
      `${topic} keeps ${counted(backdated, 'record')} written after that time with an earlier timestamp, as from an import; --backup ${around.after!.id} leaves those out`,
    );
  const unsettled = after === undefined ? [] : unsettledIn(after, newest, ends);
  if (unsettled.length > 0)
    warnings.push(
      `${nameList(unsettled)}: a transaction was open at backup ${around.after!.id}, and records were deleted or compacted since, so it may be restored in part, and records behind it may be missing; --backup ${around.after!.id} avoids that`,
    );
  if (mayBeTorn)
    warnings.push(
      `a transaction of Kafka's first protocol that was open at that time may be restored in some partitions of ${topic} and not in others`,
    );
  // A restore keeps neither the bounds of transactions nor the past of scheduled records.
  if (before === undefined && newest.origins.length > 0)
    warnings.push(
      `${topic} comes from an earlier restore; for a time before that restore it lacks the scheduled records that waited, and may get parts of transactions; the backups of the original avoid that`,
    );
  // A copy keeps the old timestamps, but not the order between keys.
  const wasFilled = before?.configs['copy.source'] && before.configs['copy.incomplete'] !== 'true';
  if (newest.configs['copy.source'] && !wasFilled)
    warnings.push(
      `${topic} was filled by a copy or an import; for a time before that had ended, it may get a state that the events never had; the backups of the old store avoid that`,
    );
  if (changed.length > 0)
    warnings.push(
      `${topic} gets the settings of backup ${(around.before ?? around.after)!.id}, without the later change of ${nameList(changed)}`,
    );
  const had = (before ?? after ?? newest).partitions.length;
  if (had < partitions.length)
    warnings.push(
      `${topic} gets ${partitions.length} partitions, and had ${had} in backup ${(around.before ?? around.after)!.id}, so new records of a key may go to another partition than its old ones`,
    );
  const overlapMs = (around.before?.cutEndMs ?? untilMs) - untilMs;
  if (overlapMs > 0)
    warnings.push(
      `backup ${around.before!.id} had just begun at that time, so ${topic} may get the commits, deletions, schedules and settings of the next ${overlapMs} ms; a time before ${new Date(around.before!.timeMs).toISOString()} avoids that`,
    );
  if (manifest.timeMs < untilMs)
    warnings.push(
      `backup ${manifest.id} shows ${utcText(manifest.timeMs)}, so it lacks what was written to ${topic} from then until that time`,
    );
  const topics = [{ backup: { ...newest, configs }, name, histories, limits }];
  const laterKept = partitions.reduce((sum, { end }) => sum + end.laterKept, 0);
  return { manifest, topics, around, laterKept, warnings };
}

/** From an open transaction on, records come from the newest backup, which may have lost some. */
function unsettledIn(after: TopicBackup, newest: TopicBackup, ends: readonly number[]): string[] {
  const hasLost = newest.partitions.some(
    ({ start, compactedTo }, at) =>
      Math.max(start, compactedTo) > (after.partitions[at]?.stable ?? 0),
  );
  return after.partitions.flatMap(({ stable, end }, at) =>
    hasLost && stable < Math.min(end, ends[at]!) ? `${after.name}-${at}` : [],
  );
}

/** Counts the restored records that were written after a backup. */
async function countAfter(
  archive: Archive,
  backup: TopicBackup,
  partitions: readonly PartitionAt[],
): Promise<number> {
  let count = 0;
  for (const [index, { history, end }] of partitions.entries()) {
    const from = backup.partitions[index]?.end ?? 0;
    if (from >= end.offset) continue;
    for await (const batches of batchesOf(archive, history, from, end.offset))
      for (const { isControl, recordCount, baseOffset } of batches)
        if (!isControl) count += Math.min(recordCount, end.offset - baseOffset);
  }
  return count;
}

export interface PartitionAt {
  readonly history: History;
  readonly end: FoundEnd;
  /** Set if the history begins with the backup before the time. */
  readonly older?: History;
  /** Transactions that were open at that backup had records deleted before the next one. */
  readonly mayLackOpen?: boolean;
  /** The offsets that were deleted between the backups around the time, and come back. */
  readonly revived: number;
}

/**
 * Begins with the newest backup, as that has all erase markers and the ends of all transactions.
 * Puts the backups around the time in front of it where it has lost what they have.
 *
 * @param needsOlder says that the older values of a key count, too
 */
export async function partitionAt(
  archive: Archive,
  newest: History,
  { before, after }: { readonly before: History | undefined; readonly after: History | undefined },
  { untilMs, isStrict }: Pick<TimeOptions, 'untilMs' | 'isStrict'>,
  needsOlder = false,
): Promise<PartitionAt> {
  const history = after === undefined ? newest : await continued(archive, after, newest);
  const isDiverged = before !== undefined && (await hasDiverged(archive, before, history));
  const older = isDiverged ? undefined : before;
  const bounds = isStrict
    ? { min: 0, max: 0 }
    : { min: (after && older?.end) ?? 0, max: (after ?? history).end };
  if (older === undefined || older.start >= history.start) {
    const end = await findEnd(archive, history, untilMs, bounds);
    if (
      older === undefined ||
      history.compactedTo <= (needsOlder ? older.compactedTo : end.laterFrom)
    )
      return { history, end, revived: 0 };
  }
  const joined = await join(archive, older, history);
  const end = await findEnd(archive, joined, untilMs, bounds);
  const revived = Math.min(joined.hole?.from ?? history.start, end.offset) - older.start;
  const mayLackOpen = older.stable < Math.min(older.end, history.start);
  return { history: joined, end, older, mayLackOpen, revived };
}

async function continued(archive: Archive, after: History, newest: History): Promise<History> {
  if (await hasDiverged(archive, after, newest)) return after;
  const { start, compactedTo } = after;
  if (newest.start === start && newest.compactedTo === compactedTo) return newest;
  const joined = await join(archive, after, newest);
  return joined.hole === undefined ? { ...joined, compactedTo } : after;
}

function* doubtsOf(
  topic: string,
  partitions: readonly PartitionAt[],
  limits: readonly Limit[],
  { before }: Around,
  partitionsBefore: TopicBackup['partitions'] = [],
): Iterable<string> {
  const doubts: [(partition: PartitionAt, at: number) => number, (records: string) => string][] = [
    [
      ({ end }) => end.laterKept,
      (records) => `the restore keeps ${records} with a later timestamp, as from a fast clock`,
    ],
    [
      ({ end }) => end.earlierLeftOut,
      (records) =>
        `the restore leaves out ${records} with a timestamp up to that time, behind records with a later one`,
    ],
    [
      ({ revived }) => revived,
      (records) =>
        `the restore takes ${records} from backup ${before?.id} that the next one lacks; the backups cannot tell if the deletion came before that time`,
    ],
    [
      ({ history: { hole } }) => (hole === undefined ? 0 : hole.to - hole.from),
      (records) =>
        `no backup has the ${records} that came and went between the backups around that time`,
    ],
    [
      ({ history }, at) => (at >= partitionsBefore.length ? history.start : 0),
      (records) =>
        `the first ${records} had been deleted before the backup, and may have been there at that time`,
    ],
    [
      ({ mayLackOpen = false }) => Number(mayLackOpen),
      () =>
        `transactions that were open at backup ${before?.id} may be restored only in part, as records were deleted before the next one`,
    ],
    [
      ({ history, end, older }) =>
        Number(older !== undefined && older.stable < Math.min(history.compactedTo, end.offset)),
      () =>
        `keys that were deleted between backup ${before?.id} and that time may come back, if compaction has removed their tombstones`,
    ],
    [
      // What compaction has removed before any backup saw it may be from either side of the time.
      ({ history, end }, at) =>
        Number(
          history.compactedTo >
            Math.min(end.laterFrom, limits[at]!.wholeTo, partitionsBefore[at]?.stable ?? 0),
        ),
      () =>
        'the log may have been compacted beyond that time, so keys that changed later may have an older value or none',
    ],
  ];
  for (const [countOf, textOf] of doubts) {
    const counts = partitions.map(countOf);
    const names = counts.flatMap((count, index) => (count > 0 ? `${topic}-${index}` : []));
    const total = counts.reduce((sum, count) => sum + count, 0);
    if (names.length > 0) yield `${nameList(names)}: ${textOf(counted(total, 'record'))}`;
  }
}
