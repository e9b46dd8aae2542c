import type { NodeId } from '../model/ids.ts';
import { continues, type EpochLog, endOf, type LogEnd, newestFirst } from './divergence.ts';

/** What another replica says of its log, compared with the log of the elected leader. */
export interface TailReport extends LogEnd {
  readonly nodeId: NodeId;
  /** The leader's log is a prefix of this one, or equal to it. */
  readonly continues: boolean;
  /** The log is damaged, so it may have fewer records than its end says. */
  readonly damaged: boolean;
  /** That replica has truncated its tail too, so it may lack the same records. */
  readonly unchecked: boolean;
}

/** The leader's log, and what it knows of the others. */
export interface TailCheck {
  readonly log: EpochLog;
  /** All other replicas. */
  readonly others: readonly NodeId[];
  /** The other replicas that are in sync or eligible. */
  readonly safe: readonly NodeId[];
  /** The other replicas whose brokers are in service. They report within moments. */
  readonly active: readonly NodeId[];
  readonly reports: readonly TailReport[];
}

export interface TailVerdict {
  /** The replica that should lead instead; undefined if the elected one may lead. */
  readonly successor: NodeId | undefined;
  /** False while a replica that has not reported may have more records. */
  readonly isCertain: boolean;
}

/**
 * Decides whether a replica that has truncated its tail, or may be an older copy, may lead. A longer
 * log that continues its own has all its records, so that one can lead even if it is not in sync.
 * A log that has diverged from its own can lead only if it is in sync or eligible.
 */
export function findSuccessor({ log, others, safe, active, reports }: TailCheck): TailVerdict {
  const own = endOf(log);
  const sound = reports.filter(({ damaged }) => !damaged);
  const ofSafe = sound.filter(({ nodeId }) => safe.includes(nodeId));
  const isLonger = (report: TailReport): boolean =>
    report.continues && report.nextOffset > own.nextOffset;
  // An older copy may end with records that were never safe, of any epoch. A checked replica has
  // all safe records. Without one, the newest log is the best guess. All replicas guess by the same
  // order, or they would hand over in a circle.
  const order = newestFirst([own, ...sound]);
  const mustGuess = ofSafe.every(({ unchecked }) => unchecked);
  const isAhead = (report: TailReport): boolean =>
    isLonger(report) ||
    (!continues(log, report) && (!report.unchecked || (mustGuess && order(report, own) < 0)));
  // An unchecked replica proves nothing. If it is ahead, it takes over and asks the others itself.
  const isProven = ofSafe.some((report) => !report.unchecked || isAhead(report));
  // Safe replicas come first, as the other logs may continue with records that were never safe.
  const ahead = isProven ? ofSafe.filter(isAhead) : sound.filter(isLonger);
  const [newest] = ahead.toSorted(newestFirst(ahead));
  // Waits for all brokers in service, as a released one does not say that it is unchecked.
  const hasWitness = isProven && reports.length === active.length;
  return { successor: newest?.nodeId, isCertain: hasWitness || reports.length === others.length };
}
