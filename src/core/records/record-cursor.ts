import { Compression, decompress } from '../../base/codec/compression.ts';
import { asciiName } from '../../base/codec/names.ts';
import { ByteReader, CorruptError } from '../../base/codec/reader.ts';
import type { Offset } from '../../base/model/ids.ts';
import { BATCH_HEADER_BYTES, type BatchView } from './batch-view.ts';
import type { RecordHeader } from './record.ts';

/** What a cursor copies, so that it outlives the memory of its batch. */
export type CursorCopies = 'headers' | 'keys and headers' | 'all';

export type RecordCursorOptions =
  /**
   * The most bytes that the records may have after decompression. More is a
   * `DecompressedTooLargeError`.
   */
  | {
      readonly maxDecompressedBytes: number;
      readonly givesBuffers?: boolean;
      readonly copies?: CursorCopies | undefined;
    }
  | GivenRecords;

/** The result of `recordsOf` for a batch, or `count` records in a row from it. */
interface GivenRecords {
  readonly records: Uint8Array;
  readonly count?: number;
  readonly givesBuffers?: boolean;
}

/** What records need of their batch. */
type RecordBase = Pick<
  BatchView,
  'baseOffset' | 'lastOffset' | 'baseTimestamp' | 'maxTimestamp' | 'timestampType' | 'recordCount'
>;

/**
 * Reads the records of one batch. `advance` moves to the next record and checks it; the getters
 * then return its fields. They are valid only after an `advance` that returned true. Keys and
 * values are views of the batch, or of its decompressed bytes. A view that is kept keeps all these
 * bytes in memory.
 *
 * The cursor is strict. It throws `CorruptError` if records do not match their lengths, their count
 * or the header, or if offsets do not rise. The caller must check the checksum of the batch first.
 *
 * Hot path: nothing is allocated for a record except the requested views.
 */
export class RecordCursor {
  readonly #reader: ByteReader;
  /** Where the records end. Starts at 0, so that V8 stores a small integer. */
  readonly #limit: number = 0;
  readonly #buffer: ArrayBufferLike;
  readonly #bufferAt: number;
  readonly #View: ViewClass;
  readonly #copiesKeys: boolean;
  readonly #copiesValues: boolean;
  readonly #copiesHeaders: boolean;
  readonly #baseOffset: Offset;
  readonly #lastOffsetDelta: number;
  readonly #baseTimestamp: number;
  readonly #isAppendTime: boolean;
  /** The time of all records if the batch has an append time. */
  readonly #maxTimestamp: number;
  #recordsLeft: number;
  #recordStart = 0;
  #offsetDelta = -1;
  #timestamp = -1;
  #keyStart = 0;
  #keyBytes = -1;
  #valueStart = 0;
  #valueBytes = -1;
  #headerCount = 0;
  #headersStart = 0;

  /** Decompresses the records. Throws `CorruptError`. */
  constructor(batch: BatchView, options: RecordCursorOptions);
  constructor(batch: RecordBase, options: GivenRecords);
  constructor(batch: BatchView, options: RecordCursorOptions) {
    const reader = readerOf(batch, options);
    // Decompressed records have left the batch already.
    const isInBatch = 'copies' in options && reader.bytes.buffer === batch.source.buffer;
    const copies = isInBatch ? options.copies : undefined;
    this.#reader = reader;
    this.#limit = reader.position + reader.remaining;
    this.#buffer = reader.bytes.buffer;
    this.#bufferAt = reader.bytes.byteOffset;
    this.#View = 'givesBuffers' in options && options.givesBuffers ? BufferView : Uint8Array;
    this.#copiesHeaders = copies !== undefined;
    this.#copiesKeys = this.#copiesHeaders && copies !== 'headers';
    this.#copiesValues = copies === 'all';
    this.#baseOffset = batch.baseOffset;
    this.#lastOffsetDelta = batch.lastOffset - batch.baseOffset;
    this.#baseTimestamp = batch.baseTimestamp;
    this.#isAppendTime = batch.timestampType === 'append';
    this.#maxTimestamp = this.#isAppendTime ? batch.maxTimestamp : -1;
    this.#recordsLeft = ('records' in options ? options.count : undefined) ?? batch.recordCount;
  }

