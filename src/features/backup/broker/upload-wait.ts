import type { Partition } from '../../../core/replication/partition.ts';
import type { FeatureServices } from '../../feature-services.ts';

/** Enough to keep the uploads busy. It also protects the followers, whose space is unknown here. */
const MAX_BACKLOG_BYTES = 256 * 1024 * 1024;

/**
 * Whether the restore of a partition must pause. Only uploaded records can leave the disks, and a
 * disk that fills purges deleted topics and refuses all producers.
 */
export async function mustAwaitUploads(
  { tiers, logs, replicas, remoteStore }: FeatureServices,
  partition: Partition,
): Promise<boolean> {
  if (remoteStore === undefined || !uploads(partition)) return false;
  const { image } = replicas;
  // The partitions that a restore has finished count, too, and `tiers` may not know this one yet.
  const backlogBytes = [...new Set([partition, ...tiers.partitions])]
    .filter((each) => uploads(each) && image.topics.get(each.topicId)?.restore?.isRunning)
    .reduce((sum, each) => sum + backlogOf(each), 0);
  // A new cluster that has no usable bucket may still restore what fits on its disks.
  if (backlogBytes > MAX_BACKLOG_BYTES && image.tiers.claim !== undefined) return true;
  return backlogBytes > 0 && (await logs.bytesToEvict()) > 0;
}

const uploads = ({ isLed, log: { config } }: Partition): boolean =>
  isLed && config.isTiered === true && !config.isCopyDisabled;

/** It includes closed segments that are not yet flushed or replicated. */
function backlogOf(partition: Partition): number {
  const { segments, logStartOffset } = partition.log;
  const uploadedTo = Math.max(logStartOffset, partition.tierPointer()?.endOffset ?? 0);
  return segments
    .slice(0, -1)
    .reduce(
      (sum, { endOffset, sizeInBytes }) => sum + (endOffset > uploadedTo ? sizeInBytes : 0),
      0,
    );
}
