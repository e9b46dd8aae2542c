import { ApiError, Errors } from '../../../src/base/model/errors.ts';
import type { BrokerServices } from '../../../src/core/broker/broker-services.ts';
import type { FetchResult } from '../../../src/core/broker/fetch/fetch-once.ts';
import type { BatchView } from '../../../src/core/records/batch-view.ts';
import { readControlRecord } from '../../../src/core/records/control-batch.ts';
import { RecordCursor } from '../../../src/core/records/record-cursor.ts';
import { splitBatches } from '../../../src/core/records/validate-batch.ts';
import type { Isolation } from '../../../src/core/replication/partition.ts';
import type { Call } from './broker-calls.ts';
import type { StoredBatch } from './transaction-history.ts';
import { check } from './transactor.ts';

export interface ReadRecord {
  readonly offset: number;
  readonly key: string;
  readonly value: string | null;
}

export interface Fetched<Item> {
  readonly items: Item[];
  readonly next: number;
  readonly highWatermark: number;
}

interface Place {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
  readonly maxBytes: number;
}

function* recordsOf(batch: BatchView): Generator<ReadRecord> {
  if (batch.isControl || batch.recordCount === 0) return;
  const cursor = new RecordCursor(batch, { maxDecompressedBytes: 1 << 20 });
  while (cursor.advance()) {
    const { offset, key, value } = cursor;
    yield { offset, key: `${Buffer.from(key!)}`, value: value && `${Buffer.from(value)}` };
  }
}

const fetching =
  <Item>(
    place: Place,
    isolation: Isolation,
    itemsOf: (batches: BatchView[], response: FetchResult) => Iterable<Item>,
  ): Call<Fetched<Item>> =>
  async (api) => {
    const request = { ...place, topicId: new Uint8Array(0), leaderEpoch: -1 };
    const [response] = await api.fetchOnce([request], {
      minBytes: 1,
      maxBytes: place.maxBytes,
      maxWaitMs: 500,
      isolation,
    }).answered;
    check(response!.error);
    const batches = response!.batches.flatMap(splitBatches);
    const next = batches.at(-1)?.nextOffset ?? place.offset;
    return {
      items: [...itemsOf(batches, response!)],
      next,
      highWatermark: response!.offsets!.highWatermark,
    };
  };

/** Leaves out aborted batches by the list in the answer, as Kafka's Java consumer does. */
export const fetchAsKafka = (place: Place): Call<Fetched<ReadRecord>> =>
  fetching(place, 'read_committed', function* (batches, { aborts = [] }) {
    const coming = [...aborts];
    const aborted = new Set<number>();
    for (const batch of batches) {
      while (coming.length > 0 && coming[0]!.firstOffset <= batch.lastOffset)
        aborted.add(coming.shift()!.producerId);
      if (batch.isControl && readControlRecord(batch)?.type === 'abort')
        aborted.delete(batch.producerId);
      if (batch.isTransactional && aborted.has(batch.producerId)) continue;
      for (const record of recordsOf(batch)) if (record.offset >= place.offset) yield record;
    }
  });

export const fetchStored = (place: Place): Call<Fetched<StoredBatch>> =>
  fetching(place, 'read_uncommitted', (batches) =>
    batches.map((batch) => {
      const { baseOffset: offset, producerId, producerEpoch, isTransactional } = batch;
      const marker = batch.isControl
        ? (readControlRecord(batch) as StoredBatch['marker'])
        : undefined;
      const values = [...recordsOf(batch)].map(({ value }) => value!);
      return { offset, producerId, producerEpoch, isTransactional, values, marker };
    }),
  );

/**
 * What a replica would give to readers of committed records if it led. Null if the node has none.
 */
export async function readReplica(
  { replicas }: BrokerServices,
  topic: string,
  partition: number,
): Promise<Fetched<ReadRecord> | null> {
  const log = replicas.partition(topic, partition)?.log;
  if (log === undefined) return null;
  const { abortedBatches, lastStableOffset: end, highWatermark, logEndOffset } = log;
  if (highWatermark < logEndOffset) throw new ApiError(Errors.OFFSET_NOT_AVAILABLE);
  const items: ReadRecord[] = [];
  for (let from = log.logStartOffset; from < end;) {
    const read = await log.read(from, 1 << 20, end);
    if (!read.ok) throw new ApiError(Errors.OFFSET_NOT_AVAILABLE, read.detail);
    for (const batch of (abortedBatches?.leaveOut(read, from) ?? read).batches.flatMap(
      splitBatches,
    ))
      items.push(...recordsOf(batch));
    from = read.nextOffset;
  }
  return { items, next: end, highWatermark };
}
