import { type Compression, compress } from '../../codec/compression.ts';
import { CorruptError } from '../../codec/reader.ts';
import { ByteWriter } from '../../codec/writer.ts';
import type { Log } from '../../log/log.ts';
import { checkLedBatches } from '../../log/write/append-check.ts';
import { type Refusal, refuse } from '../../model/refusal.ts';
import { BATCH_HEADER_BYTES, type BatchView } from '../../records/batch-view.ts';
import { isPrincipal, PRINCIPAL_HEADER, withPrincipal } from '../../records/principal-header.ts';
import { withPayload } from '../../records/rebuild-batch.ts';
import { writeRecord } from '../../records/record.ts';
import { RecordCursor } from '../../records/record-cursor.ts';
import { MAX_DECOMPRESSED_BYTES } from '../../records/record-times.ts';
import { refusalOfCorrupt, splitBatches } from '../../records/validate-batch.ts';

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
  const { config, topicPartition } = log;
  const principal = config.hasPrincipalHeader ? Buffer.from(writer.principal) : undefined;
  if (principal === undefined && writer.mayCopy(topicPartition.topic)) return records;
  try {
    const batches = splitBatches(records);
    // A new checksum would hide damage. The leader gives the times, so no clock matters here.
    const refusal = checkLedBatches(batches, config, 'client', 0, log.decompressedMaxBytes);
    if (refusal !== null) return refusal;
    if (principal === undefined && !batches.some(namesPrincipal)) return records;
    const out = new ByteWriter(records.length);
    for (const batch of batches) {
      const content = contentOf(batch, principal, config.maxMessageBytes - out.length);
      if (content === undefined) return tooLarge(config.maxMessageBytes);
      const codec = batch.compression as Compression;
      out.bytes(withPayload(batch, codec, compress(codec, content)));
    }
    return out.toBytes();
  } catch (error) {
    if (!(error instanceof CorruptError)) throw error;
    return refusalOfCorrupt(error);
  }
}

const cursorOf = (batch: BatchView): RecordCursor =>
  new RecordCursor(batch, { maxDecompressedBytes: MAX_DECOMPRESSED_BYTES });

function namesPrincipal(batch: BatchView): boolean {
  for (const cursor = cursorOf(batch); cursor.advance();)
    if (cursor.headers.some(isPrincipal)) return true;
  return false;
}

/** Undefined if the batch would be too large. That limit also bounds the time of compressing it. */
function contentOf(
  batch: BatchView,
  principal: Uint8Array | undefined,
  maxBatchBytes: number,
): Uint8Array | undefined {
  const out = new ByteWriter(batch.sizeInBytes);
  for (const cursor = cursorOf(batch); cursor.advance();) {
    const { key, value, offset, timestamp: timestampMs } = cursor;
    const record = { key, value, timestampMs, headers: withPrincipal(cursor.headers, principal) };
    const timestampDelta = timestampMs - batch.baseTimestamp;
    writeRecord(out, record, { offsetDelta: offset - batch.baseOffset, timestampDelta });
    if (BATCH_HEADER_BYTES + out.length > maxBatchBytes) return undefined;
  }
  return out.toBytes();
}

const tooLarge = (maxBytes: number): Refusal =>
  refuse(
    'MESSAGE_TOO_LARGE',
    `with the header ${PRINCIPAL_HEADER} and without compression, the batch has more than ${maxBytes} bytes (max.message.bytes of the topic); send smaller batches`,
  );
