import { totalLength } from '../../codec/pieces.ts';
import { putUvarint } from '../../codec/writer.ts';
import { assert } from '../../model/assert.ts';
import { toBytes } from '../plain-bytes.ts';
import { utf8Size, varintsSize, withHead } from './field-sizes.ts';

/** True if a piece of a message is to be sent as it is, and not copied. */
export type Shares = (piece: Uint8Array) => boolean;

/** A smaller piece is not worth a write of its own. */
export const isLarge: Shares = (piece) => piece.length >= 8 * 1024;

/** Also leaves out a small part of a large buffer, which would keep all of that in memory. */
export const isLargeAndWhole: Shares = (piece) =>
  isLarge(piece) && piece.length * 2 >= piece.buffer.byteLength;

/** What the first pass over a message notes for the second, which writes it. */
export class Layout {
  /** The sizes of the inner messages, in the order in which they begin. */
  readonly sizes: number[] = [];
  readonly shares: Shares | undefined;
  sharedBytes = 0;

  constructor(shares?: Shares) {
    this.shares = shares;
  }

  /** Keeps a place for the size of an inner message, before those inside it take theirs. */
  reserve(): number {
    return this.sizes.push(0) - 1;
  }

  /** Notes the size of an inner message, and returns that of its field. */
  inner(place: number, size: number): number {
    this.sizes[place] = size;
    return withHead(size);
  }

  /** The size of a field for `ProtobufWriter.pieces`. */
  pieces(pieces: readonly Uint8Array[]): number {
    let length = 0;
    for (const piece of pieces) {
      length += piece.length;
      if (this.shares?.(piece)) this.sharedBytes += piece.length;
    }
    return length === 0 ? 0 : withHead(length);
  }
}

const utf8 = new TextEncoder();

/**
 * Writes a message whose exact size is known, into memory that is allocated once.
 *
 * As in proto3, a field with its default value is not written. The methods whose names begin with
 * `present` do write it: they are for `optional` fields and the entries of lists. No method writes a
 * value that is undefined or null.
 */
export class ProtobufWriter {
  readonly #bytes: Uint8Array;
  #position = 0;
  readonly #layout: Layout;
  #begun = 0;
  /** Finished pieces, and where the next one begins. */
  readonly #pieces: Uint8Array[] = [];
  #pieceAt = 0;

  /** @param size of the whole message, with its shared pieces */
  constructor(size: number, layout: Layout = new Layout()) {
    // The memory is not zeroed, which would cost as much as copying the records. `finish` asserts
    // that all of it was written.
    this.#bytes = toBytes(Buffer.allocUnsafe(size - layout.sharedBytes));
    this.#layout = layout;
  }

  integer(tag: number, value: number | undefined): void {
    if ((value ?? 0) !== 0) this.#head(tag, value!);
  }

  /** Also writes the head of a field of bytes, if the value is their length. */
  presentInteger(tag: number, value: number | undefined): void {
    if (value != null) this.#head(tag, value);
  }

  bool(tag: number, value: boolean | undefined): void {
    if (value) this.#head(tag, 1);
  }

  presentBool(tag: number, value: boolean | undefined): void {
    if (value != null) this.#head(tag, value ? 1 : 0);
  }

  text(tag: number, text: string | undefined): void {
    if (text?.length) this.presentText(tag, text);
  }

  presentText(tag: number, text: string | undefined): void {
    if (text == null) return;
    const size = utf8Size(text);
    this.#head(tag, size);
    const bytes = this.#bytes;
    const at = this.#position;
    if (size !== text.length) utf8.encodeInto(text, bytes.subarray(at));
    else for (let i = 0; i < size; i++) bytes[at + i] = text.charCodeAt(i);
    this.#position = at + size;
  }

  bytes(tag: number, bytes: Uint8Array | undefined): void {
    if (bytes?.length) this.presentBytes(tag, bytes);
  }

  presentBytes(tag: number, bytes: Uint8Array | undefined): void {
    if (bytes == null) return;
    this.#head(tag, bytes.length);
    this.#append(bytes);
  }

  /** One field of bytes. The pieces that the layout shares are not copied, for `finishPieces`. */
  pieces(tag: number, pieces: readonly Uint8Array[]): void {
    this.integer(tag, totalLength(pieces));
    for (const piece of pieces) {
      if (this.#layout.shares?.(piece)) this.#share(piece);
      else this.#append(piece);
    }
  }

  packed(tag: number, values: readonly number[] | undefined): void {
    if (!values?.length) return;
    this.#head(tag, varintsSize(values));
    for (const value of values) this.#position = putInteger(this.#bytes, this.#position, value);
  }

  /** Begins the next inner message of the layout. Its fields must be written next. */
  begin(tag: number): void {
    this.#head(tag, this.#layout.sizes[this.#begun++]!);
  }

  finishPieces(): Uint8Array[] {
    const last = this.finish().subarray(this.#pieceAt);
    if (last.length > 0) this.#pieces.push(last);
    return this.#pieces;
  }

  finish(): Uint8Array {
    assert(this.#position === this.#bytes.length, 'a message has the size that was reckoned');
    return this.#bytes;
  }

  /** A tag, and the value or length behind it. */
  #head(tag: number, value: number): void {
    const bytes = this.#bytes;
    let at = this.#position;
    if (tag < 0x80) bytes[at++] = tag;
    else at = putInteger(bytes, at, tag);
    this.#position = putInteger(bytes, at, value);
  }

  #append(piece: Uint8Array): void {
    this.#bytes.set(piece, this.#position);
    this.#position += piece.length;
  }

  #share(piece: Uint8Array): void {
    this.#pieces.push(this.#bytes.subarray(this.#pieceAt, this.#position), piece);
    this.#pieceAt = this.#position;
  }
}

/** Writes a varint, and returns the position behind it. */
function putInteger(bytes: Uint8Array, position: number, value: number): number {
  assert(Number.isSafeInteger(value), 'only safe integers are written');
  return value < 0 ? putNegative(bytes, position, value) : putUvarint(bytes, position, value);
}

/** Two's complement of 64 bits: nine groups of seven, and the sign. */
function putNegative(bytes: Uint8Array, position: number, value: number): number {
  let low = value >>> 0;
  let high = Math.floor(value / 0x1_0000_0000) >>> 0;
  for (let group = 0; group < 9; group++) {
    bytes[position + group] = (low & 0x7f) | 0x80;
    low = (low >>> 7) | (high << 25);
    high >>>= 7;
  }
  bytes[position + 9] = 1;
  return position + 10;
}
