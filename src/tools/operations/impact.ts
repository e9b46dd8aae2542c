import { readSetting, type Setting } from '../../base/config/setting.ts';
import {
  lossOfAwaitedReplicas,
  lossOfHeldReplicas,
  UNCLEAN_LOSS,
} from '../../base/model/confirmation.ts';
import { retentionCovering } from '../../base/model/deduplication.ts';
import { partitionName, type TopicPartition } from '../../base/model/ids.ts';
import { nameList } from '../../base/model/name-list.ts';
import { counted, sizeText, spanText } from '../../base/model/quantities.ts';
import type { ListedPartition } from '../../client/admin/partitions.ts';
import type { WaitingPartition } from '../../client/api/admin-health.ts';
import type { QueueDescription } from '../../client/api/admin-queues.ts';
import { type Kept, keptBy } from '../../core/log/retention-losses.ts';
import { topicLogSettings as settings } from '../../core/log/topic-config.ts';

// What a change will delete or weaken, in the words of both the command line and the console. Pure.

export interface Impact {
  /** One or two sentences, without a capital at the start or a stop at the end. */
  readonly text: string;
  /** Records that exist now will be deleted, or may be. */
  readonly deletes: boolean;
  /** The cluster refuses the change until that is confirmed. */
  readonly needsConfirmation?: true;
}

/** A loss that the cluster wants confirmed. */
export const impactOfLoss = (text: string): Impact => ({
  text,
  deletes: true,
  needsConfirmation: true,
});

export const hasLoss = (impacts: readonly Impact[]): boolean =>
  impacts.some(({ needsConfirmation }) => needsConfirmation);

/** One replica of a partition. */
export interface LogSize {
  readonly records: number;
  readonly bytes: number;
}

/** Settings by the keys of topics. */
export type Settings = ReadonlyMap<string, string>;

export interface TopicChange {
  readonly name: string;
  readonly before: Settings;
  readonly after: Settings;
}

/** One for each partition; undefined if its leader has not answered. */
type Logs = readonly (LogSize | undefined)[];

/** The settings that decide how safely records are kept. The cluster itself guards retention. */
export const WATCHED_KEYS: readonly string[] = [
  settings.cleanupPolicy,
  settings.deleteRetentionMs,
  settings.durability,
  settings.uncleanLeaderElection,
].map(({ key }) => key);

/**
 * What settings promise. A value that cannot be read counts as the default: the broker refuses it
 * anyway.
 */
export function promisesOf(texts: Settings): Promises {
  const read = <T>(setting: Setting<T>): T =>
    (texts.has(setting.key) ? readSetting(setting, texts.get(setting.key)!) : undefined) ??
    setting.default;
  return {
    ...keptBy({
      cleanupPolicy: read(settings.cleanupPolicy),
      retentionMs: retentionCovering(
        read(settings.deduplicationWindowMs),
        read(settings.retentionMs),
      ),
      retentionBytes: read(settings.retentionBytes),
      retentionIgnoredQueues: read(settings.retentionIgnoredQueues),
      minCompactionLagMs: read(settings.minCompactionLagMs),
    }),
    tombstonesMs: read(settings.deleteRetentionMs),
    isDurable: read(settings.durability) === 'durable',
    isUnclean: read(settings.uncleanLeaderElection),
  };
}

export interface Promises extends Kept {
  readonly tombstonesMs: number;
  readonly isDurable: boolean;
  readonly isUnclean: boolean;
}

/** What gets worse, as the predicate of a sentence about topics. False if nothing does. */
type Rule = (before: Promises, after: Promises) => string | false;

const RULES: readonly Rule[] = [
  (before, after) =>
    before.isCompacted &&
    after.tombstonesMs < before.tombstonesMs &&
    `will keep tombstones for ${spanText(after.tombstonesMs)} instead of ${spanText(before.tombstonesMs)}. A reader that is further behind misses deletions`,
  (before, after) =>
    before.isDurable &&
    !after.isDurable &&
    'will acknowledge records before they are on disk. A power cut may then lose them',
  (before, after) =>
    after.isUnclean &&
    !before.isUnclean &&
    `will let a replica lead that is behind. ${UNCLEAN_LOSS}`,
];

/** Topics that suffer the same are named together. */
export function impactsOfSettings(changes: readonly TopicChange[]): Impact[] {
  const topics = changes.map((each) => ({
    ...each,
    before: promisesOf(each.before),
    after: promisesOf(each.after),
  }));
  return RULES.flatMap((worse) =>
    [...Map.groupBy(topics, ({ before, after }) => worse(before, after))].flatMap(
      ([what, alike]) =>
        what ? { text: `${nameList(alike.map(({ name }) => name))} ${what}`, deletes: false } : [],
    ),
  );
}

/** What deleting these logs loses. Offsets may have gaps, so the count is an upper bound. */
function lossOf(logs: Logs, by: string): Impact {
  const measured = logs.filter((log) => log !== undefined);
  if (measured.length === 0)
    return { text: `${by} may delete records for good; they could not be counted`, deletes: true };
  const [records, bytes] = [sumOf(measured, 'records'), sumOf(measured, 'bytes')];
  const unknown = logs.length - measured.length;
  const of = counted(records, 'record');
  const known =
    records === 0
      ? `${by} deletes none of the present ${of}`
      : `${by} deletes up to ${records.toLocaleString('en')} of ${of} (about ${sizeText(bytes)}) for good`;
  const rest =
    unknown === 0
      ? ''
      : `. That leaves out ${counted(unknown, 'partition')} that could not be counted`;
  return { text: known + rest, deletes: records + unknown > 0 };
}

