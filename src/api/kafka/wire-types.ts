import type { ByteReader } from '../../base/codec/reader.ts';
import { CorruptError } from '../../base/codec/reader.ts';
import { assert } from '../../base/model/assert.ts';
import type { FrameWriter } from './frame-writer.ts';

/**
 * Reads and writes values of one type. In flexible versions lengths are `compact`: an unsigned
 * varint of the length plus one, and 0 for null. In other versions they are an int16 or int32, and
 * -1 for null.
 */
export interface WireType<T> {
  readonly name: string;
  /** The value of a field in versions that do not have it. */
  readonly empty: T;
  read(reader: ByteReader, isCompact: boolean): T;
  write(writer: FrameWriter, value: T, isCompact: boolean): void;
  /** Skips a value and returns about how many bytes of heap it would take. */
  skip(reader: ByteReader, isCompact: boolean): number;
}

/** A type whose values begin with their length, so that they can be null. */
export interface NullableWireType<T> extends WireType<T> {
  readNullable(reader: ByteReader, isCompact: boolean): T | null;
  writeNullable(writer: FrameWriter, value: T | null, isCompact: boolean): void;
  skipNullable(reader: ByteReader, isCompact: boolean): number;
}

/** Estimated heap of a view of a buffer, of a string besides its characters, and of a number. */
const VIEW_BYTES = 96;
const STRING_BYTES = 24;
const NUMBER_BYTES = 8;

const UUID_BYTES = 16;

const within2To53 = (value: number): number =>
  Math.max(Number.MIN_SAFE_INTEGER, Math.min(value, Number.MAX_SAFE_INTEGER));

/** A type of fixed length. */
function fixed<T>(
  name: string,
  bytes: number,
  empty: T,
  read: (reader: ByteReader) => T,
  write: (writer: FrameWriter, value: T) => void,
): WireType<T> {
  return {
    name,
    empty,
    read,
    write,
    skip: (reader) => {
      reader.skip(bytes);
      return name === 'uuid' ? VIEW_BYTES : NUMBER_BYTES;
    },
  };
}

export const INT8: WireType<number> = fixed(
  'int8',
  1,
  0,
  (r) => r.int8(),
  (w, v) => w.fields.int8(v),
);
export const INT16: WireType<number> = fixed(
  'int16',
  2,
  0,
  (r) => r.int16(),
  (w, v) => w.fields.int16(v),
);
export const UINT16: WireType<number> = fixed(
  'uint16',
  2,
  0,
  (r) => r.int16() & 0xffff,
  (w, v) => w.fields.int16((v << 16) >> 16),
);
export const INT32: WireType<number> = fixed(
  'int32',
  4,
  0,
  (r) => r.int32(),
  (w, v) => w.fields.int32(v),
);
export const INT64: WireType<number> = fixed(
  'int64',
  8,
  0,
  // Clients ask for the largest int64 as a time or an offset. Every value beyond 2^53 is larger
  // than any of Varve's.
  (r) => within2To53(r.int32() * 0x1_0000_0000 + r.uint32()),
  (w, v) => w.fields.int64(v),
);
export const FLOAT64: WireType<number> = fixed(
  'float64',
  8,
  0,
  (r) => Buffer.from(r.view(8)).readDoubleBE(),
  (w, v) => {
    const bytes = Buffer.alloc(8);
    bytes.writeDoubleBE(v);
    w.fields.bytes(bytes);
  },
);
export const BOOL: WireType<boolean> = fixed(
  'bool',
  1,
  false,
  (r) => r.int8() !== 0,
  (w, v) => w.fields.int8(v ? 1 : 0),
);

/** Means "no id" in messages. */
export const NO_UUID: Uint8Array = new Uint8Array(UUID_BYTES);

/** A view of 16 bytes of the message. */
export const UUID: WireType<Uint8Array> = fixed(
  'uuid',
  UUID_BYTES,
  NO_UUID,
  (r) => r.view(UUID_BYTES),
  (w, v) => w.fields.bytes(v),
);

