import { partitionName } from '../../base/model/ids.ts';
import type { PartitionDescription } from '../../base/rpc/generated/varve/v1/admin.ts';
import { measureLogs } from '../../client/admin/measure-logs.ts';
import type { ListedPartition } from '../../client/admin/partitions.ts';
import type { Admin } from '../../client/api/admin.ts';
import type { CallOptions } from '../../client/api/calls.ts';

/** What replicas have of their partitions, and what they need. */
export interface Progress {
  readonly copiedRecords: number;
  readonly totalRecords: number;
}

export interface CopyingReplica extends Progress {
  readonly nodeId: number;
}

export interface Copies extends Progress {
  /** By partition name. */
  readonly replicas: ReadonlyMap<string, readonly CopyingReplica[]>;
  /** The partitions that the sums lack, because no leader has answered for them. */
  readonly missing: number;
}

/** How far the replicas are that a move adds, or that are catching up. */
export async function measureCopies(
  admin: Admin,
  partitions: readonly ListedPartition[],
  options: CallOptions = {},
): Promise<Copies> {
  const copying = partitions.filter((each) => copyingIds(each).length > 0);
  const logs = await measureLogs(admin, copying, options);
  const replicas = new Map<string, CopyingReplica[]>();
  for (const partition of copying) {
    const log = logs.get(partitionName(partition));
    if (log === undefined) continue;
    const { logStartOffset: start, logEndOffset: end } = log;
    const copies = copyingIds(partition).map((nodeId) => {
      const { flushedOffset = 0 } = log.replicas.find((each) => each.nodeId === nodeId) ?? {};
      const copiedRecords = Math.max(0, Math.min(flushedOffset, end) - start);
      return { nodeId, copiedRecords, totalRecords: end - start };
    });
    replicas.set(partitionName(partition), copies);
  }
  const missing = copying.length - replicas.size;
  return { ...sumOfProgress([...replicas.values()].flat()), replicas, missing };
}

export const sumOfProgress = (parts: readonly Progress[]): Progress => ({
  copiedRecords: parts.reduce((sum, each) => sum + each.copiedRecords, 0),
  totalRecords: parts.reduce((sum, each) => sum + each.totalRecords, 0),
});

/** A move waits for a new replica also while its broker is down. */
const copyingIds = ({
  replicaIds,
  addingIds,
  isrIds,
  offlineIds,
}: PartitionDescription): number[] =>
  replicaIds.filter(
    (id) => addingIds.includes(id) || !(isrIds.includes(id) || offlineIds.includes(id)),
  );
