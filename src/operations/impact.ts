import type { ListedPartition } from '../client/admin/partitions.ts';
import type { WaitingPartition } from '../client/api/admin-health.ts';
import type { QueueDescription } from '../client/api/admin-queues.ts';
import { readSetting, type Setting } from '../config/setting.ts';
import { topicLogSettings as settings } from '../log/topic-config.ts';
import { retentionCovering } from '../model/deduplication.ts';
import { partitionName, type TopicPartition } from '../model/ids.ts';
import { nameList } from '../model/name-list.ts';
import { nodesText } from '../model/problems.ts';
import { counted, sizeText, spanText } from '../model/quantities.ts';

// What a change will delete or weaken, in the words of both the command line and the console. Pure.

/** Neither a reader nor a restore can always tell afterwards that offsets were used again. */
const UNCLEAN_LOSS =
  'The acknowledged records that it lacks are lost for good, and new records take their offsets. Groups and projections that have read the lost ones may skip the new ones, also after a restore, until you reset them. Transactions may be torn or hang: stop their producers first, and run "varve transaction list" afterwards';

export interface Impact {
  /** One or two sentences, without a capital at the start or a stop at the end. */
  readonly text: string;
  /** Records that exist now will be deleted, or may be. */
  readonly deletes: boolean;
}

/** One replica of a partition. */
export interface LogSize {
  readonly records: number;
  readonly bytes: number;
  /**
   * The records before the first one that the new `retention.ms` keeps. Missing if they were not
   * counted.
   */
  readonly expired?: number | undefined;
}

/** Settings by the keys of topics. */
export type Settings = ReadonlyMap<string, string>;

export interface TopicChange {
  readonly name: string;
  readonly before: Settings;
  readonly after: Settings;
  /** One for each partition; undefined if its leader has not answered. */
  readonly logs: readonly (LogSize | undefined)[];
}

/** The settings that decide which records are kept, and how safely. */
export const WATCHED_KEYS: readonly string[] = [
  settings.cleanupPolicy,
  settings.retentionMs,
  settings.deduplicationWindowMs,
  settings.retentionBytes,
  settings.minCompactionLagMs,
  settings.deleteRetentionMs,
  settings.minInsyncReplicas,
  settings.durability,
  settings.uncleanLeaderElection,
  settings.retentionIgnoredQueues,
  settings.maxMessageBytes,
].map(({ key }) => key);

const NO_LIMIT = Number.POSITIVE_INFINITY;

/**
 * What settings promise. A value that cannot be read counts as the default: the broker refuses it
 * anyway.
 */
export function promisesOf(texts: Settings): Promises {
  const read = <T>(setting: Setting<T>): T =>
    (texts.has(setting.key) ? readSetting(setting, texts.get(setting.key)!) : undefined) ??
    setting.default;
  const policy = read(settings.cleanupPolicy);
  const limit = (value: number): number =>
    policy.includes('delete') && value >= 0 && value < Number.MAX_SAFE_INTEGER ? value : NO_LIMIT;
  return {
    keptMs: limit(
      retentionCovering(read(settings.deduplicationWindowMs), read(settings.retentionMs)),
    ),
    keptBytes: limit(read(settings.retentionBytes)),
    ignoredQueues: read(settings.retentionIgnoredQueues),
    isCompacted: policy.includes('compact'),
    replacedMs: read(settings.minCompactionLagMs),
    tombstonesMs: read(settings.deleteRetentionMs),
    batchBytes: read(settings.maxMessageBytes),
    minInSync: read(settings.minInsyncReplicas),
    isDurable: read(settings.durability) === 'durable',
    isUnclean: read(settings.uncleanLeaderElection),
  };
}

export interface Promises {
  readonly keptMs: number;
  readonly keptBytes: number;
  readonly ignoredQueues: readonly string[];
  readonly isCompacted: boolean;
  readonly replacedMs: number;
  readonly tombstonesMs: number;
  readonly batchBytes: number;
  readonly minInSync: number;
  readonly isDurable: boolean;
  readonly isUnclean: boolean;
}

