/** A partition with no more records waiting is quiet. */
const QUIET_RECORDS = 64;

/**
 * Backlogs can use up a limit that partitions share, so such a limit has a reserve. Returns the
 * share of it that a partition may use: all if it is quiet, and none for a backlog. A backlog begins
 * like a burst in a partition that was caught up, so bursts must leave half to the quiet ones.
 */
export function reserveShareOf(waitingRecords: number, wasCaughtUp: boolean): number {
  if (waitingRecords <= QUIET_RECORDS) return 1;
  return wasCaughtUp ? 1 / 2 : 0;
}