/** The largest int16. Compact strings have the same limit, as in Kafka. */
const MAX_SHORT_LENGTH = 0x7fff;

/** Returns the length of the value, or -1 for null. */
function readLength(reader: ByteReader, isCompact: boolean, isLong: boolean): number {
  const length = isCompact ? reader.uvarint() - 1 : isLong ? reader.int32() : reader.int16();
  if (length < -1 || (!isLong && length > MAX_SHORT_LENGTH)) {
    throw new CorruptError(`a length of ${length} is claimed`);
  }
  return length;
}

export function writeLength(
  writer: FrameWriter,
  length: number,
  isCompact: boolean,
  isLong: boolean,
): void {
  assert(isLong || length <= MAX_SHORT_LENGTH, 'a string has its length in an int16');
  if (isCompact) writer.fields.uvarint(length + 1);
  else if (isLong) writer.fields.int32(length);
  else writer.fields.int16(length);
}

interface Sized<T> {
  readonly name: string;
  readonly empty: T;
  /** Whether a length that is not compact is an int32 instead of an int16. */
  readonly isLong: boolean;
  /** Estimated heap of a value: a fixed part, and this many bytes for each byte of the message. */
  readonly heapBytes: number;
  readonly heapFactor: number;
  read(reader: ByteReader, length: number): T;
  write(writer: FrameWriter, value: T, writeLength: (length: number) => void): void;
}

function sized<T>(type: Sized<T>): NullableWireType<T> {
  const { name, empty, isLong } = type;
  const readNullable = (reader: ByteReader, isCompact: boolean): T | null => {
    const length = readLength(reader, isCompact, isLong);
    return length === -1 ? null : type.read(reader, length);
  };
  const write = (writer: FrameWriter, value: T, isCompact: boolean): void =>
    type.write(writer, value, (length) => writeLength(writer, length, isCompact, isLong));
  const skipNullable = (reader: ByteReader, isCompact: boolean): number => {
    const length = readLength(reader, isCompact, isLong);
    if (length === -1) return NUMBER_BYTES;
    reader.skip(length);
    return type.heapBytes + length * type.heapFactor;
  };
  return {
    name,
    empty,
    read: (reader, isCompact) => {
      const value = readNullable(reader, isCompact);
      if (value === null) throw new CorruptError(`a ${name} is null that must not be`);
      return value;
    },
    write,
    skip: skipNullable,
    readNullable,
    writeNullable: (writer, value, isCompact) => {
      if (value === null) writeLength(writer, -1, isCompact, isLong);
      else write(writer, value, isCompact);
    },
    skipNullable,
  };
}

const encoder = new TextEncoder();

export const STRING: NullableWireType<string> = sized({
  name: 'string',
  empty: '',
  isLong: false,
  heapBytes: STRING_BYTES,
  heapFactor: 2,
  read: (reader, length) => reader.utf8(length),
  write: (writer, value, withLength) => {
    const bytes = encoder.encode(value);
    withLength(bytes.length);
    writer.fields.bytes(bytes);
  },
});

/** Bytes as a view of the message. */
export const BYTES: NullableWireType<Uint8Array> = sized({
  name: 'bytes',
  empty: new Uint8Array(0),
  isLong: true,
  heapBytes: VIEW_BYTES,
  heapFactor: 0,
  read: (reader, length) => reader.view(length),
  write: (writer, value, withLength) => {
    withLength(value.length);
    writer.fields.bytes(value);
  },
});

/** Record batches: read as one view of the message, written as pieces without a copy. */
export const RECORDS: NullableWireType<readonly Uint8Array[]> = sized({
  name: 'records',
  empty: [],
  isLong: true,
  heapBytes: 2 * VIEW_BYTES,
  heapFactor: 0,
  read: (reader, length) => [reader.view(length)],
  write: (writer, pieces, withLength) => {
    let length = 0;
    for (const piece of pieces) length += piece.length;
    withLength(length);
    writer.lend(pieces);
  },
});
