import type { NodeId } from '../../base/model/ids.ts';
import { isEmpty, type MarkedEnd, newestFirst } from './divergence.ts';

/** What another replica says of its log, compared with the log of the elected leader. */
export interface TailReport extends MarkedEnd {
  readonly nodeId: NodeId;
  /** The leader's log is a prefix of this one, or equal to it. */
  readonly continues: boolean;
  /** The log is damaged, so it may have fewer records than its end says. */
  readonly damaged: boolean;
}

/** The end of the elected leader's log, and what it knows of the others. */
export interface TailCheck {
  readonly own: MarkedEnd;
  /** The other replicas, without those that a move is still adding. */
  readonly others: readonly NodeId[];
  /** The other replicas that are in sync or eligible. */
  readonly safe: readonly NodeId[];
  /** The other replicas that are heard even if a witness has reported: those in service. */
  readonly active: readonly NodeId[];
  readonly reports: readonly TailReport[];
}

/**
 * The replicas for which an elected, unchecked replica still waits; none if it can decide. Its own
 * disk may be older, so it needs a witness: one other replica that had every safe record. If there
 * is none, half of the replicas are the best evidence left.
 */
export function awaitedReplicas({ others, safe, active, reports }: TailCheck): NodeId[] {
  const reportOf = (node: NodeId) => reports.find(({ nodeId }) => nodeId === node);
  const isSound = (node: NodeId): boolean => reportOf(node)?.damaged === false;
  const isSilent = (node: NodeId): boolean => reportOf(node) === undefined;
  const witnesses = safe.filter((node) => isSilent(node) || isSound(node));
  const [asked, needed] =
    witnesses.length > 0 ? [witnesses, 1] : [others, Math.floor(others.length / 2)];
  const hasEnough = asked.filter(isSound).length >= needed;
  return [...new Set(hasEnough ? active : [...asked, ...active])].filter(isSilent);
}

/**
 * The replica with the newest log; undefined if that is the elected one, which wins ties. A replica
 * that is neither in sync nor eligible competes only if it has all records of the elected one.
 */
export function findSuccessor({ own, safe, reports }: TailCheck): NodeId | undefined {
  // An empty log has no epoch that would show it to be from before an unclean election.
  const sound = reports.filter(
    (each) => !each.damaged && (safe.includes(each.nodeId) || !isEmpty(each)),
  );
  // All replicas must use the same order, or they would hand over in a circle.
  const order = newestFirst([own, ...sound]);
  const [best] = [
    ...sound.filter(({ nodeId }) => safe.includes(nodeId)),
    ...sound.filter(({ continues }) => continues),
  ].sort(order);
  return best !== undefined && order(best, own) < 0 ? best.nodeId : undefined;
}
