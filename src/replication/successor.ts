import type { NodeId, Offset } from '../model/ids.ts';

/** What another replica says of its log, compared with the log of the elected leader. */
export interface TailReport {
  readonly nodeId: NodeId;
  readonly nextOffset: Offset;
  /** The leader's log is a prefix of this one, or equal to it. */
  readonly continues: boolean;
  /** The log is damaged, so it may have fewer records than its end says. */
  readonly damaged: boolean;
}

export interface TailCheck {
  /** Where the leader's log ends. */
  readonly nextOffset: Offset;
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
 * Decides whether a replica that has truncated its tail may lead. If it has lost safe records, its
 * log is a proper prefix of every log that has them. A replica with a longer log of that prefix has
 * all its records, so that one can lead even if it is not in sync.
 */
export function findSuccessor({
  nextOffset,
  others,
  safe,
  active,
  reports,
}: TailCheck): TailVerdict {
  const sound = reports.filter(({ damaged }) => !damaged);
  const ofSafe = sound.filter(({ nodeId }) => safe.includes(nodeId));
  // Safe replicas come first, as the other logs may continue with records that were never safe.
  const [longest] = (ofSafe.length > 0 ? ofSafe : sound)
    .filter(({ continues }) => continues)
    .toSorted((a, b) => b.nextOffset - a.nextOffset);
  // Waits for all brokers in service, as the first to answer may have truncated its tail too.
  const hasWitness = ofSafe.length > 0 && reports.length === active.length;
  return {
    successor:
      longest !== undefined && longest.nextOffset > nextOffset ? longest.nodeId : undefined,
    isCertain: hasWitness || reports.length === others.length,
  };
}
