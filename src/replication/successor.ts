import type { NodeId, Offset } from '../model/ids.ts';

/** What another replica says of its log, compared with the log of the elected leader. */
export interface TailReport {
  readonly nodeId: NodeId;
  readonly nextOffset: Offset;
  /** The leader's log is the beginning of this one, or all of it. */
  readonly continues: boolean;
}

export interface TailCheck {
  /** Where the leader's log ends. */
  readonly nextOffset: Offset;
  /** All other replicas. */
  readonly others: readonly NodeId[];
  /** The other replicas that are in sync or eligible. */
  readonly safe: readonly NodeId[];
  readonly reports: readonly TailReport[];
}

export interface TailVerdict {
  /** The replica that leads in its place; undefined if it leads itself. */
  readonly successor: NodeId | undefined;
  /** False while a replica that has not reported may have more. */
  readonly isCertain: boolean;
}

/**
 * Decides whether a replica that has cut its tail may lead. If it has lost safe records, its log is a
 * shorter beginning of every log that has them. A replica that continues its log has all that it
 * has, so it can lead even if it is not in sync.
 */
export function findSuccessor({ nextOffset, others, safe, reports }: TailCheck): TailVerdict {
  const ofSafe = reports.filter(({ nodeId }) => safe.includes(nodeId));
  // Other logs may go on with records that were never safe.
  const [longest] = (ofSafe.length > 0 ? ofSafe : reports)
    .filter(({ continues }) => continues)
    .toSorted((a, b) => b.nextOffset - a.nextOffset);
  const hasWitness = safe.length > 0 ? ofSafe.length > 0 : longest !== undefined;
  return {
    successor:
      longest !== undefined && longest.nextOffset > nextOffset ? longest.nodeId : undefined,
    isCertain: hasWitness || reports.length === others.length,
  };
}
