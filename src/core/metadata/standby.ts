/** Ends the errors that applications get from a standby. */
export const STANDBY_ADVICE =
  'connect to the active cluster, or promote this one with "varve backup restore --promote"';

/** The state of a cluster that follows the backups of another one, or once did. */
export interface Standby {
  /** Random, and new with each change, so that a change can name the state that it was planned for. */
  readonly revision: string;
  /** The id of the cluster that it follows. */
  readonly originalId: string;
  /** The last backup that it has begun to apply, and so the oldest that it can promote; or empty. */
  readonly backup: string;
  /** The moment of the last backup that it has applied completely; 0 for none. */
  readonly appliedMs: number;
  /** A higher age of that moment is a problem. */
  readonly maxAgeMs: number;
  /** The backup that a promotion has chosen; empty until then. */
  readonly promotion: string;
  /** The record stays after the promotion, and keeps followers out. */
  readonly isPromoted: boolean;
  /** The follower's `--config`. A promotion keeps it, as it may be what keeps records from expiring. */
  readonly configs: Readonly<Record<string, string>>;
}

export interface StandbyRecord extends Standby {
  readonly type: 'standby';
}
