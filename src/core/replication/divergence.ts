import { type LeaderEpoch, NO_LEADER_EPOCH, type Offset, offset } from '../../base/model/ids.ts';
import type { Log } from '../log/log.ts';
import type { Divergence } from './replicate-messages.ts';

/** Where the log of a follower ends. */
export interface LogEnd {
  readonly nextOffset: Offset;
  /** The leader epoch of its last record; -1 for a log without records. */
  readonly lastEpoch: LeaderEpoch;
}

/** The end of a log, as elections compare it. */
export interface MarkedEnd extends LogEnd {
  /** See `Log.markerEpoch`. */
  readonly markerEpoch?: LeaderEpoch | undefined;
}

/** The part of a log that is needed to compare two logs by their leader epochs. */
export type EpochLog = Pick<Log, 'leaderEpochs' | 'logStartOffset' | 'logEndOffset'>;

export function endOf({ leaderEpochs, logStartOffset, logEndOffset }: EpochLog): LogEnd {
  const hasRecords = logEndOffset !== logStartOffset;
  const lastEpoch = hasRecords ? leaderEpochs.epochAt(offset(logEndOffset - 1)) : NO_LEADER_EPOCH;
  return { nextOffset: logEndOffset, lastEpoch };
}

export const markedEndOf = (log: Log): MarkedEnd => ({
  ...endOf(log),
  markerEpoch: log.markerEpoch,
});

export const isEmpty = ({ lastEpoch }: LogEnd): boolean => lastEpoch === NO_LEADER_EPOCH;

/** Whether a log is from before an unclean election, which may have given up its records. */
export const predates = ({ markerEpoch, lastEpoch }: MarkedEnd, uncleanEpoch: number): boolean =>
  Math.max(0, markerEpoch ?? lastEpoch) < uncleanEpoch;

/**
 * Whether a log may be the last copy of records that an operator's unclean election, or a recovery,
 * has gone on without. A topic that enables such elections has chosen to lose them.
 *
 * @param agreedEpoch see `FollowerRole`
 */
export function mayBeLastCopy(
  log: Log,
  uncleanEpoch: number,
  agreedEpoch: number = NO_LEADER_EPOCH,
): boolean {
  if (agreedEpoch >= uncleanEpoch) return false;
  const { durability, uncleanLeaderElection } = log.config;
  const end = markedEndOf(log);
  return (
    durability === 'durable' &&
    !uncleanLeaderElection &&
    !isEmpty(end) &&
    predates(end, uncleanEpoch)
  );
}

/**
 * Whether an empty follower would skip records of its leader. It has no record to compare, and
 * after an unclean election other records have the offsets that it has deleted.
 */
export const skipsRecords = (leader: EpochLog, follower: LogEnd): boolean =>
  isEmpty(follower) && follower.nextOffset > leader.logStartOffset;

/**
 * Compares these logs so that the one with the newest records comes first. The epoch counts before
 * the length, as a former leader may have many records that were never safe.
 */
export function newestFirst(ends: readonly MarkedEnd[]): (a: MarkedEnd, b: MarkedEnd) => number {
  // An empty log without a marker has no epoch. It only knows that everything below its end is
  // deleted, so such records count for nothing.
  const unmarked = ends.filter((each) => isEmpty(each) && each.markerEpoch === undefined);
  const deletedBefore = Math.max(0, ...unmarked.map((each) => each.nextOffset));
  const epochOf = ({ nextOffset, lastEpoch, markerEpoch }: MarkedEnd): number => {
    if (markerEpoch !== undefined && nextOffset >= deletedBefore) return markerEpoch;
    return nextOffset > deletedBefore ? lastEpoch : NO_LEADER_EPOCH;
  };
  return (a, b) => epochOf(b) - epochOf(a) || b.nextOffset - a.nextOffset;
}

/** Tells a follower to empty its log and start at the leader's log start offset. */
export const startOverAt = ({ logStartOffset }: EpochLog): Divergence => ({
  epoch: NO_LEADER_EPOCH,
  endOffset: logStartOffset,
});

/**
 * Where a follower's log diverges from the leader's; `undefined` if it is a prefix of the leader's.
 * Two records with the same offset and leader epoch are the same, and so are all records before
 * them (KIP-101, KIP-279).
 */
export function divergence(leader: EpochLog, follower: LogEnd): Divergence | undefined {
  const { logStartOffset, logEndOffset, leaderEpochs } = leader;
  const { nextOffset, lastEpoch } = follower;
  const startOver = startOverAt(leader);
  if (nextOffset < logStartOffset) return startOver;
  if (lastEpoch === NO_LEADER_EPOCH) return nextOffset > logEndOffset ? startOver : undefined;
  const end = leaderEpochs.endOffsetFor(lastEpoch, logEndOffset);
  if (end === undefined) return startOver;
  if (end.epoch === lastEpoch && end.endOffset >= nextOffset) return undefined;
  return end;
}

/** Whether a log with this end is a prefix of `log`, apart from deleted records. */
export const continues = (log: EpochLog, end: LogEnd): boolean =>
  end.nextOffset < log.logStartOffset || divergence(log, end) === undefined;

/**
 * The offset to which a follower truncates after the leader's response, before it asks again.
 * `undefined` if it must empty its log, because none of its records is known to match the leader's.
 */
export function truncationOffset(
  follower: EpochLog,
  { epoch, endOffset }: Divergence,
): Offset | undefined {
  const { leaderEpochs, logStartOffset, logEndOffset } = follower;
  if (epoch === NO_LEADER_EPOCH) return undefined;
  const own = leaderEpochs.endOffsetFor(epoch, logEndOffset);
  const target = Math.min(endOffset, own?.endOffset ?? logStartOffset, logEndOffset);
  return target < logStartOffset ? undefined : offset(target);
}

/** Whether a log has come as far as the bucket, and with the same records. */
export function reaches(
  log: EpochLog,
  { endOffset, lastEpoch }: { readonly endOffset: number; readonly lastEpoch: number },
): boolean {
  if (log.logEndOffset < endOffset) return false;
  if (log.logStartOffset >= endOffset || lastEpoch === NO_LEADER_EPOCH) return true;
  return log.leaderEpochs.epochAt(offset(endOffset - 1)) === lastEpoch;
}
