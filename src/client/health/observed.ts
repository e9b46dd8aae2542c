import { nameList } from '../../base/model/name-list.ts';
import type { PartitionDescription } from '../../base/rpc/generated/varve/v1/admin.ts';
import type { ClusterSurvey, SurveyedBroker } from '../api/admin-cluster.ts';

// What the command line and the console make of a survey. Pure.

export type BrokerState = 'in service' | 'draining' | 'drained' | 'answers' | 'no answer' | 'down';

/** Without a controller nobody is in service or out of it: a broker only answers, or does not. */
export function stateOf(
  { isStale }: Pick<ClusterSurvey, 'isStale'>,
  { isInService, isSilent, isCordoned }: SurveyedBroker,
  replicaCount: number,
): BrokerState {
  if (!isInService) return 'down';
  if (isSilent) return 'no answer';
  if (isStale) return 'answers';
  if (!isCordoned) return 'in service';
  return replicaCount > 0 ? 'draining' : 'drained';
}

export const silentIdsOf = ({ brokers }: ClusterSurvey): number[] =>
  brokers.filter(({ isSilent }) => isSilent).map(({ nodeId }) => nodeId);

export interface ObservedPartition extends PartitionDescription {
  /** Writes with acks=all wait or fail. */
  readonly isBlocked: boolean;
}

/**
 * Corrects the metadata: a broker counts as down if neither this client nor a controller hears it,
 * even if it is not fenced yet.
 */
export function observer(
  survey: ClusterSurvey,
): (known: PartitionDescription) => ObservedPartition {
  const gone = new Set(
    silentIdsOf(survey).filter((id) => survey.isStale || survey.quorum?.unheardIds.includes(id)),
  );
  return (known) => {
    const isrIds = known.isrIds.filter((id) => !gone.has(id));
    // A controller will elect another replica that is in sync.
    const isLost = gone.has(known.leaderId) && (survey.isStale || isrIds.length === 0);
    const leaderId = isLost ? -1 : known.leaderId;
    const offlineIds = known.replicaIds.filter(
      (id) => gone.has(id) || known.offlineIds.includes(id),
    );
    // Only a controller can take a replica out of the in-sync set, so the leader waits for each of
    // them.
    const isBlocked =
      leaderId < 0 || isrIds.length < Math.max(known.minInSync, known.isrIds.length);
    return { ...known, leaderId, isrIds, offlineIds, isBlocked };
  };
}

export const STALE =
  'no controller answers, so leaders and in-sync replicas are the last known ones';

/** `brokers 2, 3 do not answer`; empty if all do. */
export function silenceText(survey: ClusterSurvey): string {
  const ids = silentIdsOf(survey).map(String);
  if (ids.length === 0) return '';
  return ids.length === 1
    ? `broker ${ids[0]} does not answer`
    : `brokers ${nameList(ids)} do not answer`;
}

/** The copies that a partition has for sure: a move may not finish. */
export const copiesOf = ({ replicaIds, addingIds }: PartitionDescription): number =>
  replicaIds.length - addingIds.length;

/**
 * The partitions of a topic that have one copy although there are more brokers, or fewer copies
 * than the others.
 */
export function withFewCopies<Partition extends PartitionDescription>(
  partitions: readonly Partition[],
  brokerCount: number,
): Partition[] {
  const usual = partitions.reduce((most, each) => Math.max(most, copiesOf(each)), 2);
  return partitions.filter((each) => copiesOf(each) < Math.min(usual, brokerCount));
}

/** Whether any stop blocks writes with acks=all. A single copy is named as such. */
export const needsAllCopies = (partition: PartitionDescription): boolean =>
  copiesOf(partition) > 1 && partition.minInSync >= copiesOf(partition);

/** `metadata.version 8; node 1: 0.6.0, up to level 9; nodes 2, 3: …` */
export function versionsText({ metadataVersion, brokers }: ClusterSurvey): string {
  const programs = Map.groupBy(brokers, ({ version = 'no answer', maxLevel }) =>
    maxLevel === undefined ? version : `${version}, up to level ${maxLevel}`,
  );
  const nodes = [...programs].map(([program, alike]) => {
    const ids = nameList(alike.map(({ nodeId }) => `${nodeId}`));
    return `${alike.length === 1 ? 'node' : 'nodes'} ${ids}: ${program}`;
  });
  return [`metadata.version ${metadataVersion ?? 'unknown'}`, ...nodes].join('; ');
}
