import { Compression } from '../../base/codec/compression.ts';
import { CorruptError } from '../../base/codec/reader.ts';
import { ApiError, Errors } from '../../base/model/errors.ts';
import type { PlainRecord } from '../../base/rpc/generated/varve/v1/log.codec.ts';
import { malformedRequest } from '../../base/rpc/method.ts';
import type { Entries } from '../../base/rpc/protobuf/encoded-entries.ts';
import { BatchBuilder } from '../../core/records/batch-builder.ts';
import { BatchView, batchSizeAt } from '../../core/records/batch-view.ts';
import { RecordCursor } from '../../core/records/record-cursor.ts';

/**
 * Builds and decodes batches for clients that do not. This is convenient, but slow, as the broker
 * must handle every record.
 */

/**
 * Builds one batch of a client's records. A record without a timestamp gets `nowMs`.
 *
 * @throws ApiError INVALID_TIMESTAMP, or INVALID_REQUEST for a record that is malformed
 */
export function batchOf(records: Entries<PlainRecord>, nowMs: number): Uint8Array {
  const builder = new BatchBuilder({ compression: Compression.none });
  try {
    appendAll(builder, records, nowMs);
  } catch (error) {
    if (!(error instanceof CorruptError)) throw error;
    throw malformedRequest(error);
  }
  return builder.build();
}

function appendAll(builder: BatchBuilder, records: Entries<PlainRecord>, nowMs: number): void {
  for (const { key, value, headers, timestampMs } of records) {
    if (timestampMs < 0) {
      const detail = `timestamp ${timestampMs} of a record is before 1970; 0 stands for now`;
      throw new ApiError(Errors.INVALID_TIMESTAMP, detail);
    }
    builder.append({
      key: key ?? null,
      value: value ?? null,
      headers: headers.map((header) => ({ key: header.key, value: header.value ?? null })),
      timestampMs: timestampMs === 0 ? nowMs : timestampMs,
    });
  }
}

export interface PortionLimits {
  /** Most bytes that a batch may come to when it is decompressed. */
  readonly batchBytes: number;
  /** Most bytes of one portion, unless one record is larger. */
  readonly portionBytes: number;
}

/**
 * Yields the records of whole batches from `fromOffset` on, without control records. There is at
 * least one portion, which may be empty.
 *
 * @throws CorruptError if a batch is damaged or too large, after the portions before it
 */
export function* portionsOf(
  batches: readonly Uint8Array[],
  fromOffset: number,
  limits: PortionLimits,
): Iterable<{ readonly records: readonly PlainRecord[]; readonly isLast: boolean }> {
  let records: PlainRecord[] = [];
  let bytes = 0;
  for (const batch of batchesIn(batches)) {
    if (batch.isControl) continue;
    const cursor = new RecordCursor(batch, { maxDecompressedBytes: limits.batchBytes });
    while (cursor.advance()) {
      if (cursor.offset < fromOffset) continue;
      const record = recordAt(cursor);
      const size = sizeOf(record);
      if (records.length > 0 && bytes + size > limits.portionBytes) {
        yield { records, isLast: false };
        records = [];
        bytes = 0;
      }
      records.push(record);
      bytes += size;
    }
  }
  yield { records, isLast: true };
}

function* batchesIn(pieces: readonly Uint8Array[]): Iterable<BatchView> {
  for (const piece of pieces) {
    for (let at = 0; at < piece.length;) {
      const size = batchSizeAt(piece, at);
      if (size <= 0) throw new CorruptError('a piece of a read is not whole batches');
      yield new BatchView(piece, at);
      at += size;
    }
  }
}

const recordAt = (cursor: RecordCursor): PlainRecord => ({
  key: cursor.key ?? undefined,
  value: cursor.value ?? undefined,
  headers: cursor.headers.map(({ key, value }) => ({ key, value: value ?? undefined })),
  timestampMs: cursor.timestamp,
  offset: cursor.offset,
});

/** The most bytes of a record in a message beside its key, value and headers. */
const RECORD_OVERHEAD_BYTES = 64;

function sizeOf({ key, value, headers }: PlainRecord): number {
  let bytes = RECORD_OVERHEAD_BYTES + (key?.length ?? 0) + (value?.length ?? 0);
  // A name takes at most 3 bytes a character.
  for (const header of headers) bytes += 16 + header.key.length * 3 + (header.value?.length ?? 0);
  return bytes;
}
