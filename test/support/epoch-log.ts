import { leaderEpoch, offset } from '../../src/base/model/ids.ts';
import { LeaderEpochs } from '../../src/core/log/format/leader-epochs.ts';
import type { EpochLog } from '../../src/core/replication/divergence.ts';

/** A log with a record for each digit, which is its leader epoch. */
export function epochLog(digits: string, start = 0): EpochLog {
  const leaderEpochs = new LeaderEpochs();
  for (const [at, digit] of [...digits].entries())
    leaderEpochs.learn(leaderEpoch(Number(digit)), offset(start + at));
  return {
    leaderEpochs,
    logStartOffset: offset(start),
    logEndOffset: offset(start + digits.length),
  };
}
