import { RESTORE_ALONE } from '../../base/model/damage-advice.ts';
import { partitionName } from '../../base/model/ids.ts';
import type { Log } from '../../core/log/log.ts';
import type { MetadataImage } from '../../core/metadata/image.ts';

/** The node has caught up with its quorum before the check, so the fault is not this node's. */
const IN_CLUSTER =
  'most voters have gone back to older metadata. Do not replace this node yet, as it may have the only copy of newer records. Stop all nodes, and keep a copy of each data directory. If those voters still have their newest directories, start them with those; if this node is not among them, replace it then ("varve broker replace NODE-ID"). Otherwise run "varve quorum recover DIR" on the one node with the newest logs, start it alone, and run "varve partition elect --unclean" before the others rejoin; records that it lacks are lost';

const ALONE = `if the log was copied in from another cluster, run varve log adopt; otherwise the folder is damaged. ${RESTORE_ALONE}`;

/**
 * Refuses metadata that are older than the logs, as after restoring half a data directory. Leader
 * epochs would fall, and producer ids would be given out twice. The check uses epochs only, as
 * clients may choose their own producer ids.
 */
export function checkMetadataAge(image: MetadataImage, logs: Iterable<Log>): void {
  for (const { topicPartition, topicId, leaderEpochs } of logs) {
    const known = image.topics.get(topicId)?.partitions[topicPartition.partition];
    const epoch = known?.leaderEpoch ?? -1;
    if (leaderEpochs.latestEpoch <= epoch) continue;
    throw new Error(
      `the metadata is older than the log of ${partitionName(topicPartition)}: that has leader epoch ${leaderEpochs.latestEpoch}, the metadata knows ${epoch}; ${image.brokers.size > 1 ? IN_CLUSTER : ALONE}`,
    );
  }
}