const sumOf = (logs: readonly LogSize[], name: keyof LogSize): number =>
  logs.reduce((total, log) => total + log[name], 0);

export interface Move extends TopicPartition {
  /** The rack of each replica; empty for a broker without one. */
  readonly before: readonly string[];
  readonly after: readonly string[];
  readonly log: LogSize | undefined;
}

/** Partitions that suffer the same are named together. */
export function impactsOfMoves(moves: readonly Move[]): Impact[] {
  return [...Map.groupBy(moves, weakeningOf)].flatMap(([what, alike]) => {
    if (what === false) return [];
    const logs = alike.flatMap(({ log }) => log ?? []);
    const least = logs.length < alike.length ? 'at least ' : '';
    const held =
      logs.length === 0
        ? ''
        : ` (${least}${counted(sumOf(logs, 'records'), 'record')}, ${sizeText(sumOf(logs, 'bytes'))})`;
    return { text: `${nameList(alike.map(partitionName))}${held} ${what}`, deletes: false };
  });
}

export function weakeningOf({ before, after }: Pick<Move, 'before' | 'after'>): string | false {
  if (after.length < before.length) {
    const fewer = `will have ${copies(after.length)} instead of ${before.length}`;
    if (after.length === 1)
      return `${fewer}. One lost disk then loses all records, and one stopped broker stops all reads and writes`;
    return after.length === 2
      ? `${fewer}. With min.insync.replicas=2, one stopped broker then stops all writes`
      : fewer;
  }
  const [was, racks] = [new Set(before).size, new Set(after).size];
  return (
    racks < was &&
    ![...before, ...after].includes('') &&
    `will lie in ${counted(racks, 'rack')} instead of ${was}`
  );
}

/**
 * @param logs of all these topics
 * @param reason why a deletion is a purge, although nobody has asked for one
 */
export function impactsOfPurge(names: readonly string[], logs: Logs, reason?: string): Impact[] {
  if (names.length === 0) return [];
  const loss = lossOf(logs, reason ? 'This' : 'The purge');
  const why = reason ? `, as ${reason}` : '';
  return [
    {
      ...loss,
      text: `nobody can undelete ${nameList(names)}${why}. ${loss.text}`,
      ...(reason && loss.deletes && { needsConfirmation: true }),
    },
  ];
}

export function impactsOfDeletingStore(name: string, logs: Logs): Impact[] {
  const count = logs.reduce((sum, log) => sum + (log?.records ?? 0), 0);
  const isCounted = !logs.includes(undefined);
  if (count === 0 && isCounted) return [];
  const events = isCounted
    ? `up to ${counted(count, 'event')}`
    : 'events that could not be counted';
  const text = `${name} is an event store with ${events}. A service that creates it again starts without that history, and may do again what it has done`;
  return [{ text, deletes: true }];
}

export function impactsOfDeletingQueue(queue: QueueDescription): Impact[] {
  const { name, deadLetters, settledLetters } = queue;
  if (settledLetters === undefined) return impactsOfDroppingJobs(queue);
  const text = `${deadLetters} still has ${counted(settledLetters, 'redriven or discarded letter')} behind those that wait. A new queue ${name} would list and redrive them again`;
  return [...impactsOfDroppingJobs(queue), { text, deletes: false }];
}

function impactsOfDroppingJobs(queue: QueueDescription): Impact[] {
  const count = queue.waiting + queue.running + queue.retrying;
  const isCounted = queue.obstacles.length + queue.deniedTopics.length === 0;
  if (count === 0 && isCounted) return [];
  const jobs =
    count === 0
      ? 'may have unfinished jobs'
      : `has ${isCounted ? '' : 'at least '}${counted(count, 'unfinished job')}`;
  const text = `queue ${queue.name} ${jobs}. Nobody can undelete a queue: it forgets which jobs are finished, and loses its redriven jobs for good`;
  return [{ text, deletes: true }];
}

/** The replicas of a node that may have the only copy of acknowledged records. */
export function impactsOfReplacing(
  nodeId: number,
  partitions: readonly ListedPartition[],
  waiting: readonly WaitingPartition[],
): Impact[] {
  const held = partitions.filter(
    ({ isHeld, replicaIds, isrIds }) =>
      isHeld && replicaIds.includes(nodeId) && !isrIds.includes(nodeId),
  );
  const awaited = waiting.filter(({ awaitedIds }) => awaitedIds.includes(nodeId));
  return [
    ...(held.length > 0 ? [lossOfHeldReplicas(held, nodeId)] : []),
    ...(awaited.length > 0 ? [lossOfAwaitedReplicas(awaited, nodeId)] : []),
  ].map(impactOfLoss);
}

export const UNCLEAN_ELECTION: Impact = {
  text: `an unclean election lets a replica lead that is behind. ${UNCLEAN_LOSS}`,
  deletes: true,
};

const copies = (count: number): string => counted(count, 'copy', 'copies');
