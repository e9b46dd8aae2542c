/** Of a partition as clients see it. While it moves, the replicas that will leave do not count. */
export const replicationFactorOf = (partition: {
  readonly replicaIds: readonly number[];
  readonly removingIds: readonly number[];
}): number => partition.replicaIds.length - partition.removingIds.length;
