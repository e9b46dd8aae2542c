import { Compression } from '../../base/codec/compression.ts';
import { ByteReader, CorruptError } from '../../base/codec/reader.ts';
import { ByteWriter } from '../../base/codec/writer.ts';
import { type LeaderEpoch, NO_PRODUCER_ID, type ProducerId } from '../../base/model/ids.ts';
import { BATCH_HEADER_BYTES, BatchView } from './batch-view.ts';
import { writeRecord } from './record.ts';
import { RecordCursor } from './record-cursor.ts';
import { sealBatch } from './seal-batch.ts';

/**
 * A control batch carries a message of the brokers to the readers of a partition. The key of its
 * record is version i16, type i16; the value depends on the type. Raft logs write the types from 2
 * on.
 */
// biome-ignore format: the index is the number on the wire
const types = [
  'abort', 'commit', 'leaderChange', 'snapshotHeader', 'snapshotFooter', 'kraftVersion', 'kraftVoters',
] as const;

export type ControlType = (typeof types)[number];
/** Whether the transaction of a producer was aborted or committed. */
export type MarkerType = Extract<ControlType, 'abort' | 'commit'>;

export type ControlRecord =
  | { readonly type: MarkerType; readonly coordinatorEpoch: number }
  | { readonly type: Exclude<ControlType, MarkerType> }
  /** A type of a newer Kafka. Readers skip it. */
  | { readonly type: 'unknown'; readonly number: number };

export interface TransactionMarker {
  readonly type: MarkerType;
  readonly producerId: ProducerId;
  readonly producerEpoch: number;
  /** The epoch of the transaction coordinator. Partitions refuse markers with an older one. */
  readonly coordinatorEpoch: number;
  readonly timestampMs: number;
}

const VERSION = 0;
const KEY_BYTES = 4;
/** Control records are tens of bytes; Raft's voter sets are the largest. */
const MAX_CONTROL_BYTES = 1024 * 1024;

/** A batch of 78 bytes with the marker as its only record; the value is version i16, epoch i32. */
export function buildTransactionMarker(marker: TransactionMarker): Uint8Array {
  const key = new ByteWriter(KEY_BYTES);
  key.int16(VERSION);
  key.int16(types.indexOf(marker.type));
  const value = new ByteWriter(6);
  value.int16(VERSION);
  value.int32(marker.coordinatorEpoch);

  const batch = new ByteWriter(BATCH_HEADER_BYTES + 17);
  batch.reserve(BATCH_HEADER_BYTES);
  const { timestampMs } = marker;
  const record = { key: key.toBytes(), value: value.toBytes(), timestampMs };
  writeRecord(batch, record, { offsetDelta: 0, timestampDelta: 0 });
  const bytes = batch.toBytes();
  sealBatch(bytes, {
    baseOffset: 0,
    compression: Compression.none,
    isTransactional: true,
    isControl: true,
    recordCount: 1,
    baseTimestamp: timestampMs,
    maxTimestamp: timestampMs,
    producer: { id: marker.producerId, epoch: marker.producerEpoch, baseSequence: -1 },
  });
  return bytes;
}

/**
 * A marker that ends nothing, at the last offset of a batch. Some of Kafka's clients never get past
 * an empty batch at the end of a log.
 */
export function blankMarker(batch: BatchView, epoch: LeaderEpoch): Uint8Array {
  const bytes = buildTransactionMarker({
    type: 'commit',
    producerId: NO_PRODUCER_ID,
    producerEpoch: -1,
    coordinatorEpoch: 0,
    timestampMs: Math.max(0, batch.maxTimestamp),
  });
  new BatchView(bytes, 0).assignOffset(batch.lastOffset, epoch);
  return bytes;
}

/**
 * Reads the first record of a control batch; transaction markers have only one. `undefined` if
 * compaction has removed it. Throws `CorruptError`.
 */
export function readControlRecord(batch: BatchView): ControlRecord | undefined {
  if (!batch.isControl) throw new CorruptError('a batch of data was read as a control batch');
  const cursor = new RecordCursor(batch, { maxDecompressedBytes: MAX_CONTROL_BYTES });
  if (!cursor.advance()) return undefined;
  const { key, value } = cursor;
  if (key === null) throw new CorruptError('a control record has no key');
  const keyReader = new ByteReader(key);
  requireVersion(keyReader.int16());
  const number = keyReader.int16();
  const type = types[number];
  if (type === undefined) return { type: 'unknown', number };
  if (type !== 'abort' && type !== 'commit') return { type };
  if (value === null) throw new CorruptError('a transaction marker has no value');
  const valueReader = new ByteReader(value);
  requireVersion(valueReader.int16());
  return { type, coordinatorEpoch: valueReader.int32() };
}

/** The record of a control batch, if that ends a transaction. Throws `CorruptError`. */
export function readMarker(
  batch: BatchView,
): Extract<ControlRecord, { readonly coordinatorEpoch: number }> | undefined {
  const record = readControlRecord(batch);
  return record?.type === 'commit' || record?.type === 'abort' ? record : undefined;
}

/**
 * Newer versions only add fields at the end, so they can be read. Versions below 0 do not exist.
 */
function requireVersion(version: number): void {
  if (version < VERSION) throw new CorruptError(`${version} is not a version of a control record`);
}
