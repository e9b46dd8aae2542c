import { AssertionError } from '../model/assert.ts';

/** Bytes from outside the program are invalid: cut short, out of range or inconsistent. */
export class CorruptError extends Error {
  override readonly name: string = 'CorruptError';
}

/**
 * Runs a decoder that makes ids. The id types assert that their value is valid. In bytes from
 * outside the program an invalid id is not a bug, so the assertion becomes a `CorruptError`.
 */
export function corruptIfBroken<T>(decode: () => T): T {
  try {
    return decode();
  } catch (cause) {
    if (!(cause instanceof AssertionError)) throw cause;
    throw new CorruptError(`what was read is wrong: ${cause.message}`, { cause });
  }
}

/**
 * Reads big-endian values from bytes that come from outside the program. It checks every count
 * against the remaining bytes before anything is allocated for it. It refuses 64-bit numbers that
 * JavaScript cannot hold exactly.
 */
export class ByteReader {
  readonly bytes: Uint8Array;
  #dataView: DataView | undefined;
  #position = 0;
  readonly #end: number = 0;

  /** Reads from `start` up to `end`. Positions count from the beginning of `bytes`. */
  constructor(bytes: Uint8Array, start = 0, end: number = bytes.length) {
    this.bytes = bytes;
    this.#position = start;
    this.#end = end;
  }

  /** Made on demand, as records have only varints. */
  get #view(): DataView {
    const { bytes } = this;
    this.#dataView ??= new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    return this.#dataView;
  }

  get position(): number {
    return this.#position;
  }

  get remaining(): number {
    return this.#end - this.#position;
  }

  /** Skips `count` bytes and returns their position. */
  skip(count: number): number {
    const start = this.#position;
    if (!(count >= 0 && count <= this.#end - start)) {
      throw new CorruptError(`${count} bytes are claimed where ${this.remaining} are left`);
    }
    this.#position += count;
    return start;
  }

  /** The caller has checked that `position` is within the bytes. */
  moveTo(position: number): void {
    this.#position = position;
  }

  int8(): number {
    return this.#view.getInt8(this.skip(1));
  }

  uint8(): number {
    return this.bytes[this.skip(1)]!;
  }

  int16(): number {
    return this.#view.getInt16(this.skip(2));
  }

  int32(): number {
    return this.#view.getInt32(this.skip(4));
  }

  uint32(): number {
    return this.#view.getUint32(this.skip(4));
  }

  uint32le(): number {
    return this.#view.getUint32(this.skip(4), true);
  }

  int64(): number {
    const at = this.skip(8);
    const value = this.#view.getInt32(at) * 0x1_0000_0000 + this.#view.getUint32(at + 4);
    if (!Number.isSafeInteger(value)) throw new CorruptError('a 64-bit number is beyond 2^53');
    return value;
  }

  /** A zig-zag varint of up to 32 bits (sint32 in protobuf, VARINT in Kafka). */
  varint(): number {
    const short = this.#shortVarint();
    if (short >= 0) return (short >>> 1) ^ -(short & 1);
    const raw = this.#longVarint(5);
    if (raw > 0xffff_ffff) throw new CorruptError('a varint is beyond 32 bits');
    return (raw >>> 1) ^ -(raw & 1);
  }

  /** A zig-zag varint of up to 64 bits, with a value from -2^52 to below 2^52. */
  varlong(): number {
    const short = this.#shortVarint();
    if (short >= 0) return (short >>> 1) ^ -(short & 1);
    const raw = this.#longVarint(10);
    if (!Number.isSafeInteger(raw)) throw new CorruptError('a varint is beyond 2^52');
    return raw % 2 === 0 ? raw / 2 : -(raw + 1) / 2;
  }

  /** An unsigned varint whose value is a safe integer. */
  uvarint(): number {
    const short = this.#shortVarint();
    if (short >= 0) return short;
    const value = this.#longVarint(10);
    if (!Number.isSafeInteger(value)) throw new CorruptError('a varint is beyond 2^53');
    return value;
  }

  /** A view of the next `count` bytes, not a copy. */
  view(count: number): Uint8Array {
    const start = this.skip(count);
    return this.bytes.subarray(start, start + count);
  }

  /** Decodes the next `count` bytes as UTF-8. Throws if they are malformed. */
  utf8(count: number): string {
    try {
      return strictUtf8.decode(this.view(count));
    } catch (cause) {
      throw new CorruptError('a text is not UTF-8', { cause });
    }
  }

  /** Checks that `claimed` elements of at least `minBytes` each fit into the remaining bytes. */
  count(claimed: number, minBytes: number): number {
    if (claimed < 0 || claimed * minBytes > this.remaining) {
      throw new CorruptError(`${claimed} elements are claimed in ${this.remaining} bytes`);
    }
    return claimed;
  }

  /**
   * Reads a varint of one or two bytes that does not end the bytes. Otherwise it returns -1 and
   * reads nothing. Hot path: most varints are this short, and a record has seven of them.
   */
  #shortVarint(): number {
    const { bytes } = this;
    const at = this.#position;
    if (at + 1 >= this.#end) return -1;
    const first = bytes[at]!;
    if (first < 0x80) {
      this.#position = at + 1;
      return first;
    }
    const second = bytes[at + 1]!;
    if (second >= 0x80) return -1;
    this.#position = at + 2;
    return (first & 0x7f) | (second << 7);
  }

  /** The sum of the 7-bit groups, lowest first. Callers refuse a result above 2^53. */
  #longVarint(maxBytes: number): number {
    let value = 0;
    let scale = 1;
    for (let i = 0; i < maxBytes; i++) {
      const byte = this.uint8();
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) return value;
      scale *= 128;
    }
    throw new CorruptError('a varint is too long');
  }
}

const strictUtf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });
