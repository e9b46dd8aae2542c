import { delay } from '../../base/env/abortable.ts';
import { isHiddenName } from '../../base/model/hidden-name.ts';
import { partitionName, type TopicPartition } from '../../base/model/ids.ts';
import { nameList } from '../../base/model/name-list.ts';
import { counted } from '../../base/model/quantities.ts';
import { isMoving, type ListedPartition, listPartitions } from '../../client/admin/partitions.ts';
import type { Admin } from '../../client/main.ts';
import { measureCopies } from '../../tools/operations/copy-progress.ts';
import type { CommandContext } from '../command-context.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import { formatCount } from '../output/progress.ts';

const POLL_MS = 500;

export type Move = TopicPartition & { readonly replicaIds: readonly number[] };

/** Matches the partitions of these moves that are not where they are to be. */
export function awaiting(moves: readonly Move[]): (partition: ListedPartition) => boolean {
  const targets = new Map(moves.map((move) => [partitionName(move), `${move.replicaIds}`]));
  return (partition) => {
    const target = targets.get(partitionName(partition));
    return target !== undefined && (isMoving(partition) || target !== `${partition.replicaIds}`);
  };
}

/**
 * Resolves when no partition matches `isLeft`, not even one of a deleted topic. Meanwhile it shows
 * their count and progress. Fails if none of them moves any more.
 */
export async function untilMoved(
  admin: Admin,
  isLeft: (partition: ListedPartition) => boolean,
  tell: (left: number, progress: string) => string,
  { errors, signal, env }: CommandContext,
): Promise<void> {
  let first: Remaining | undefined;
  let told = '';
  for (;;) {
    const left = (await listPartitions(admin, { signal, withHidden: true })).filter(isLeft);
    if (left.length === 0) return;
    if (!left.some(isMoving)) {
      const text = `the moves of ${nameList(left.map(partitionName))} were cancelled or replaced by others`;
      throw new CommandError(ExitCode.failure, text);
    }
    // No leader tells the progress of a deleted topic.
    const live = left.filter(({ topic }) => !isHiddenName(topic));
    const deleted =
      live.length < left.length
        ? `; ${left.length - live.length} are of deleted topics, which "varve topic purge" removes`
        : '';
    const { copiedRecords, totalRecords, missing } = await measureCopies(admin, live, { signal });
    const { controllerId } = await admin.describeCluster({ signal });
    const now = { records: totalRecords - copiedRecords, missing, atMs: env.clock.monotonicMs() };
    if (missing === 0) first ??= now;
    const halt =
      controllerId < 0 ? '; no controller answers, so no move can end' : obstaclesOf(left);
    // An estimate would only grow while a move is held up.
    const progress = formatRemaining(halt === '' ? (first ?? now) : now, now);
    const line = `${tell(left.length, progress)}${deleted}${halt}\n`;
    if (line !== told) errors.tell(line);
    told = line;
    await delay(POLL_MS, env.timers, signal);
  }
}

/** Names the moves that wait for a broker that is down. */
function obstaclesOf(left: readonly ListedPartition[]): string {
  const leaderless = left.filter(({ leaderId }) => leaderId < 0);
  const targets = left.flatMap(({ addingIds, offlineIds }) =>
    addingIds.filter((id) => offlineIds.includes(id)),
  );
  const brokers = (ids: number[]): string =>
    nameList([...new Set(ids)].map((id) => `broker ${id}`));
  return [
    leaderless.length > 0 &&
      `; no leader has the records of ${nameList(leaderless.map(partitionName))}: start ${brokers(leaderless.flatMap(({ offlineIds }) => offlineIds))}, or give them up with "varve partition recreate"`,
    targets.length > 0 &&
      `; replicas cannot move to a broker that is down: start ${brokers(targets)}, or run "varve cluster rebalance --cancel"`,
  ]
    .filter(Boolean)
    .join('');
}

/** The records that replicas lacked at a time. */
export interface Remaining {
  readonly records: number;
  /** The partitions that could not be counted. */
  readonly missing: number;
  readonly atMs: number;
}

/** `, 12,000 records to copy, about 40 s`; the time appears once it can be estimated. */
export function formatRemaining(first: Remaining, now: Remaining): string {
  const records = now.records === 0 ? '' : `, ${formatCount(now.records)} records to copy`;
  if (now.missing > 0)
    return `${records}, not counting ${counted(now.missing, 'partition')} for which no leader answers`;
  const copied = first.records - now.records;
  if (now.records === 0 || copied <= 0) return records;
  const leftMs = (now.records * (now.atMs - first.atMs)) / copied;
  return `${records}, about ${formatCount(Math.ceil(leftMs / 1000))} s`;
}