interface Rule {
  /** What gets worse, as the predicate of a sentence about topics. False if nothing does. */
  worse(before: Promises, after: Promises): string | false;
  /** How many records of a log it may delete. Undefined if that is not known. */
  deleted?(log: LogSize, after: Promises): number | undefined;
  readonly by?: string;
}

const RULES: readonly Rule[] = [
  {
    worse({ ignoredQueues: was }, { ignoredQueues }) {
      const added = ignoredQueues.filter((queue) => !was.includes(queue) && !was.includes('*'));
      const whose = added.includes('*') ? 'any queue' : `queue ${added.join(', ')}`;
      return added.length > 0 && `will let retention delete the unfinished jobs of ${whose}`;
    },
  },
  {
    worse: ({ keptMs: was }, { keptMs }) =>
      keptMs < was &&
      `will keep records for ${spanText(keptMs)} instead of ${was === NO_LIMIT ? 'for ever' : spanText(was)}`,
    deleted: ({ expired }) => expired,
    by: 'The next check of retention',
  },
  {
    worse: ({ keptBytes: was }, { keptBytes }) =>
      keptBytes < was &&
      `will keep ${sizeText(keptBytes)} of each partition instead of ${was === NO_LIMIT ? 'any size' : sizeText(was)}`,
    deleted: ({ records, bytes }, { keptBytes }) =>
      bytes <= keptBytes ? 0 : Math.ceil(records * (1 - keptBytes / bytes)),
    by: 'The next check of retention',
  },
  {
    worse: (before, after) =>
      after.isCompacted &&
      !before.isCompacted &&
      'will keep only the newest record of each key, and refuse records without a key',
    deleted: ({ records }) => records,
    by: 'Compaction',
  },
  {
    worse: (before, after) =>
      before.isCompacted &&
      after.isCompacted &&
      after.replacedMs < before.replacedMs &&
      `will keep replaced records for ${spanText(after.replacedMs)} instead of ${spanText(before.replacedMs)}`,
    deleted: ({ records }) => records,
    by: 'Compaction',
  },
  {
    worse: (before, after) =>
      before.isCompacted &&
      after.tombstonesMs < before.tombstonesMs &&
      `will keep tombstones for ${spanText(after.tombstonesMs)} instead of ${spanText(before.tombstonesMs)}. A reader that is further behind misses deletions`,
  },
  {
    worse: ({ batchBytes: was }, { batchBytes }) =>
      batchBytes < was &&
      `will refuse batches over ${sizeText(batchBytes)} instead of ${sizeText(was)}. Programs that still send larger ones fail`,
  },
  {
    worse: ({ minInSync: was }, { minInSync }) =>
      minInSync < was &&
      `will acknowledge records that have only ${copies(minInSync)}, instead of at least ${was}`,
  },
  {
    worse: (before, after) =>
      before.isDurable &&
      !after.isDurable &&
      'will acknowledge records before they are on disk. A power cut may then lose them',
  },
  {
    worse: (before, after) =>
      after.isUnclean &&
      !before.isUnclean &&
      `will let a replica lead that is behind. ${UNCLEAN_LOSS}`,
  },
];

/** Topics that suffer the same are named together. */
export function impactsOfSettings(changes: readonly TopicChange[]): Impact[] {
  const topics = changes.map((each) => ({
    ...each,
    before: promisesOf(each.before),
    after: promisesOf(each.after),
  }));
  return RULES.flatMap(({ worse, deleted, by }) =>
    [...Map.groupBy(topics, ({ before, after }) => worse(before, after))].flatMap(
      ([what, alike]) => {
        if (what === false) return [];
        const text = `${nameList(alike.map(({ name }) => name))} ${what}`;
        const logs = alike.flatMap(({ logs }) => logs);
        if (deleted === undefined || logs.length === 0) return { text, deletes: false };
        const loss = lossOf(logs, (log) => deleted(log, alike[0]!.after), by!);
        return { ...loss, text: `${text}. ${loss.text}` };
      },
    ),
  );
}

/**
 * Retention deletes whole segments, and compaction only what is replaced. So the count is an upper
 * bound.
 */
