import type { Log } from '../../log/log.ts';
import type { MetadataImage } from '../../metadata/image.ts';
import { REPLACE_OR_RESTORE } from '../../model/damage-advice.ts';
import { partitionName } from '../../model/ids.ts';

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
      `the metadata is older than the log of ${partitionName(topicPartition)}: that has leader epoch ${leaderEpochs.latestEpoch}, the metadata knows ${epoch}; if the log was copied in from another cluster, run varve log adopt; otherwise the folder is damaged. ${REPLACE_OR_RESTORE}`,
    );
  }
}
