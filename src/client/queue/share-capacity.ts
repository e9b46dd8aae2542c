/** A broker from which a worker takes jobs. */
export interface Source {
  /** 0 if no job waits there, or else 1 plus the highest priority of those that do. */
  readonly backlog: number;
  /** Whether the worker has stopped waiting for that backlog. */
  readonly isSlow: boolean;
  /** Higher for a broker whose jobs have begun later. */
  readonly lastServed: number;
  /** Whether one of its jobs has gone back since the last one began. */
  readonly hasReturnedJob: boolean;
}

/**
 * How much of a worker's capacity each broker gets. If all got the whole capacity, the nearest
 * would always fill it. So those with the highest backlog share it, and the one that has waited
 * longest gets what does not divide. If one of its jobs was returned unstarted, it gets all: a
 * nearer one could again fill the free slots, and leave it only the capacity for jobs ahead.
 *
 * @param isWhole whether that one always gets all
 */
export function shareCapacity(
  sources: readonly Source[],
  freeCapacity: number,
  isWhole = false,
): number[] {
  const top = Math.max(0, ...sources.map(({ backlog, isSlow }) => (isSlow ? 0 : backlog)));
  if (top === 0) return sources.map(() => freeCapacity);
  const longestWaitingFirst = sources
    .filter(({ backlog, isSlow }) => backlog === top && !isSlow)
    .sort((a, b) => a.lastServed - b.lastServed);
  return sources.map((source) => {
    const at = longestWaitingFirst.indexOf(source);
    if (at < 0) return source.backlog >= top ? freeCapacity : 0;
    if (isWhole || longestWaitingFirst[0]!.hasReturnedJob) return at === 0 ? freeCapacity : 0;
    return (
      Math.floor(freeCapacity / longestWaitingFirst.length) +
      Number(at < freeCapacity % longestWaitingFirst.length)
    );
  });
}
