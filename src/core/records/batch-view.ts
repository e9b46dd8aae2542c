import { crc32cOfRange } from '../../base/codec/crc32c.ts';
import { CorruptError } from '../../base/codec/reader.ts';
import {
  type LeaderEpoch,
  leaderEpoch,
  NO_PRODUCER_ID,
  type Offset,
  offset,
  type ProducerId,
  producerId,
} from '../../base/model/ids.ts';

/**
 * RecordBatch v2, big-endian: Kafka's unit on the wire, on disk and in replication.
 *
 *      0 base offset i64            27 base timestamp i64 (or the delete horizon, attribute bit 6)
 *      8 batch length i32           35 max timestamp i64 (append time: the time of all records)
 *     12 leader epoch i32           43 producer id i64, -1 = none
 *     16 magic i8 = 2               51 producer epoch i16
 *     17 CRC-32C of 21.. u32        53 base sequence i32
 *     21 attributes i16             57 record count i32, 0 if compaction left none
 *     23 last offset delta i32      61 records, one compressed block if a codec is set
 *
 * The batch length counts what follows it. Base offset and leader epoch lie before the checksum, so
 * that a broker sets them without touching the rest.
 */
export const BATCH_HEADER_BYTES = 61;
/** The base offset and the batch length. Without them the size of a batch is unknown. */
export const BATCH_LENGTH_PREFIX_BYTES = 12;
/** The only record format since Kafka 4. */
export const BATCH_MAGIC = 2;

/** Positions of the fields. */
export const BatchField = {
  baseOffset: 0,
  batchLength: 8,
  leaderEpoch: 12,
  magic: 16,
  crc: 17,
  attributes: 21,
  lastOffsetDelta: 23,
  baseTimestamp: 27,
  maxTimestamp: 35,
  producerId: 43,
  producerEpoch: 51,
  baseSequence: 53,
  recordCount: 57,
} as const;

/** Bits of the attributes. */
export const BatchAttribute = {
  codecMask: 0x07,
  appendTime: 0x08,
  transactional: 0x10,
  control: 0x20,
  deleteHorizon: 0x40,
  reservedMask: 0xff80,
} as const;

/** `create`: the time of the producer. `append`: the time at which the leader stored the batch. */
export type TimestampType = 'create' | 'append';

/** A record format from before Kafka 0.11, which is no longer served (KIP-724). */
export class UnsupportedMagicError extends CorruptError {
  override readonly name = 'UnsupportedMagicError';

  constructor(magic: number) {
    super(`record format ${magic} is not supported; format ${BATCH_MAGIC} is`);
  }
}

/**
 * The full size that the batch at `position` claims; -1 if fewer than 12 bytes are there. It may
 * exceed the available bytes. A size below 61 means corruption (a negative length gives 0).
 */
export function batchSizeAt(bytes: Uint8Array, position: number): number {
  if (bytes.length - position < BATCH_LENGTH_PREFIX_BYTES) return -1;
  const length = int32At(bytes, position + BatchField.batchLength);
  return Math.max(0, length + BATCH_LENGTH_PREFIX_BYTES);
}

/** The number of records of the batch at `position`. */
export const recordCountAt = (bytes: Uint8Array, position: number): number =>
  int32At(bytes, position + BatchField.recordCount);

/** The number of records in whole batches. It reads only their headers, and allocates nothing. */
export function countRecords(batches: Uint8Array): number {
  let count = 0;
  for (let at = 0; at < batches.length;) {
    count += recordCountAt(batches, at);
    at += Math.max(BATCH_HEADER_BYTES, batchSizeAt(batches, at));
  }
  return count;
}