function lossOf(
  logs: readonly (LogSize | undefined)[],
  deleted: (log: LogSize) => number | undefined,
  by: string,
): Impact {
  let [all, records, bytes, unknown] = [0, 0, 0, 0];
  for (const log of logs) {
    const count = log && deleted(log);
    if (count === undefined) {
      unknown++;
      continue;
    }
    all += log!.records;
    records += count;
    bytes += count === 0 ? 0 : (log!.bytes * count) / log!.records;
  }
  if (unknown === logs.length)
    return { text: `${by} may delete records for good; they could not be counted`, deletes: true };
  const of = counted(all, 'record');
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
    const sum = (name: 'records' | 'bytes'): number =>
      logs.reduce((total, log) => total + log[name], 0);
    const least = logs.length < alike.length ? 'at least ' : '';
    const held =
      logs.length === 0
        ? ''
        : ` (${least}${counted(sum('records'), 'record')}, ${sizeText(sum('bytes'))})`;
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
 * @param logs as in `TopicChange`, for all these topics
 * @param reason why a deletion is a purge, although nobody has asked for one
 */
export function impactsOfPurge(
  names: readonly string[],
  logs: TopicChange['logs'],
  reason?: string,
): Impact[] {
  if (names.length === 0) return [];
  const loss = lossOf(logs, ({ records }) => records, reason ? 'This' : 'The purge');
  const why = reason ? `, as ${reason}` : '';
  return [{ ...loss, text: `nobody can undelete ${nameList(names)}${why}. ${loss.text}` }];
}

/** @param logs as in `TopicChange` */
export function impactsOfDeletingStore(name: string, logs: TopicChange['logs']): Impact[] {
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

/** A change of `access.mode`. */
export const impactsOfMode = (before: string | undefined, after: string | undefined): Impact[] =>
  before === 'enforce' && after !== 'enforce'
    ? [
        {
          text: 'rights will no longer be enforced. Every client can then read, change and delete everything',
          deletes: false,
        },
      ]
    : [];

/** Whether a change lets a partition go on without its replica on that node. */
export type GivesUp = (partition: TopicPartition, nodeId: number) => boolean;

/** To give up a replica for which a leader waits has the risk of an unclean election. */
export function impactsOfEndingWaits(
  waiting: readonly WaitingPartition[],
  givesUp: GivesUp,
): Impact[] {
  const lostOf = (wait: WaitingPartition) => wait.awaitedIds.filter((id) => givesUp(wait, id));
  const ended = waiting.filter((wait) => lostOf(wait).length > 0);
  return Array.from(
    Map.groupBy(ended, (wait) => nodesText(lostOf(wait))),
    ([nodes, alike]) => ({
      text: `this can give up the replica of ${nameList(alike.map(partitionName))} on ${nodes}, for which the leader waits after a crash. It may have the only copy of acknowledged records, which are then lost for good. If you can, start ${nodes} first`,
      deletes: true,
    }),
  );
}

export const impactsOfEndingHolds = (
  partitions: readonly ListedPartition[],
  nodeIds: readonly number[],
): Impact[] =>
  nodeIds.flatMap((id) => {
    const held = partitions.filter(
      ({ isHeld, replicaIds, isrIds }) => isHeld && replicaIds.includes(id) && !isrIds.includes(id),
    );
    const text = `this gives up the held replica of ${nameList(held.map(partitionName))} on node ${id}, which may have the only copy of acknowledged records, and no cancel takes that back. If you need them, copy its files first`;
    return held.length > 0 ? { text, deletes: true } : [];
  });

/** Whether the new settings let a leader serve without its witness. */
export function endsWaits(change: Pick<TopicChange, 'before' | 'after'>): boolean {
  const [before, after] = [promisesOf(change.before), promisesOf(change.after)];
  return (after.minInSync === 1 && before.minInSync > 1) || (after.isUnclean && !before.isUnclean);
}

export const UNCLEAN_ELECTION: Impact = {
  text: `an unclean election lets a replica lead that is behind. ${UNCLEAN_LOSS}`,
  deletes: true,
};

const copies = (count: number): string => counted(count, 'copy', 'copies');
