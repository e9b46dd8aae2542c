/** A broker from which a worker takes jobs. */
export interface Source {
  /** 0 if no job waits there, or else 1 plus the highest priority of those that do. */
  readonly backlog: number;
  /** False for a broker of a released version, which tells no backlog. */
  readonly isVersion2: boolean;
  /** Whether the worker has stopped waiting for that backlog. */
  readonly isSlow: boolean;
  /** Higher for a broker whose jobs have begun later. */
  readonly lastTurn: number;
  /** Whether one of its jobs has gone back since the last one began. */
  readonly hasMissedTurn: boolean;
}

/**
 * How much of a worker's room each broker gets. If all got the whole room, the nearest would always
 * fill it. So those with the highest backlog share it, and the one that has waited longest gets
 * what does not divide. If it has missed its turn, it gets all: a nearer one could again fill the
 * free slots, and leave it only the room for jobs ahead. A broker that tells no backlog gets all
 * the room, too, unless one of those has waited longer.
 *
 * @param isWhole whether that one always gets all
 */
export function shareRoom(sources: readonly Source[], room: number, isWhole = false): number[] {
  const top = Math.max(0, ...sources.map(({ backlog, isSlow }) => (isSlow ? 0 : backlog)));
  if (top === 0) return sources.map(() => room);
  const inTurn = sources
    .filter(({ backlog, isSlow }) => backlog === top && !isSlow)
    .sort((a, b) => a.lastTurn - b.lastTurn);
  return sources.map((source) => {
    const at = inTurn.indexOf(source);
    const mayBeDue = !source.isVersion2 && source.lastTurn <= inTurn[0]!.lastTurn;
    if (at < 0) return source.backlog >= top || mayBeDue ? room : 0;
    if (isWhole || inTurn[0]!.hasMissedTurn) return at === 0 ? room : 0;
    return Math.floor(room / inTurn.length) + Number(at < room % inTurn.length);
  });
}
