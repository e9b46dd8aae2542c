/**
 * Retention counts from the later of a record's timestamp and its arrival. Most records arrive at
 * their timestamp, so a log notes only the *late* ones. As retention deletes from the start, it is
 * enough to know where such records begin.
 */
export interface Arrival {
  /** The records from here on count as no older than `timeMs`. */
  readonly fromOffset: number;
  readonly timeMs: number;
}

/** Offsets and times rise. A list never changes, so a new one shows that there is news. */
export type Arrivals = readonly Arrival[];

export const NO_ARRIVALS: Arrivals = [];
export const MAX_ARRIVALS = 32;
const MAX_PRECISION_MS = 60_000;

/** A record that arrives within this time is not late, and the time of a late one is rounded up. */
export const precisionOf = (retentionMs: number): number =>
  retentionMs < 0 ? MAX_PRECISION_MS : Math.min(MAX_PRECISION_MS, Math.floor(retentionMs / 100));

/** The latest arrival of the records before `endOffset`; -1 if none was late. */
export function arrivalBefore(arrivals: Arrivals, endOffset: number): number {
  for (let at = arrivals.length - 1; at >= 0; at--)
    if (arrivals[at]!.fromOffset < endOffset) return arrivals[at]!.timeMs;
  return -1;
}

/** Adds an arrival. The time of a record may rise by it, and never falls. */
export function withArrival(arrivals: Arrivals, { fromOffset, timeMs }: Arrival): Arrivals {
  if (arrivalBefore(arrivals, fromOffset + 1) >= timeMs) return arrivals;
  return thinned([
    ...arrivals.filter((each) => each.fromOffset < fromOffset),
    { fromOffset, timeMs },
    ...arrivals.filter((each) => each.timeMs > timeMs),
  ]);
}

/** Lowers the times that a wrong clock has put after `latestMs`. */
export function arrivalsBy(arrivals: Arrivals, latestMs: number): Arrivals {
  const at = arrivals.findIndex(({ timeMs }) => timeMs > latestMs + MAX_PRECISION_MS);
  return at < 0
    ? arrivals
    : withArrival(arrivals.slice(0, at), { ...arrivals[at]!, timeMs: latestMs });
}

/** Without those that concern only records before `startOffset`. */
export const arrivalsFrom = (arrivals: Arrivals, startOffset: number): Arrivals =>
  arrivals.filter((_, at) => (arrivals[at + 1]?.fromOffset ?? Infinity) > startOffset);

/**
 * Joins the two neighbours that span the least time. The first is never among them: if its time
 * rose again and again, retention would delete nothing.
 */
function thinned(arrivals: Arrivals): Arrivals {
  if (arrivals.length <= MAX_ARRIVALS) return arrivals;
  const spans = arrivals.slice(2).map(({ timeMs }, at) => timeMs - arrivals[at]!.timeMs);
  const at = 1 + spans.indexOf(Math.min(...spans));
  const joined = { fromOffset: arrivals[at]!.fromOffset, timeMs: arrivals[at + 1]!.timeMs };
  return arrivals.toSpliced(at, 2, joined);
}
