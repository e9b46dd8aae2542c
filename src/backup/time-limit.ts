import type { BatchView } from '../records/batch-view.ts';
import { RecordCursor } from '../records/record-cursor.ts';
import { MAX_DECOMPRESSED_BYTES } from '../records/record-times.ts';
import { splitBatches } from '../records/validate-batch.ts';
import type { Archive } from './archive.ts';
import { chunksOf, folderOf, type PartitionBackup, type TopicBackup } from './manifest.ts';

/** How much of a partition is restored. */
export interface Limit {
  /** Exclusive. */
  readonly end: number;
  /** Before this offset the partition gets every committed record of the original. */
  readonly wholeTo: number;
  /** For each producer, the offset from which its transactions are left out, as they go on behind an end. */
  readonly leftOut: ReadonlyMap<number, number>;
}

export const noLimit = ({ end, stable }: PartitionBackup): Limit => ({
  end,
  wholeTo: stable,
  leftOut: new Map(),
});

/** The batches of one transaction in one partition. */
interface Part {
  readonly producerId: number;
  readonly epoch: number;
  readonly firstOffset: number;
  /** Whether one of them lies at or behind the end. */
  readonly isLate: boolean;
  /** In Kafka's first protocol the transactions of a producer share an epoch. In the second, each marker raises it. */
  readonly sharesEpoch: boolean;
}

interface End {
  readonly offset: number;
  readonly hasTransactions: boolean;
}

/**
 * Ends each partition before its first record of a later time, and leaves out the transactions that do not fit as a
 * whole. `mayBeTorn` says that some of them cannot be recognised in other partitions.
 */
export async function limitsAt(
  archive: Archive,
  topic: TopicBackup,
  untilMs: number,
): Promise<{ readonly limits: Limit[]; readonly mayBeTorn: boolean }> {
  const ends: End[] = [];
  /** For each producer, the epoch of its first transaction that is late in any partition. */
  const lateEpochs = new Map<number, number>();
  let mayBeTorn = false;
  for (const index of topic.partitions.keys()) {
    const end = await scan(archive, topic, index, untilMs, (part) => {
      if (!part.isLate) return;
      const { producerId, epoch } = part;
      if (part.sharesEpoch) mayBeTorn = topic.partitions.length > 1;
      else lateEpochs.set(producerId, Math.min(epoch, lateEpochs.get(producerId) ?? epoch));
    });
    ends.push(end);
  }
  const limits: Limit[] = [];
  for (const [index, { stable }] of topic.partitions.entries()) {
    const leftOut = new Map<number, number>();
    // The second pass needs what the first has found in all partitions.
    const leaveOut = ({ producerId, epoch, firstOffset, isLate }: Part): void => {
      const isOut = isLate || epoch >= (lateEpochs.get(producerId) ?? Number.POSITIVE_INFINITY);
      if (isOut && !leftOut.has(producerId)) leftOut.set(producerId, firstOffset);
    };
    const { offset: end, hasTransactions } = ends[index]!;
    if (hasTransactions) await scan(archive, topic, index, untilMs, leaveOut);
    const wholeTo = [...leftOut.values()].reduce((a, b) => Math.min(a, b), Math.min(end, stable));
    limits.push({ end, wholeTo, leftOut });
  }
  return { limits, mayBeTorn };
}

/** Finds the end of a partition, and visits its transactions. */
async function scan(
  archive: Archive,
  { topicId, partitions }: TopicBackup,
  index: number,
  untilMs: number,
  visit: (part: Part) => void,
): Promise<End> {
  const partition = partitions[index]!;
  const open = new Map<number, Part>();
  let end: number | undefined;
  let hasTransactions = false;
  for await (const bytes of archive.readChunks(folderOf(topicId, index), chunksOf(partition))) {
    for (const batch of splitBatches(bytes)) {
      const { producerId, producerEpoch: epoch, baseOffset } = batch;
      const part = open.get(producerId);
      if (batch.isControl) {
        if (part !== undefined) visit({ ...part, sharesEpoch: part.epoch === epoch });
        open.delete(producerId);
        continue;
      }
      end ??= firstLater(batch, untilMs, partition);
      if (!batch.isTransactional) continue;
      hasTransactions = true;
      const isLate = end !== undefined;
      const first = { producerId, epoch, firstOffset: baseOffset, sharesEpoch: true };
      open.set(producerId, { ...(part ?? first), isLate });
    }
  }
  // Earlier versions stored transactional batches without markers, which count as plain records.
  return { offset: end ?? partition.end, hasTransactions };
}

function firstLater(
  batch: BatchView,
  untilMs: number,
  { start, uncheckedBefore }: PartitionBackup,
): number | undefined {
  if (batch.maxTimestamp <= untilMs && batch.baseOffset >= uncheckedBefore) return undefined;
  const cursor = new RecordCursor(batch, { maxDecompressedBytes: MAX_DECOMPRESSED_BYTES });
  while (cursor.advance())
    if (cursor.offset >= start && cursor.timestamp > untilMs) return cursor.offset;
  return undefined;
}
