import { assert } from '../../../base/model/assert.ts';
import {
  type LeaderEpoch,
  type ProducerId,
  producerId,
  type TopicId,
} from '../../../base/model/ids.ts';
import type { MetadataImage } from '../../metadata/image.ts';
import type { MetadataRecord } from '../../metadata/metadata-records.ts';
import { renewPartition } from '../partitions/partition-changes.ts';

/** What the logs of another cluster contain that the metadata must know. */
export interface AdoptedLogs {
  /** The latest leader epoch of each log. */
  readonly epochs: readonly {
    readonly topicId: TopicId;
    readonly partition: number;
    readonly leaderEpoch: LeaderEpoch;
  }[];
  /** The largest producer id in any of the logs; -1 if there is none. */
  readonly largestProducerId: ProducerId;
}

/**
 * Kafka's brokers reserve producer ids in blocks of this size. Other ids of the last block may
 * still be in use.
 */
const PRODUCER_ID_BLOCK = 1000;

/**
 * Brings the metadata up to the adopted logs. Leader epochs must not fall. A producer id that the
 * logs contain must not be given out again, as the first batches of the new producer would count as
 * repetitions.
 */
export function adoptLogs(
  image: MetadataImage,
  { epochs, largestProducerId }: AdoptedLogs,
): { readonly records: readonly MetadataRecord[]; readonly response: undefined } {
  const records: MetadataRecord[] = [];
  for (const { topicId, partition: index, leaderEpoch } of epochs) {
    const partition = image.topics.get(topicId)?.partitions[index];
    assert(partition !== undefined, 'a log that is adopted is of a partition that exists');
    if (leaderEpoch <= partition.leaderEpoch) continue;
    records.push({ ...renewPartition(topicId, index, partition), leaderEpoch });
  }
  const next = (Math.floor(largestProducerId / PRODUCER_ID_BLOCK) + 1) * PRODUCER_ID_BLOCK;
  if (largestProducerId >= image.nextProducerId) {
    records.push({ type: 'producer-ids', nextProducerId: producerId(next) });
  }
  return { records, response: undefined };
}
