import type { Log } from '../log/log.ts';
import { type LeaderEpoch, NO_LEADER_EPOCH, type Offset, offset } from '../model/ids.ts';
import type { Divergence } from './replicate-messages.ts';

/** Where the log of a follower ends. */
export interface LogEnd {
  readonly nextOffset: Offset;
  /** Of its last record; -1 for a log without records. */
  readonly lastEpoch: LeaderEpoch;
}

/** A log as far as leader epochs tell two of them apart. */
export type EpochLog = Pick<Log, 'leaderEpochs' | 'logStartOffset' | 'logEndOffset'>;

export function endOf({ leaderEpochs, logStartOffset, logEndOffset }: EpochLog): LogEnd {
  const isEmpty = logEndOffset === logStartOffset;
  const lastEpoch = isEmpty ? NO_LEADER_EPOCH : leaderEpochs.epochAt(offset(logEndOffset - 1));
  return { nextOffset: logEndOffset, lastEpoch };
}

/** Has a follower drop all that it has, and begin where the leader's log begins. */
export const startOverAt = ({ logStartOffset }: EpochLog): Divergence => ({
  epoch: NO_LEADER_EPOCH,
  endOffset: logStartOffset,
});

/**
 * Where the leader's log parts from that of a follower, `undefined` if the follower's is the beginning of the
 * leader's (KIP-101, KIP-279): records of the same offset and leader epoch are the same, and so are all before
 * them.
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

/** Whether a log with this end has nothing that `log` lacks or has otherwise, as far as that is not deleted. */
export const continues = (log: EpochLog, end: LogEnd): boolean =>
  end.nextOffset < log.logStartOffset || divergence(log, end) === undefined;

/**
 * Where a follower is to end after the leader's answer, before it asks again; `undefined` if it has to begin
 * anew, as nothing of its log is known to be the leader's.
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
