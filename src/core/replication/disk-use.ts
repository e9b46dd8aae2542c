import { CorruptError } from '../../base/codec/reader.ts';
import { mayBeginEpoch } from '../../base/model/fingerprints.ts';
import { snapshotTableOf } from '../../base/model/snapshot-table.ts';
import type { DiskUse } from '../log/disk/disk-space.ts';
import type { Log } from '../log/log.ts';
import { isCompacted } from '../log/topic-config.ts';
import { COORDINATOR_TOPICS, type MetadataImage, SCHEDULED_TOPIC } from '../metadata/image.ts';
import type { BatchView } from '../records/batch-view.ts';
import { DeadLetterHeader } from '../records/dead-letter-headers.ts';
import { isEraseMarker } from '../records/erase-marker.ts';
import { RecordCursor } from '../records/record-cursor.ts';
import { MAX_DECOMPRESSED_BYTES } from '../records/record-times.ts';
import { splitBatches } from '../records/validate-batch.ts';

/** What `erase` puts in the place of a key's snapshot. */
const EMPTY_SNAPSHOT = Buffer.from('{}');

/**
 * What batches are for, which decides how much of a full disk they may use. It goes by their
 * content, so a follower comes to the same response as its leader.
 */
export function diskUseOf(records: Uint8Array, log: Log, { queues }: MetadataImage): DiskUse {
  const { config } = log;
  const { topic } = log.topicPartition;
  if (COORDINATOR_TOPICS.has(topic) && topic !== SCHEDULED_TOPIC) return 'coordination';
  const isSnapshots = config.keyIndex === 'table' && topic.endsWith(snapshotTableOf(''));
  const removes = (record: RecordCursor): boolean => {
    if (config.keyIndex === 'events') return isEraseMarker(record);
    return record.hasValue
      ? isSnapshots && EMPTY_SNAPSHOT.equals(record.value!)
      : isCompacted(config);
  };
  const isDeadLetter = ({ headers }: RecordCursor): boolean => {
    const queue = headers.findLast(({ key }) => key === DeadLetterHeader.queue)?.value;
    return queues.get(`${Buffer.from(queue ?? [])}`)?.deadLetters === topic;
  };
  try {
    const batches = splitBatches(records).filter(({ isControl }) => !isControl);
    const [first] = batches;
    if (first === undefined) return 'coordination';
    // The log takes any sequence from an unknown producer, so this could overtake a refused batch.
    if (
      first.hasProducer &&
      !mayBeginEpoch(first.baseSequence) &&
      log.producer(first.producerId) === undefined
    )
      return 'records';
    if (everyRecord(batches, removes)) return 'tombstones';
    return everyRecord(batches, isDeadLetter) ? 'dead letters' : 'records';
  } catch (error) {
    if (!(error instanceof CorruptError)) throw error;
    return 'records';
  }
}

function everyRecord(
  batches: readonly BatchView[],
  test: (record: RecordCursor) => boolean,
): boolean {
  for (const batch of batches) {
    const cursor = new RecordCursor(batch, { maxDecompressedBytes: MAX_DECOMPRESSED_BYTES });
    while (cursor.advance()) if (!test(cursor)) return false;
  }
  return true;
}
