import { CorruptError } from '../../base/codec/reader.ts';
import type { BatchView } from './batch-view.ts';
import { RecordCursor, recordsOf, zigZag } from './record-cursor.ts';

/**
 * The earliest and latest time of the records in a batch, in ms. Records without a time do not
 * count; both are -1 if no record has one.
 */
export interface RecordTimes {
  readonly earliestMs: number;
  readonly latestMs: number;
}

/** The most bytes to which a batch may decompress. Readers read that much; a broker may take less. */
export const MAX_DECOMPRESSED_BYTES: number = 128 * 1024 * 1024;

/** About the memory of a decoded header, which may take two bytes in a batch. */
const HEADER_BYTES = 128;

export class TooManyHeadersError extends CorruptError {
  override readonly name = 'TooManyHeadersError';
}

/**
 * Reads the times from the records themselves, because the header has only what the producer
 * claims. It reads every record, so a batch that passes can be read by consumers too. Throws
 * `CorruptError`, and its subclasses for too much content or too many headers.
 *
 * @param maxBytes for a new batch, the most that its content and its decoded headers may each take
 */
export function readRecordTimes(batch: BatchView, maxBytes?: number): RecordTimes {
  const records = recordsOf(batch, maxBytes ?? MAX_DECOMPRESSED_BYTES);
  const maxHeaders = Math.floor((maxBytes ?? Infinity) / HEADER_BYTES);
  return walkPlain(batch, records) ?? walkAny(new RecordCursor(batch, { records }), maxHeaders);
}

function walkAny(cursor: RecordCursor, maxHeaders: number): RecordTimes {
  let headers = 0;
  let earliestMs = Infinity;
  let latestMs = -1;
  while (cursor.advance()) {
    const { timestamp, headerCount } = cursor;
    headers += headerCount;
    if (headers > maxHeaders)
      throw new TooManyHeadersError(`the batch has more than the ${maxHeaders} headers allowed`);
    if (timestamp !== -1 && timestamp < earliestMs) earliestMs = timestamp;
    if (timestamp > latestMs) latestMs = timestamp;
  }
  return timesOf(earliestMs, latestMs);
}

/**
 * A faster version for records without headers and with short numbers, as most are. Returns `null`
 * if a record is different or malformed; the cursor then decides.
 *
 * Hot path: every produced record is read here, in less than half the time that a cursor takes.
 */
function walkPlain(batch: BatchView, records: Uint8Array): RecordTimes | null {
  const { baseTimestamp, recordCount } = batch;
  if (batch.timestampType === 'append') return null;
  const numbers = new ShortVarints(records);
  let earliestMs = Infinity;
  let latestMs = -1;
  for (let index = 0; index < recordCount; index++) {
    const bodyBytes = numbers.next();
    const end = numbers.position + bodyBytes;
    // Skips the attributes.
    numbers.position++;
    const timestamp = baseTimestamp + numbers.next();
    const offsetDelta = numbers.next();
    const keyBytes = numbers.next();
    if (keyBytes > 0) numbers.position += keyBytes;
    const valueBytes = numbers.next();
    if (valueBytes > 0) numbers.position += valueBytes;
    const hasHeaders = records[numbers.position++] !== 0;
    if (hasHeaders || numbers.position !== end || offsetDelta !== index) return null;
    if (keyBytes < -1 || valueBytes < -1 || numbers.isOver) return null;
    if (timestamp !== -1 && timestamp < earliestMs) earliestMs = timestamp;
    if (timestamp > latestMs) latestMs = timestamp;
  }
  return numbers.position === records.length ? timesOf(earliestMs, latestMs) : null;
}

/** Reads varints of up to three bytes. A batch of a megabyte may have 10,000 of them. */
class ShortVarints {
  position = 0;
  /** Set when a longer varint was met. All results are then invalid. */
  isOver = false;
  readonly #bytes: Uint8Array;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  next(): number {
    const first = this.#bytes[this.position++]!;
    if (first < 0x80) return zigZag(first);
    const second = this.#bytes[this.position++]!;
    const two = (first & 0x7f) | (second << 7);
    return second < 0x80 ? zigZag(two) : this.#third(two & 0x3fff);
  }

  #third(two: number): number {
    const third = this.#bytes[this.position++]!;
    if (third >= 0x80) this.isOver = true;
    return zigZag(two | (third << 14));
  }
}

const timesOf = (earliestMs: number, latestMs: number): RecordTimes => ({
  earliestMs: earliestMs === Infinity ? -1 : earliestMs,
  latestMs,
});