  /** Moves to the next record. Returns false after the last one. */
  advance(): boolean {
    const reader = this.#reader;
    if (this.#recordsLeft === 0) {
      if (reader.remaining === 0) return false;
      throw new CorruptError(`${reader.remaining} bytes follow the last record of a batch`);
    }
    this.#recordsLeft--;
    this.#recordStart = reader.position;
    if (!this.#readUsual()) this.#readAny();
    return true;
  }

  /**
   * Moves on to the first record at or after an offset. Returns false if there is none. Where offsets
   * have no gaps, it reads only the lengths of the records between.
   */
  advanceTo(offset: number): boolean {
    const reader = this.#reader;
    if (this.#recordsLeft === this.#lastOffsetDelta - this.#offsetDelta) {
      const count = Math.max(0, Math.min(offset - this.offset - 1, this.#recordsLeft));
      for (let left = count; left > 0; left--) reader.skip(reader.varint());
      this.#recordsLeft -= count;
      this.#offsetDelta += count;
    }
    while (this.advance()) if (this.offset >= offset) return true;
    return false;
  }

  /**
   * Reads a record without headers whose numbers take at most two bytes each. Most records are like
   * that. For any other record, or a malformed one, it returns false and changes nothing.
   */
  #readUsual(): boolean {
    // The varints are written out, because V8 would not inline five calls.
    const { bytes, position } = this.#reader;
    const limit = this.#limit;
    if (position + USUAL_START_BYTES > limit) return false;
    let at = position;
    let body = bytes[at++]!;
    if (body > 0x7f) body = (body & 0x7f) | (bytes[at++]! << 7);
    const end = at + (body >> 1);
    // The attributes are reserved.
    at++;
    let time = bytes[at++]!;
    if (time > 0x7f) time = (time & 0x7f) | (bytes[at++]! << 7);
    let offsetDelta = bytes[at++]!;
    if (offsetDelta > 0x7f) offsetDelta = (offsetDelta & 0x7f) | (bytes[at++]! << 7);
    let key = bytes[at++]!;
    if (key > 0x7f) key = (key & 0x7f) | (bytes[at++]! << 7);
    const keyStart = at;
    const keyBytes = zigZag(key);
    if (keyBytes > 0) at += keyBytes;
    if (at + 2 > limit) return false;
    let value = bytes[at++]!;
    if (value > 0x7f) value = (value & 0x7f) | (bytes[at++]! << 7);
    const valueStart = at;
    const valueBytes = zigZag(value);
    if (valueBytes > 0) at += valueBytes;
    if ((body | time | offsetDelta | key | value) > TWO_BYTE_VARINT_MAX) return false;
    if ((body & 1) === 1 || keyBytes < -1 || valueBytes < -1) return false;
    if (at + 1 !== end || end > limit || bytes[at] !== 0) return false;
    this.#readTimestamp(zigZag(time));
    this.#readOffset(zigZag(offsetDelta));
    this.#keyStart = keyStart;
    this.#keyBytes = keyBytes;
    this.#valueStart = valueStart;
    this.#valueBytes = valueBytes;
    this.#headerCount = 0;
    this.#reader.moveTo(end);
    return true;
  }

  #readAny(): void {
    const reader = this.#reader;
    const bodyBytes = reader.varint();
    const start = reader.position;
    // The attributes of records are reserved. Kafka's readers ignore them too.
    reader.skip(1);
    this.#readTimestamp(reader.varlong());
    this.#readOffset(reader.varint());
    this.#keyBytes = reader.varint();
    this.#keyStart = skipNullable(reader, this.#keyBytes);
    this.#valueBytes = reader.varint();
    this.#valueStart = skipNullable(reader, this.#valueBytes);
    this.#headerCount = reader.varint();
    this.#headersStart = reader.position;
    if (this.#headerCount !== 0) skipHeaders(reader, this.#headerCount);
    if (reader.position - start !== bodyBytes) {
      throw new CorruptError(
        `a record claims ${bodyBytes} bytes and takes ${reader.position - start}`,
      );
    }
  }

  /** The size of the bytes that it keeps in memory: after decompression, all records. */
  get keptBytes(): number {
    return this.#reader.bytes.length;
  }

  /** Where the next record begins in those bytes. */
  get position(): number {
    return this.#reader.position;
  }

  /** Where the current record begins, like `position`. */
  get recordStart(): number {
    return this.#recordStart;
  }

  /** The stored size of the current record. */
  get recordBytes(): number {
    return this.#reader.position - this.#recordStart;
  }

  /** Undoes the last `advance`, so that the next one comes to the same record. */
  stepBack(): void {
    this.#reader.moveTo(this.#recordStart);
    this.#recordsLeft++;
    this.#offsetDelta--;
  }

  /** A view of the records between two positions. */
  between(start: number, end: number): Uint8Array {
    return this.#reader.bytes.subarray(start, end);
  }

  /** No record follows the current one. */
  get isAtEnd(): boolean {
    return this.#recordsLeft === 0;
  }

  get offset(): Offset {
    // `#readOffset` has checked that it is at most the last offset of the batch.
    return (this.#baseOffset + this.#offsetDelta) as Offset;
  }

  /** Whole ms since 1970; -1 if the record has no time. */
  get timestamp(): number {
    return this.#timestamp;
  }

  get key(): Uint8Array | null {
    const key = this.#view(this.#keyStart, this.#keyBytes);
    return this.#copiesKeys && key !== null ? Buffer.from(key) : key;
  }

  get value(): Uint8Array | null {
    const value = this.#view(this.#valueStart, this.#valueBytes);
    return this.#copiesValues && value !== null ? Buffer.from(value) : value;
  }

  get hasKey(): boolean {
    return this.#keyBytes !== -1;
  }

  get headerCount(): number {
    return this.#headerCount;
  }

  /** False for a tombstone. */
  get hasValue(): boolean {
    return this.#valueBytes !== -1;
  }

  /**
   * Decoded at every call. Invalid UTF-8 in a name becomes replacement characters, as in Java.
   * Brokers do not check names, and a reader that threw here could never get past the record.
   */
  get headers(): readonly RecordHeader[] {
    if (this.#headerCount === 0) return NO_HEADERS;
    // A reader of their own would cost more than the rest of the record.
    const reader = this.#reader;
    const { bytes, position: end } = reader;
    const start = this.#headersStart;
    // One copy serves all headers.
    const copy = this.#copiesHeaders ? Buffer.from(this.#view(start, end - start)!) : undefined;
    const buffer = copy === undefined ? this.#buffer : copy.buffer;
    const bufferAt = copy === undefined ? this.#bufferAt : copy.byteOffset - start;
    const headers = new Array<RecordHeader>(this.#headerCount);
    reader.moveTo(start);
    for (let i = 0; i < headers.length; i++) {
      const keyBytes = reader.varint();
      const at = reader.skip(keyBytes);
      const key = asciiName(bytes, at, keyBytes) ?? lenientUtf8.decode(this.#view(at, keyBytes)!);
      const valueBytes = reader.varint();
      const value =
        valueBytes === -1
          ? null
          : new this.#View(buffer, bufferAt + reader.skip(valueBytes), valueBytes);
      headers[i] = { key, value };
    }
    // The headers end the record, so the reader is where it was.
    return headers;
  }

  /**
   * The value of the first header with this short ASCII name; undefined if there is none. It takes no
   * memory for the other headers, of which a small compressed batch can have millions.
   */
  header(name: string): Uint8Array | null | undefined {
    if (this.#headerCount === 0) return undefined;
    const reader = this.#reader;
    const { bytes, position: end } = reader;
    let found: Uint8Array | null | undefined;
    reader.moveTo(this.#headersStart);
    while (found === undefined && reader.position < end) {
      const keyBytes = reader.varint();
      const at = reader.skip(keyBytes);
      const valueBytes = reader.varint();
      const valueStart = skipNullable(reader, valueBytes);
      if (keyBytes === name.length && asciiName(bytes, at, keyBytes) === name)
        found = this.#view(valueStart, valueBytes);
    }
    reader.moveTo(end);
    return found;
  }

  #readTimestamp(delta: number): void {
    const timestamp = this.#isAppendTime ? this.#maxTimestamp : this.#baseTimestamp + delta;
    if (!Number.isSafeInteger(timestamp)) {
      throw new CorruptError(`${timestamp} is not a timestamp; up to 2^53 is right`);
    }
    this.#timestamp = timestamp;
  }

  #readOffset(delta: number): void {
    if (delta <= this.#offsetDelta || delta > this.#lastOffsetDelta) {
      throw new CorruptError(
        `offset delta ${delta} follows ${this.#offsetDelta} in a batch that ends at ${this.#lastOffsetDelta}`,
      );
    }
    this.#offsetDelta = delta;
  }

  #view(start: number, bytes: number): Uint8Array | null {
    // This costs half as much as `subarray`.
    return bytes === -1 ? null : new this.#View(this.#buffer, this.#bufferAt + start, bytes);
  }
}

type ViewClass = new (buffer: ArrayBufferLike, at: number, bytes: number) => Uint8Array;
/** The class that `subarray` of a `Buffer` uses. It costs half as much as `Buffer.from`. */
const BufferView: ViewClass = Reflect.get(Buffer, Symbol.species);

/** The most bytes of a usual record before its key: four varints and the attributes. */
const USUAL_START_BYTES = 9;
const TWO_BYTE_VARINT_MAX = 0x3fff;
const NO_HEADERS: readonly RecordHeader[] = Object.freeze([]);
const lenientUtf8 = new TextDecoder('utf-8', { ignoreBOM: true });

/** Uncompressed records are read where they lie, without a view of their own. */
function readerOf(batch: BatchView, options: RecordCursorOptions): ByteReader {
  if ('records' in options) return new ByteReader(options.records);
  if (batch.compression !== Compression.none || batch.recordCount <= 0)
    return new ByteReader(recordsOf(batch, options.maxDecompressedBytes));
  const { source, start, sizeInBytes } = batch;
  return new ByteReader(source, start + BATCH_HEADER_BYTES, start + sizeInBytes);
}

/** The decompressed bytes of all records in a batch. Throws `CorruptError`. */
export function recordsOf(batch: BatchView, maxDecompressedBytes: number): Uint8Array {
  const { payload, recordCount } = batch;
  if (recordCount < 0 || (recordCount === 0 && payload.length > 0)) {
    throw new CorruptError(`a batch claims ${recordCount} records in ${payload.length} bytes`);
  }
  // Uncompressed records are in memory already, and a batch without records has nothing to
  // decompress.
  if (recordCount === 0 || batch.compression === Compression.none) return payload;
  return batch.content ?? decompress(batch.compression, payload, maxDecompressedBytes);
}

export const zigZag = (raw: number): number => (raw >>> 1) ^ -(raw & 1);

/** Skips a value of `length` bytes and returns its position; -1 for null. */
const skipNullable = (reader: ByteReader, length: number): number =>
  length === -1 ? -1 : reader.skip(length);

function skipHeaders(reader: ByteReader, claimed: number): void {
  const count = reader.count(claimed, 2);
  for (let i = 0; i < count; i++) {
    reader.skip(reader.varint());
    skipNullable(reader, reader.varint());
  }
}
