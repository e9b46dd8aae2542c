import { COORDINATOR_TOPICS } from '../../core/metadata/image.ts';
import { timeOf } from './archive.ts';
import { type Manifest, type PartitionBackup, partitionsOf } from './manifest.ts';

/** A backup between its neighbours. A manifest is undefined if it is damaged, or there is none. */
export interface Candidate {
  readonly id: string;
  readonly manifest: Manifest | undefined;
  readonly older: Manifest | undefined;
  /** The next one that stays. */
  readonly newer: Manifest | undefined;
}

/** Says whether a backup stays. Each pass asks about all backups, the newest first. */
export type Rule = (candidate: Candidate) => boolean;

/**
 * Keeps the newest `count` backups, and all since a time. Continuous backups do not push out those
 * made by hand, and no cluster pushes out those of another.
 */
export function keeping(count: number | undefined, sinceMs: number): Rule {
  const seen = new Map<string | undefined, { all: number; byHand: number }>();
  let lastId = '';
  return ({ id, manifest, newer }) => {
    if (id >= lastId) seen.clear();
    lastId = id;
    const clusterId = (manifest ?? newer)?.clusterId;
    const rank = seen.get(clusterId) ?? { all: 0, byHand: 0 };
    seen.set(clusterId, rank);
    const isNewest = ++rank.all <= (count ?? 1);
    const isNewestByHand = !manifest?.isContinuous && ++rank.byHand <= (count ?? 0);
    return isNewest || isNewestByHand || timeOf(id) >= sinceMs;
  };
}

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const DAY_MS = 24 * HOUR_MS;
/** Of the backups that are older than one of these, the first in each such span stays. */
const SPANS_MS = [DAY_MS, HOUR_MS, 10 * MINUTE_MS, MINUTE_MS];

/** Thins out continuous backups, as far as their neighbours have all their records. */
export const thinning =
  (nowMs: number): Rule =>
  ({ manifest, older, newer }) => {
    if (!manifest?.isContinuous || older === undefined || newer === undefined) return true;
    const spanMs = SPANS_MS.find((each) => nowMs - manifest.timeMs > each);
    if (spanMs === undefined) return true;
    if (Math.floor(older.timeMs / spanMs) !== Math.floor(manifest.timeMs / spanMs)) return true;
    const [before, after] = [partitionsOf(older.topics), partitionsOf(newer.topics)];
    const topics = manifest.topics.filter(({ name }) => !COORDINATOR_TOPICS.has(name));
    return [...partitionsOf(topics)].some(
      ([folder, own]) => !isCovered(own, before.get(folder), after.get(folder)),
    );
  };

function isCovered(own: PartitionBackup, before?: PartitionBackup, after?: PartitionBackup) {
  if (after === undefined || after.begunMs !== own.begunMs || after.end < own.end) return false;
  if (after.start <= own.start) return true;
  if (before === undefined || before.begunMs !== own.begunMs) return false;
  return before.start <= own.start && before.stable >= Math.min(after.start, own.end);
}
