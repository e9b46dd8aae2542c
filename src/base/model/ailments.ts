/** The possible problems of a partition, the worst first. */
export const ailments = ['offline', 'below-minimum', 'under-replicated'] as const;
export type Ailment = (typeof ailments)[number];

export interface ReplicaCounts {
  readonly hasLeader: boolean;
  /** Without replicas that a move is still adding. */
  readonly replicas: number;
  readonly inSync: number;
  /** How many replicas must be in sync for acks=all. */
  readonly minInSync: number;
}

/**
 * The problems of a partition: it has no leader, it has too few in-sync replicas for acks=all, or a
 * replica is missing.
 */
export function ailmentsOf({
  hasLeader,
  replicas,
  inSync,
  minInSync,
}: ReplicaCounts): readonly Ailment[] {
  if (hasLeader && inSync >= replicas) return NONE;
  const found = {
    offline: !hasLeader,
    'below-minimum': inSync < minInSync,
    'under-replicated': inSync < replicas,
  };
  return ailments.filter((each) => found[each]);
}

const NONE: readonly Ailment[] = [];

/** A partition as a client sees it. */
interface DescribedPartition {
  readonly leaderId: number;
  readonly replicaIds: readonly number[];
  readonly addingIds: readonly number[];
  readonly isrIds: readonly number[];
  readonly minInSync: number;
}

export const problemsOf = (partition: DescribedPartition): readonly Ailment[] =>
  ailmentsOf({
    hasLeader: partition.leaderId >= 0,
    replicas: partition.replicaIds.length - partition.addingIds.length,
    inSync: partition.isrIds.length,
    minInSync: partition.minInSync,
  });