const int32At = (bytes: Uint8Array, at: number): number =>
  (bytes[at]! << 24) | (bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!;

/**
 * Reads the header of one batch in place, inside a larger array. A view always covers a whole batch
 * of format 2. Nothing else is certain before `isCrcValid`, and `checkClientBatch` for batches from
 * clients. Getters throw `CorruptError` for numbers that no sound batch has, including 64-bit
 * numbers beyond 2^53.
 *
 * Hot path: it makes no typed array or `DataView` unasked, as they cost more than a small batch.
 */
export class BatchView {
  /** The array in which the batch lies, from `start` on. */
  readonly source: Uint8Array;
  readonly start: number = 0;
  readonly sizeInBytes: number = 0;
  /** The decompressed payload, if the maker of the view has it. Readers then use that. */
  content: Uint8Array | undefined;
  #bytes: Uint8Array | undefined;

  /** Throws `CorruptError` without a whole batch, `UnsupportedMagicError` for old formats. */
  constructor(bytes: Uint8Array, start: number) {
    const size = batchSizeAt(bytes, start);
    const available = bytes.length - start;
    const magic = available > BatchField.magic ? bytes[start + BatchField.magic]! : BATCH_MAGIC;
    // The format is checked before the size, as old formats have batches that are smaller than this
    // header.
    if (magic < BATCH_MAGIC) throw new UnsupportedMagicError(magic);
    if (magic > BATCH_MAGIC) throw new CorruptError(`${magic} is not a record format; 2 is`);
    if (size < BATCH_HEADER_BYTES || size > available) {
      throw new CorruptError(`a batch claims ${size} bytes where ${available} are there`);
    }
    this.source = bytes;
    this.start = start;
    this.sizeInBytes = size;
  }

  /**
   * The bytes of this batch, not copied. Always a plain `Uint8Array`, even if a `Buffer` was given.
   */
  get bytes(): Uint8Array {
    const { source } = this;
    this.#bytes ??= new Uint8Array(source.buffer, source.byteOffset + this.start, this.sizeInBytes);
    return this.#bytes;
  }

  get baseOffset(): Offset {
    return offset(this.#atLeast(0, BatchField.baseOffset, 'base offset'));
  }

  get leaderEpoch(): LeaderEpoch {
    const epoch = this.#int32(BatchField.leaderEpoch);
    if (epoch < -1) throw new CorruptError(`${epoch} is not a leader epoch; -1 and up are`);
    return leaderEpoch(epoch);
  }

  /** Always 2, as the constructor refuses other formats. */
  get magic(): number {
    return BATCH_MAGIC;
  }

  get crc(): number {
    return this.#int32(BatchField.crc) >>> 0;
  }

  get attributes(): number {
    return this.#int32(BatchField.attributes) >>> 16;
  }

  get lastOffsetDelta(): number {
    return this.#int32(BatchField.lastOffsetDelta);
  }

  /** Time of the first record in ms; -1 if it has none. Record times are relative to it. */
  get baseTimestamp(): number {
    return this.#atLeast(Number.MIN_SAFE_INTEGER, BatchField.baseTimestamp, 'base timestamp');
  }

  /** The largest time of a record in ms; -1 if none has one. */
  get maxTimestamp(): number {
    return this.#atLeast(Number.MIN_SAFE_INTEGER, BatchField.maxTimestamp, 'max timestamp');
  }

  get producerId(): ProducerId {
    return producerId(this.#atLeast(-1, BatchField.producerId, 'producer id'));
  }

  /** Meaningless without a producer id: some clients then write 0. */
  get producerEpoch(): number {
    return this.#int32(BatchField.producerEpoch) >> 16;
  }

  /** Meaningless without a producer id; -1 in control batches. */
  get baseSequence(): number {
    return this.#int32(BatchField.baseSequence);
  }

  get recordCount(): number {
    return this.#int32(BatchField.recordCount);
  }

  get lastOffset(): Offset {
    const delta = this.lastOffsetDelta;
    const last = this.baseOffset + delta;
    // `nextOffset` must be a safe integer too.
    if (delta < 0 || last >= Number.MAX_SAFE_INTEGER) {
      throw new CorruptError(`a batch from ${this.baseOffset} ends ${delta} further`);
    }
    return offset(last);
  }

  get nextOffset(): Offset {
    return offset(this.lastOffset + 1);
  }

  /** Sequence of the last record; -1 if there are none. Sequences wrap from 2^31-1 to 0. */
  get lastSequence(): number {
    const base = this.baseSequence;
    return base < 0 ? -1 : (base + this.lastOffsetDelta) % 0x8000_0000;
  }

  /** From 0 to 7. `Compression` names 0 to 4. */
  get compression(): number {
    return this.attributes & BatchAttribute.codecMask;
  }

  get timestampType(): TimestampType {
    return this.attributes & BatchAttribute.appendTime ? 'append' : 'create';
  }

  get isTransactional(): boolean {
    return (this.attributes & BatchAttribute.transactional) !== 0;
  }

  get isControl(): boolean {
    return (this.attributes & BatchAttribute.control) !== 0;
  }

  get hasProducer(): boolean {
    return this.producerId !== NO_PRODUCER_ID;
  }

  /** When compaction may drop tombstones and markers (KIP-534); -1 if not set. */
  get deleteHorizonMs(): number {
    return this.attributes & BatchAttribute.deleteHorizon ? this.baseTimestamp : -1;
  }

  /** The records, or one compressed block of them. Not copied. */
  get payload(): Uint8Array {
    return this.bytes.subarray(BATCH_HEADER_BYTES);
  }

  /** The 64-bit field at a position of `BatchField`; NaN if it is beyond 2^53. Never throws. */
  int64Field(position: number): number {
    const value = this.#int32(position) * 0x1_0000_0000 + (this.#int32(position + 4) >>> 0);
    return Number.isSafeInteger(value) ? value : Number.NaN;
  }

  isCrcValid(): boolean {
    return this.#computeCrc() === this.crc;
  }

  /** Writes the offset and leader epoch into the bytes. The checksum does not cover them. */
  assignOffset(baseOffset: Offset, epoch: LeaderEpoch): void {
    this.#setInt64(BatchField.baseOffset, baseOffset);
    this.#setInt32(BatchField.leaderEpoch, epoch);
  }

  /** Writes the latest time of the records into the bytes, and updates the checksum. */
  setMaxTimestamp(timestampMs: number): void {
    if (this.int64Field(BatchField.maxTimestamp) === timestampMs) return;
    this.#setInt64(BatchField.maxTimestamp, timestampMs);
    this.#setInt32(BatchField.crc, this.#computeCrc());
  }

  /** Writes the append time for all records into the bytes, and updates the checksum. */
  setLogAppendTime(timestampMs: number): void {
    // The flag is in the low byte.
    this.source[this.start + BatchField.attributes + 1]! |= BatchAttribute.appendTime;
    this.#setInt64(BatchField.maxTimestamp, timestampMs);
    this.#setInt32(BatchField.crc, this.#computeCrc());
  }

  /** Readers of a batch with an append time do not see its producer's. Clears one beyond 2^53. */
  dropUnsafeCreateTime(): void {
    if (!Number.isNaN(this.int64Field(BatchField.baseTimestamp))) return;
    this.#setInt64(BatchField.baseTimestamp, 0);
    this.#setInt32(BatchField.crc, this.#computeCrc());
  }

  #computeCrc(): number {
    const { source, start } = this;
    return crc32cOfRange(source, start + BatchField.attributes, start + this.sizeInBytes);
  }

  #atLeast(minimum: number, position: number, name: string): number {
    const value = this.int64Field(position);
    if (!(value >= minimum)) {
      throw new CorruptError(`the ${name} of a batch is not from ${minimum} to below 2^53`);
    }
    return value;
  }

  #int32(position: number): number {
    return int32At(this.source, this.start + position);
  }

  #setInt32(position: number, value: number): void {
    for (let i = 0; i < 4; i++) this.source[this.start + position + i] = value >>> (24 - 8 * i);
  }

  #setInt64(position: number, value: number): void {
    this.#setInt32(position, Math.floor(value / 0x1_0000_0000));
    this.#setInt32(position + 4, value >>> 0);
  }
}
