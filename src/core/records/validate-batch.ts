import { DecompressedTooLargeError } from '../../base/codec/bounded-output.ts';
import { isCompression } from '../../base/codec/compression.ts';
import { CorruptError } from '../../base/codec/reader.ts';
import { Errors, type ProtocolError } from '../../base/model/errors.ts';
import type { Refusal } from '../../base/model/refusal.ts';
import { BatchAttribute, BatchField, BatchView, UnsupportedMagicError } from './batch-view.ts';
import { refuseRecords } from './invalid-records.ts';
import { type RecordTimes, readRecordTimes, TooManyHeadersError } from './record-times.ts';

export interface ClientBatchLimits {
  /** The largest size of a whole batch (`max.message.bytes`). */
  readonly maxBatchBytes: number;
  /** Limits its decompressed size and its headers. Without it, all that readers read is taken. */
  readonly maxDecompressedBytes?: number | undefined;
  /**
   * The earliest and latest time that a producer may give: now minus
   * `message.timestamp.before.max.ms`, and now plus `message.timestamp.after.max.ms`. Infinite if
   * there is no limit, or if the log sets the time.
   */
  readonly earliestTimestampMs: number;
  readonly latestTimestampMs: number;
}

/**
 * Splits `bytes` into its batches. Throws `CorruptError` if they do not fill it exactly;
 * `refusalOfCorrupt` turns that into an error for clients.
 */
export function splitBatches(bytes: Uint8Array): BatchView[] {
  const batches: BatchView[] = [];
  for (let at = 0; at < bytes.length;) {
    const batch = new BatchView(bytes, at);
    batches.push(batch);
    at += batch.sizeInBytes;
  }
  return batches;
}

/**
 * The client's error for a failed `splitBatches`. An old format is an invalid record, which a retry
 * does not help. Damaged bytes may be right the next time.
 */
export const refusalOfCorrupt = (error: CorruptError): Refusal => ({
  error: error instanceof UnsupportedMagicError ? Errors.INVALID_RECORD : Errors.CORRUPT_MESSAGE,
  detail: error.message,
});

/**
 * Checks a batch that a client has produced, with the rules of Kafka's `LogValidator`. Returns why
 * the broker must refuse it; null if it may be stored. An epoch and a sequence without a producer
 * id are accepted, as some clients write them.
 *
 * It reads every record, because one malformed record would stop all consumers of the partition. It
 * writes the real latest time of the records into the header, because retention and searches by
 * time use it.
 */
export function checkClientBatch(batch: BatchView, limits: ClientBatchLimits): Refusal | null {
  if (batch.sizeInBytes > limits.maxBatchBytes) {
    return refuse(
      Errors.MESSAGE_TOO_LARGE,
      `the batch has ${batch.sizeInBytes} bytes; ${limits.maxBatchBytes} are allowed (max.message.bytes of the topic)`,
    );
  }
  // The checksum is checked before the content: if bits were flipped in transit, the error must let
  // the client retry.
  if (!batch.isCrcValid()) {
    return refuse(Errors.CORRUPT_MESSAGE, 'the batch fails its checksum');
  }
  return (
    checkAttributes(batch) ??
    checkOffsets(batch) ??
    checkProducer(batch) ??
    checkRecords(batch, limits)
  );
}

function checkAttributes(batch: BatchView): Refusal | null {
  const { attributes, compression } = batch;
  if (attributes & (BatchAttribute.reservedMask | BatchAttribute.deleteHorizon)) {
    return refuse(Errors.INVALID_RECORD, `attributes ${attributes} are reserved for brokers`);
  }
  if (batch.isControl) {
    return refuse(Errors.INVALID_RECORD, 'clients write no control batches');
  }
  if (!isCompression(compression)) {
    return refuse(
      Errors.UNSUPPORTED_COMPRESSION_TYPE,
      `compression ${compression} is unknown; 0 to 4 are known`,
    );
  }
  return null;
}

function checkOffsets(batch: BatchView): Refusal | null {
  const { recordCount, lastOffsetDelta } = batch;
  if (batch.int64Field(BatchField.baseOffset) !== 0) {
    return refuse(Errors.INVALID_RECORD, 'the base offset of a client is 0');
  }
  if (recordCount <= 0 || lastOffsetDelta !== recordCount - 1) {
    return refuse(
      Errors.INVALID_RECORD,
      `the batch claims ${recordCount} records and a last offset delta of ${lastOffsetDelta}`,
    );
  }
  return null;
}

function checkProducer(batch: BatchView): Refusal | null {
  const id = batch.int64Field(BatchField.producerId);
  if (!(id >= -1)) return refuse(Errors.INVALID_RECORD, 'the producer id is not from -1 to 2^53');
  if (id === -1) {
    return batch.isTransactional
      ? refuse(Errors.INVALID_RECORD, 'a transactional batch has a producer id')
      : null;
  }
  if (batch.producerEpoch < 0 || batch.baseSequence < 0) {
    return refuse(
      Errors.INVALID_RECORD,
      `producer ${id} gives epoch ${batch.producerEpoch} and sequence ${batch.baseSequence}; both start at 0`,
    );
  }
  return null;
}

function checkRecords(batch: BatchView, limits: ClientBatchLimits): Refusal | null {
  if (batch.timestampType === 'append') {
    return refuse(Errors.INVALID_TIMESTAMP, 'only the log gives the time of the append');
  }
  if (Number.isNaN(batch.int64Field(BatchField.baseTimestamp))) {
    return refuse(Errors.INVALID_TIMESTAMP, 'the base timestamp of the batch is beyond 2^53');
  }
  let times: RecordTimes;
  try {
    times = readRecordTimes(batch, limits.maxDecompressedBytes);
  } catch (error) {
    if (error instanceof DecompressedTooLargeError || error instanceof TooManyHeadersError) {
      const detail = `${error.message} (log.decompressed.max.bytes); send smaller batches`;
      return refuse(Errors.MESSAGE_TOO_LARGE, detail);
    }
    if (!(error instanceof CorruptError)) throw error;
    // The checksum is right, so the client meant these bytes, and a retry would fail too.
    return refuse(Errors.INVALID_RECORD, `the records cannot be read: ${error.message}`);
  }
  const { earliestMs, latestMs } = times;
  const refusal = checkTimestamp(earliestMs, limits) ?? checkTimestamp(latestMs, limits);
  if (refusal !== null)
    return (
      refuseRecords(
        batch,
        refusal,
        ({ timestamp }) => checkTimestamp(timestamp, limits) !== null,
      ) ?? refusal
    );
  batch.setMaxTimestamp(latestMs);
  return null;
}

function checkTimestamp(timestamp: number, limits: ClientBatchLimits): Refusal | null {
  if (timestamp === -1) return null;
  if (timestamp < 0)
    return refuse(Errors.INVALID_TIMESTAMP, `${timestamp} is not a timestamp; -1 and up are`);
  if (timestamp < limits.earliestTimestampMs || timestamp > limits.latestTimestampMs) {
    return refuse(
      Errors.INVALID_TIMESTAMP,
      `timestamp ${timestamp} is not from ${limits.earliestTimestampMs} to ${limits.latestTimestampMs}`,
    );
  }
  return null;
}

const refuse = (error: ProtocolError, detail: string): Refusal => ({ error, detail });
