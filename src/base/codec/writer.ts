import { assert } from '../model/assert.ts';

const encoder = new TextEncoder();
/** What the first four bytes of a varint hold. */
const TWO_TO_28 = 2 ** 28;

/** Writes big-endian values into a growing buffer; the counterpart of `ByteReader`. */
export class ByteWriter {
  #bytes: Uint8Array<ArrayBuffer>;
  #view: DataView;
  #length = 0;

  /** @param memory the initial size, or an array to write into that owns its whole buffer */
  constructor(memory: number | Uint8Array<ArrayBuffer> = 256) {
    this.#bytes = typeof memory === 'number' ? new Uint8Array(memory) : memory;
    this.#view = new DataView(this.#bytes.buffer);
  }

  /** The current buffer. Another writer can use it when this one is finished. */
  get memory(): Uint8Array<ArrayBuffer> {
    return this.#bytes;
  }

  /** The number of bytes written, which is also the next position. */
  get length(): number {
    return this.#length;
  }

  /** The written bytes, as a view. The next write may make it stale. */
  toBytes(): Uint8Array<ArrayBuffer> {
    return this.#bytes.subarray(0, this.#length);
  }

  /** Removes the content and keeps the buffer. */
  clear(): void {
    this.#length = 0;
  }

  int8(value: number): void {
    const at = this.reserve(1);
    this.#view.setInt8(at, value);
  }

  int16(value: number): void {
    const at = this.reserve(2);
    this.#view.setInt16(at, value);
  }

  int32(value: number): void {
    const at = this.reserve(4);
    this.#view.setInt32(at, value);
  }

  uint32(value: number): void {
    const at = this.reserve(4);
    this.#view.setUint32(at, value);
  }

  /** Writes a safe integer as 64 bits. */
  int64(value: number): void {
    assert(Number.isSafeInteger(value), 'only safe integers are written');
    const at = this.reserve(8);
    this.#view.setInt32(at, Math.floor(value / 0x1_0000_0000));
    this.#view.setUint32(at + 4, value >>> 0);
  }

  /** Writes a 32-bit number as a zig-zag varint. */
  varint(value: number): void {
    this.uvarint(zigZagInt(value));
  }

  /** Writes a number from -2^52 to below 2^52 as a zig-zag varint. */
  varlong(value: number): void {
    this.uvarint(zigZagLong(value));
  }

  /** Writes a safe integer from 0 on as an unsigned varint. */
  uvarint(value: number): void {
    assertUnsigned(value);
    const at = this.reserve(uvarintBytes(value));
    putUvarint(this.#bytes, at, value);
  }

  bytes(value: Uint8Array): void {
    const at = this.reserve(value.length);
    this.#bytes.set(value, at);
  }

  /** Writes UTF-8 without a length, and returns the number of bytes. */
  utf8(text: string): number {
    // A UTF-16 code unit takes at most three bytes in UTF-8.
    const at = this.reserve(text.length * 3);
    const { written } = encoder.encodeInto(text, this.#bytes.subarray(at));
    this.#length = at + written;
    return written;
  }

  /** Overwrites four bytes that were written before. */
  setInt32(position: number, value: number): void {
    assert(position + 4 <= this.#length, 'only what was written can be overwritten');
    this.#view.setInt32(position, value);
  }

  /**
   * Reserves `count` bytes and returns their position. This may replace `#view`, so call it
   * first: `this.#view.setInt8(this.reserve(1), …)` could write into the old buffer.
   */
  reserve(count: number): number {
    const at = this.#length;
    const needed = at + count;
    if (needed > this.#bytes.length) this.#grow(needed);
    this.#length = needed;
    return at;
  }

  #grow(needed: number): void {
    const bytes = new Uint8Array(Math.max(needed, this.#bytes.length * 2));
    bytes.set(this.#bytes.subarray(0, this.#length));
    this.#bytes = bytes;
    this.#view = new DataView(bytes.buffer);
  }
}

const zigZagInt = (value: number): number => ((value << 1) ^ (value >> 31)) >>> 0;
const zigZagLong = (value: number): number => (value >= 0 ? value * 2 : -value * 2 - 1);

/** The number of bytes that `ByteWriter.varint` writes: one for each seven bits. */
export const varintBytes = (value: number): number => groupsOf(zigZagInt(value));

/** The number of bytes that `ByteWriter.varlong` writes. */
export function varlongBytes(value: number): number {
  if ((value | 0) === value) return varintBytes(value);
  assertUnsigned(zigZagLong(value));
  return uvarintBytes(zigZagLong(value));
}

/** Like `ByteWriter.varint`, into space that is reserved already. Returns the position after it. */
export function putVarint(bytes: Uint8Array, from: number, value: number): number {
  let at = from;
  let rest = zigZagInt(value);
  for (; rest >= 0x80; rest >>>= 7) bytes[at++] = rest | 0x80;
  bytes[at] = rest;
  return at + 1;
}

/** Like `putVarint`, but for `ByteWriter.varlong`. */
export const putVarlong = (bytes: Uint8Array, at: number, value: number): number =>
  (value | 0) === value ? putVarint(bytes, at, value) : putUvarint(bytes, at, zigZagLong(value));

/** Like `putVarint`, but for `ByteWriter.uvarint`. */
export function putUvarint(bytes: Uint8Array, from: number, value: number): number {
  let at = from;
  // Shifts only work up to 32 bits, but `|` gives the lowest 32 of any safe integer.
  let rest = value | 0;
  if (value > 0x7fff_ffff) {
    for (; at < from + 4; rest >>= 7) bytes[at++] = rest | 0x80;
    rest = (value / TWO_TO_28) | 0;
  }
  for (; rest >= 0x80; rest >>= 7) bytes[at++] = rest | 0x80;
  bytes[at] = rest;
  return at + 1;
}

function assertUnsigned(value: number): void {
  assert(Number.isSafeInteger(value) && value >= 0, 'only safe integers from 0 are written');
}

/** The number of bytes that `ByteWriter.uvarint` writes. */
export const uvarintBytes = (value: number): number =>
  value > 0x7fff_ffff ? 4 + groupsOf(value / TWO_TO_28) : groupsOf(value);

/** How many groups of seven bits a number of 32 bits has. */
const groupsOf = (value: number): number => ((38 - Math.clz32(value | 1)) / 7) | 0;
