import { DecompressedTooLargeError } from '../../../base/codec/bounded-output.ts';
import { type Compression, compress } from '../../../base/codec/compression.ts';
import { CorruptError } from '../../../base/codec/reader.ts';
import { ByteWriter } from '../../../base/codec/writer.ts';
import { type Refusal, refuse } from '../../../base/model/refusal.ts';
import type { Log } from '../../../core/log/log.ts';
import { checkLedBatches } from '../../../core/log/write/append-check.ts';
import { BATCH_HEADER_BYTES, type BatchView } from '../../../core/records/batch-view.ts';
import { PRINCIPAL_HEADER, withPrincipal } from '../../../core/records/principal-header.ts';
import { withPayload } from '../../../core/records/rebuild-batch.ts';
import { writeRecord } from '../../../core/records/record.ts';
import { RecordCursor } from '../../../core/records/record-cursor.ts';
import { refusalOfCorrupt, splitBatches } from '../../../core/records/validate-batch.ts';

/** A plain producer of an event store or a table. */
export interface Writer {
  readonly principal: string;
  /** Whether it may store the principals of others in a topic that records none, as a mirror does. */
  mayCopy(topic: string): boolean;
}

/** A producer's batches as they are stored. They keep their codec, offsets and sequences. */
export function withPrincipals(
  log: Log,
  records: Uint8Array,
  writer: Writer,
): Uint8Array | Refusal {
  const { config, topicPartition, decompressedMaxBytes } = log;
  const principal = config.hasPrincipalHeader ? Buffer.from(writer.principal) : undefined;
  const staysAsItIs =
    principal === undefined &&
    (writer.mayCopy(topicPartition.topic) || !mayNamePrincipal(records, decompressedMaxBytes));
  if (staysAsItIs) return records;
  try {
    const batches = splitBatches(records);
    // A new checksum would hide damage. The leader gives the times, so no clock matters here.
    const refusal = checkLedBatches(batches, config, 'client', 0, decompressedMaxBytes);
    if (refusal !== null) return refusal;
    const out = new ByteWriter(records.length);
    // All must fit without compression. That bounds the memory and the time of this work.
    let freeBytes = config.maxMessageBytes;
    for (const batch of batches) {
      const content = contentOf(batch, principal, freeBytes - BATCH_HEADER_BYTES);
      freeBytes -= BATCH_HEADER_BYTES + content.length;
      const codec = batch.compression as Compression;
      out.bytes(withPayload(batch, codec, compress(codec, content)));
    }
    return out.toBytes();
  } catch (error) {
    if (error instanceof DecompressedTooLargeError) return tooLarge(config.maxMessageBytes);
    if (!(error instanceof CorruptError)) throw error;
    return refusalOfCorrupt(error);
  }
}

/** Also true for batches that cannot be read, so that their check says what is wrong. */
function mayNamePrincipal(records: Uint8Array, maxDecompressedBytes: number): boolean {
  try {
    for (const batch of splitBatches(records))
      for (const cursor = new RecordCursor(batch, { maxDecompressedBytes }); cursor.advance();)
        if (cursor.header(PRINCIPAL_HEADER) !== undefined) return true;
    return false;
  } catch (error) {
    if (!(error instanceof CorruptError)) throw error;
    return true;
  }
}

/** @throws DecompressedTooLargeError if the records have more than `maxBytes`, before or after */
function contentOf(
  batch: BatchView,
  principal: Uint8Array | undefined,
  maxBytes: number,
): Uint8Array {
  if (maxBytes <= 0) throw new DecompressedTooLargeError(0);
  const out = new ByteWriter(batch.sizeInBytes);
  const cursor = new RecordCursor(batch, { maxDecompressedBytes: maxBytes });
  while (cursor.advance()) {
    const { key, value, offset, timestamp: timestampMs } = cursor;
    const record = { key, value, timestampMs, headers: withPrincipal(cursor.headers, principal) };
    const timestampDelta = timestampMs - batch.baseTimestamp;
    writeRecord(out, record, { offsetDelta: offset - batch.baseOffset, timestampDelta });
    if (out.length > maxBytes) throw new DecompressedTooLargeError(maxBytes);
  }
  return out.toBytes();
}

const tooLarge = (maxBytes: number): Refusal =>
  refuse(
    'MESSAGE_TOO_LARGE',
    `with the header ${PRINCIPAL_HEADER} and without compression, the batch has more than ${maxBytes} bytes (max.message.bytes of the topic); send smaller batches`,
  );
