/**
 * The flights pass these topics in this order. The pipeline that reads one has its name as the
 * group.
 */
export const TOPICS = ['departures', 'en-route', 'arrivals'] as const;

export interface Flight {
  /** Its row in the data set; -1 in a transaction that is aborted. */
  readonly number: number;
  readonly distance: number;
  /** How many pipelines it has passed. */
  readonly stages: number;
}

/** The session of a member, and the time-out of its transactions. */
export const TIMEOUT_MS = 4_000;
