import { Compression } from '../../base/codec/compression.ts';
import { partitionForKey } from '../../base/codec/murmur2.ts';
import { secondsMistake } from '../../base/codec/schedule-input.ts';
import { ApiError, Errors } from '../../base/model/errors.ts';
import { MAX_RECORDS } from '../../base/rpc/api/record-service.ts';
import type * as messages from '../../base/rpc/generated/varve/records/v1/records.ts';
import type { ScheduleEntry } from '../../base/rpc/generated/varve/v1/schedule.ts';
import { ProducerBatch } from '../../client/producer/producer-batch.ts';
import { REMEMBERED_BATCHES } from '../../client/producer/producer-options.ts';
import { BatchBuilder } from '../../core/records/batch-builder.ts';
import { BATCH_HEADER_BYTES } from '../../core/records/batch-view.ts';
import type { NewRecord } from '../../core/records/record.ts';
import type { BatchProducer } from '../../core/records/seal-batch.ts';
import { notNegative } from './call.ts';
import { invalid } from './statuses.ts';

/** With an id, only `nowMs` differs between the attempts of a request. */
export interface SendTerms {
  readonly partitionCount: number;
  /** The partition of the records without a key. */
  readonly keyless: number;
  /** The most bytes of a batch with several records. */
  readonly batchBytes: number;
  /** The producer fields of the first batch of each partition. */
  producerIn(partition: number): BatchProducer;
  /** The caller may send all batches again. */
  readonly hasId: boolean;
  /** Names a delayed record that has no name. */
  nameOf(index: number): string;
  readonly nowMs: number;
}

interface Position {
  readonly partition: number;
  /** -1 until the record is stored. */
  offset: number;
}

interface Batch {
  readonly bytes: Uint8Array;
  readonly positions: readonly Position[];
}

type PlacedRecord = NewRecord & { readonly position: Position };

export interface SendPlan {
  readonly positions: readonly Position[];
  /** By partition. */
  readonly batches: ReadonlyMap<number, readonly Batch[]>;
  readonly delayed: readonly ScheduleEntry[];
}

/** A little below the default of `max.message.bytes`. */
export const BATCH_BYTES = 1_000_000;
/** This many entries and headers fit into a request of `ScheduleService`. */
const MAX_DELAYED_PARTS = 4_000;
/**
 * The most batches for one partition. They are stored one after the other, all within the time of
 * one call.
 */
const MAX_BATCHES = 100;

/** Checks the records, and turns them into the batches that each attempt sends alike. Pure. */
export function planSend(
  { topic, records }: Omit<messages.SendRequest, 'id'>,
  terms: SendTerms,
): SendPlan {
  checkRecordCount(records);
  const { partitionCount, keyless, nowMs } = terms;
  const byPartition = new Map<number, PlacedRecord[]>();
  const delayed: ScheduleEntry[] = [];
  const positions = records.map((record, index) => {
    const { key = null, value = null, delayMs, atMs, scheduleId } = record;
    const isDelayed = delayMs !== 0 || atMs !== 0 || scheduleId !== '';
    const { partition = key === null ? keyless : partitionForKey(key, partitionCount) } = record;
    const position = { partition, offset: -1 };
    if (isDelayed) {
      // Before any record of the request is stored.
      const mistake = secondsMistake('at_ms', atMs, nowMs);
      if (mistake !== undefined) throw invalid(mistake);
      const fixed = key === null ? partition : record.partition;
      delayed.push(entryOf(record, fixed, scheduleId || terms.nameOf(index)));
      return position;
    }
    const headers = record.headers.map(({ key, value = null }) => ({ key, value }));
    const timestampMs = notNegative('timestamp_ms', record.timestampMs) || nowMs;
    if (!byPartition.has(partition)) byPartition.set(partition, []);
    byPartition.get(partition)!.push({ key, value, headers, timestampMs, position });
    return position;
  });
  if (delayed.reduce((sum, { headers }) => sum + 1 + headers.length, 0) > MAX_DELAYED_PARTS)
    throw invalid(
      `send at most ${MAX_DELAYED_PARTS} delayed records at a time; each of their headers counts as one more`,
    );
  const batches = new Map<number, Batch[]>();
  for (const [partition, own] of byPartition)
    batches.set(
      partition,
      batchesOf(own, terms.producerIn(partition), terms, `${topic}-${partition}`),
    );
  return { positions, batches, delayed };
}

export function checkRecordCount({ length }: readonly unknown[]): void {
  if (length > MAX_RECORDS)
    throw invalid(`the request has ${length} records; send at most ${MAX_RECORDS} at a time`);
}

function entryOf(
  record: messages.NewRecord,
  partition: number | undefined,
  id: string,
): ScheduleEntry {
  if (record.timestampMs !== 0)
    throw invalid('a delayed record gets the time of its arrival; leave timestamp_ms out');
  const { key, value, headers } = record;
  const [delayMs, atMs] = [
    notNegative('delay_ms', record.delayMs),
    notNegative('at_ms', record.atMs),
  ];
  return { id, cancel: false, atMs, delayMs, partition, key, value, headers };
}

function batchesOf(
  records: readonly PlacedRecord[],
  producer: BatchProducer,
  { batchBytes, hasId }: SendTerms,
  name: string,
): Batch[] {
  const builders: BatchBuilder[] = [];
  let remainingBytes = 0;
  for (let at = 0; at < records.length; at++) {
    const record = records[at]!;
    // The exact size depends on the time, so a repeat could be split at another record.
    const bytes = ProducerBatch.boundOf(record);
    if (bytes > remainingBytes) {
      builders.push(
        new BatchBuilder({
          compression: Compression.none,
          producer: { ...producer, baseSequence: producer.baseSequence + at },
        }),
      );
      remainingBytes = batchBytes - BATCH_HEADER_BYTES;
    }
    remainingBytes -= bytes;
    builders.at(-1)!.append(record);
  }
  // With an id, a leader would not recognise the repeat of more.
  const most = hasId ? REMEMBERED_BATCHES : MAX_BATCHES;
  if (builders.length > most)
    throw new ApiError(
      Errors.RECORD_LIST_TOO_LARGE,
      `the records for ${name} need ${builders.length} batches of ${batchBytes} bytes, and a request ${hasId ? 'with an id ' : ''}may have ${most}; send at most ${Math.floor(most / 2) * batchBytes} bytes at a time${batchBytes < BATCH_BYTES ? ', or raise max.message.bytes' : ''}`,
    );
  const positions = records.map(({ position }) => position);
  return builders.map((each) => ({
    bytes: each.build(),
    positions: positions.splice(0, each.recordCount),
  }));
}
