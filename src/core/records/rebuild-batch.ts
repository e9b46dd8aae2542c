import { type Compression, compress } from '../../base/codec/compression.ts';
import { crc32c } from '../../base/codec/crc32c.ts';
import { ByteReader } from '../../base/codec/reader.ts';
import { ByteWriter } from '../../base/codec/writer.ts';
import { type LeaderEpoch, NO_PRODUCER_ID, type Offset } from '../../base/model/ids.ts';
import {
  BATCH_HEADER_BYTES,
  BATCH_LENGTH_PREFIX_BYTES,
  BATCH_MAGIC,
  BatchAttribute,
  BatchField,
  type BatchView,
} from './batch-view.ts';

/** The records of a batch that stay when it is compacted. */
export interface KeptRecords {
  /** All records of the batch, decompressed. */
  readonly records: Uint8Array;
  /** For each record, whether it stays. At least one does. */
  readonly isKept: readonly boolean[];
  /** The latest timestamp of the records that stay; -1 if none has one. */
  readonly latestMs: number;
  /** When compaction may drop the tombstones of the batch; -1 if the batch does not say it. */
  readonly deleteHorizonMs: number;
}

/** The times of records farther apart than this do not fit into their deltas. */
const MAX_DELTA_MS = 2 ** 51;

/**
 * Makes a batch with some records of another one. The records keep their offsets and timestamps.
 * The batch keeps its first and last offset and its producer. A delete horizon replaces the base
 * timestamp, as in Kafka (KIP-534), so each record then gets a new timestamp delta.
 */
export function rebuildBatch(batch: BatchView, kept: KeptRecords): Uint8Array {
  const { deleteHorizonMs, latestMs } = kept;
  const isAppendTime = batch.timestampType === 'append';
  // If the deltas would not fit, the batch gets no horizon, and its tombstones stay.
  const hasHorizon = deleteHorizonMs >= 0 && latestMs < MAX_DELTA_MS;
  const baseTimestamp = hasHorizon ? deleteHorizonMs : batch.baseTimestamp;
  const shiftMs = isAppendTime ? 0 : batch.baseTimestamp - baseTimestamp;
  const { records, count } = copyRecords(kept, shiftMs);
  const payload = compress(batch.compression as Compression, records);
  const attributes =
    (batch.attributes & ~BatchAttribute.deleteHorizon) |
    (hasHorizon || (deleteHorizonMs >= 0 && batch.deleteHorizonMs >= 0)
      ? BatchAttribute.deleteHorizon
      : 0);
  const out = new ByteWriter(BATCH_HEADER_BYTES + payload.length);
  writeHeader(out, batch, {
    attributes,
    baseTimestamp,
    maxTimestamp: isAppendTime ? batch.maxTimestamp : latestMs,
    recordCount: count,
    payloadBytes: payload.length,
  });
  out.bytes(payload);
  return sealed(out);
}

/** Makes the same batch in another codec. It copies the header unread, valid or not. */
export function withPayload(batch: BatchView, codec: Compression, payload: Uint8Array): Uint8Array {
  const out = new ByteWriter(BATCH_HEADER_BYTES + payload.length);
  out.bytes(batch.bytes.subarray(0, BatchField.attributes));
  out.int16((batch.attributes & ~BatchAttribute.codecMask) | codec);
  out.bytes(batch.bytes.subarray(out.length, BATCH_HEADER_BYTES));
  out.bytes(payload);
  out.setInt32(BatchField.batchLength, out.length - BATCH_LENGTH_PREFIX_BYTES);
  return sealed(out);
}

/** Makes a batch without records that keeps the offsets and the producer of another one. */
export function emptiedBatch(batch: BatchView): Uint8Array {
  const out = new ByteWriter(BATCH_HEADER_BYTES);
  const { codecMask, deleteHorizon } = BatchAttribute;
  writeHeader(out, batch, {
    attributes: batch.attributes & ~(codecMask | deleteHorizon),
    baseTimestamp: -1,
    maxTimestamp: batch.maxTimestamp,
    recordCount: 0,
    payloadBytes: 0,
  });
  return sealed(out);
}

/** Offsets of one leader epoch that have no records any more. */
export interface EmptyRange {
  readonly baseOffset: Offset;
  /** Inclusive; less than 2^31 after the first. */
  readonly lastOffset: Offset;
  readonly leaderEpoch: LeaderEpoch;
}

/**
 * Makes a batch without records and without a producer, which covers the offsets of removed
 * batches.
 */
export function emptyBatch({ baseOffset, lastOffset, leaderEpoch }: EmptyRange): Uint8Array {
  const out = new ByteWriter(BATCH_HEADER_BYTES);
  const lastOffsetDelta = lastOffset - baseOffset;
  const none = { producerId: NO_PRODUCER_ID, producerEpoch: -1, baseSequence: -1 };
  writeHeader(
    out,
    { baseOffset, leaderEpoch, lastOffsetDelta, ...none },
    { attributes: 0, baseTimestamp: -1, maxTimestamp: -1, recordCount: 0, payloadBytes: 0 },
  );
  return sealed(out);
}

/** Copies the records that stay. Their timestamp deltas grow by `shiftMs`. */
function copyRecords(
  { records, isKept }: KeptRecords,
  shiftMs: number,
): { readonly records: Uint8Array; readonly count: number } {
  const reader = new ByteReader(records);
  const out = new ByteWriter(records.length);
  let count = 0;
  for (const stays of isKept) {
    const start = reader.position;
    const bodyBytes = reader.varint();
    const end = reader.position + bodyBytes;
    if (stays && shiftMs === 0) {
      out.bytes(records.subarray(start, end));
    } else if (stays) {
      const attributes = reader.int8();
      const body = new ByteWriter(bodyBytes + 8);
      body.int8(attributes);
      body.varlong(reader.varlong() + shiftMs);
      body.bytes(records.subarray(reader.position, end));
      out.varint(body.length);
      out.bytes(body.toBytes());
    }
    if (stays) count++;
    reader.skip(end - reader.position);
  }
  return { records: out.toBytes(), count };
}

/** The fields that a compacted batch keeps from the original. */
type Origin = Pick<
  BatchView,
  'baseOffset' | 'leaderEpoch' | 'lastOffsetDelta' | 'producerId' | 'producerEpoch' | 'baseSequence'
>;

interface OwnFields {
  readonly attributes: number;
  readonly baseTimestamp: number;
  readonly maxTimestamp: number;
  readonly recordCount: number;
  readonly payloadBytes: number;
}

function writeHeader(out: ByteWriter, origin: Origin, own: OwnFields): void {
  out.int64(origin.baseOffset);
  out.int32(BATCH_HEADER_BYTES + own.payloadBytes - BATCH_LENGTH_PREFIX_BYTES);
  out.int32(origin.leaderEpoch);
  out.int8(BATCH_MAGIC);
  out.int32(0);
  out.int16(own.attributes);
  out.int32(origin.lastOffsetDelta);
  out.int64(own.baseTimestamp);
  out.int64(own.maxTimestamp);
  out.int64(origin.producerId);
  out.int16(origin.producerEpoch);
  out.int32(origin.baseSequence);
  out.int32(own.recordCount);
}

function sealed(out: ByteWriter): Uint8Array {
  const bytes = out.toBytes();
  out.setInt32(BatchField.crc, crc32c(bytes.subarray(BatchField.attributes)) | 0);
  return bytes;
}
