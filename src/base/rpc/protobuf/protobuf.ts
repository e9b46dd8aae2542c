import { asciiName } from '../../codec/names.ts';
import { CorruptError } from '../../codec/reader.ts';
import { assert } from '../../model/assert.ts';

/**
 * Protobuf's wire format, as far as this folder needs it. A message is a sequence of fields:
 *
 *     tag     varint: field number * 8 + wire type
 *     value   wire type 0: varint; 1: 8 bytes; 2: varint length, then that many bytes; 5: 4 bytes
 *
 * Groups (wire types 3 and 4) are refused. They are obsolete since proto2, and skipping them
 * is the only way to nest without a limit.
 */
const WIRE_VARINT = 0;
const WIRE_FIXED64 = 1;
export const WIRE_BYTES = 2;
const WIRE_FIXED32 = 5;

/**
 * Most messages inside one message, at any depth. An empty one takes two bytes on the wire and some
 * hundred in memory.
 */
export const MAX_SUBMESSAGES: number = 200_000;

/**
 * Memory for each byte of a small message. This is more than any valid message needs, as an entry
 * that says something takes five bytes or more.
 */
const SMALL_MESSAGE_TIMES = 128;

/**
 * How many bytes of memory a decoded request may take beside its own. It gets three for each byte
 * of its own, so four with the message itself, plus enough for ten thousand partitions with short
 * names, which a message of 100 KiB can list. A small message cannot need all of that, and gets
 * less.
 */
export const requestHeapBytes = (messageBytes: number): number =>
  Math.min(2 * 1024 * 1024 + 3 * messageBytes, SMALL_MESSAGE_TIMES * messageBytes);

/**
 * The memory that V8 takes for a small object in an array, for a view of bytes, and for a text
 * beside its characters.
 */
const MESSAGE_HEAP_BYTES = 96;
const VIEW_HEAP_BYTES = 112;
const TEXT_HEAP_BYTES = 24;
/** The memory for a number in an array with spare capacity, and in our copy of the array. */
const NUMBER_HEAP_BYTES = 20;

export const NO_BYTES: Uint8Array = new Uint8Array(0);

/** Reads a whole message, or the inner one that is the value of a field. */
export type ReadMessage<T> = (reader: ProtobufReader) => T;

/**
 * A cursor over one message from outside. It allocates nothing but its results. A result is never
 * larger than the bytes that are there, and all results together stay within a budget.
 */
export class ProtobufReader {
  readonly #bytes: Uint8Array;
  #position = 0;
  #submessages = 0;
  readonly #maxSubmessages: number;
  #heapBytesLeft: number;
  /** Where the current message ends: the whole one, or the one entered last. */
  #end: number;
  /** Where the message that was entered last begins. */
  #enteredAt = 0;
  /** The two halves of the last varint, both from 0 to 2^32-1. */
  #low = 0;
  #high = 0;

  /** @param heapBytes how much memory the views, texts and messages that are read may take */
  constructor(
    bytes: Uint8Array,
    heapBytes: number = Number.POSITIVE_INFINITY,
    maxSubmessages: number = MAX_SUBMESSAGES,
  ) {
    this.#maxSubmessages = maxSubmessages;
    this.#bytes = bytes;
    this.#end = bytes.length;
    this.#heapBytesLeft = heapBytes;
  }

  get hasMore(): boolean {
    return this.#position < this.#end;
  }

  /** The tag of the next field. */
  tag(): number {
    this.#varint();
    if (this.#high !== 0 || this.#low < 8) throw new CorruptError('a field has no valid number');
    return this.#low;
  }

  /** The low 32 bits of a varint, as every protobuf decoder reads an `int32` or an enum. */
  int32(): number {
    this.#varint();
    return this.#low | 0;
  }

  /** A safe integer; others are refused, never rounded. */
  int64(): number {
    this.#varint();
    const value = (this.#high | 0) * 0x1_0000_0000 + this.#low;
    if (!Number.isSafeInteger(value)) throw new CorruptError('a 64-bit number is beyond 2^53');
    return value;
  }

  /** Adds the numbers of a repeated field to a list: a single one, or several that are packed. */
  int64s(tag: number, into: number[], most: number = Number.POSITIVE_INFINITY): void {
    if ((tag & 7) === WIRE_VARINT) into.push(this.int64());
    else if ((tag & 7) !== WIRE_BYTES) this.skip(tag);
    else {
      const outer = this.enter(0);
      while (this.hasMore && into.length <= most) into.push(this.int64());
      if (into.length <= most) this.leave(outer);
    }
    if (into.length > most) throw new CorruptError(`a list has more than ${most} numbers`);
  }

  bool(): boolean {
    this.#varint();
    return this.#low !== 0 || this.#high !== 0;
  }

  /** A view, not a copy. */
  bytes(): Uint8Array {
    this.#pay(VIEW_HEAP_BYTES);
    return this.#view();
  }

  /** Refuses malformed UTF-8. */
  text(): string {
    const bytes = this.#view();
    // One character beyond Latin-1 makes all of them take two bytes.
    this.#pay(TEXT_HEAP_BYTES + 2 * bytes.length);
    try {
      return strictUtf8.decode(bytes);
    } catch (cause) {
      throw new CorruptError('a text is not UTF-8', { cause });
    }
  }

  /** Like `text`, for one that many entries repeat. */
  name(): string {
    const from = this.#position;
    const length = this.#length();
    const name = asciiName(this.#bytes, this.#position, length);
    if (name === undefined) {
      this.#position = from;
      return this.text();
    }
    this.#pay(TEXT_HEAP_BYTES + length);
    this.#position += length;
    return name;
  }

  /** Like `text`, but refuses a longer one. `what` names it in the error. */
  limitedText(maxBytes: number, what: string): string {
    const from = this.#position;
    if (this.#length() > maxBytes)
      throw new CorruptError(`${what} has more than ${maxBytes} bytes`);
    this.#position = from;
    return this.text();
  }

  /** Skips a text that other code will decode, and charges the memory for that. */
  passOverText(): void {
    const length = this.#length();
    this.#pay(TEXT_HEAP_BYTES + 2 * length);
    this.#position += length;
  }

  /**
   * Like `passOverText`, but for part of a list of numbers: a single one, or several that are
   * packed.
   */
  passOverNumbers(tag: number): void {
    const from = this.#position;
    this.skip(tag);
    this.#pay(NUMBER_HEAP_BYTES * (this.#position - from));
  }

  /**
   * Enters the message that is the value of a field. The result is for `leave`.
   *
   * @param objects how many objects it becomes in memory
   */
  enter(objects = 1): number {
    this.#countSubmessage();
    this.#pay(objects * MESSAGE_HEAP_BYTES);
    const outer = this.#end;
    const length = this.#length();
    this.#enteredAt = this.#position;
    this.#end = this.#position + length;
    return outer;
  }

  /** Skips a message that may be read later. It counts as a message, but takes no memory now. */
  passOver(): void {
    this.#countSubmessage();
    this.#skipBytes();
  }

  /** A view of the whole message that was entered last. */
  entered(): Uint8Array {
    this.#pay(VIEW_HEAP_BYTES);
    return this.#bytes.subarray(this.#enteredAt, this.#end);
  }

  /** Continues after a message that was entered and read to its end. */
  leave(outer: number): void {
    assert(this.#position === this.#end, 'a message is left at its end');
    this.#end = outer;
  }

  /** Skips the value of an unknown field. */
  skip(tag: number): void {
    const wireType = tag & 7;
    if (wireType === WIRE_VARINT) this.#varint();
    else if (wireType === WIRE_BYTES) this.#skipBytes();
    else if (wireType === WIRE_FIXED64) this.#position += this.#within(8);
    else if (wireType === WIRE_FIXED32) this.#position += this.#within(4);
    else throw new CorruptError(`wire type ${wireType} is not supported`);
  }

  #countSubmessage(): void {
    if (++this.#submessages > this.#maxSubmessages) {
      throw new CorruptError(`more than ${this.#maxSubmessages} messages are inside one`);
    }
  }

  #skipBytes(): void {
    const length = this.#length();
    this.#position += length;
  }

  #view(): Uint8Array {
    const length = this.#length();
    const start = this.#position;
    this.#position += length;
    return this.#bytes.subarray(start, this.#position);
  }

  /** Charges memory, before it is taken. */
  #pay(heapBytes: number): void {
    this.#heapBytesLeft -= heapBytes;
    if (this.#heapBytesLeft < 0) {
      throw new CorruptError(
        `a message of ${this.#bytes.length} bytes has too many parts: decoded they would take many times as much memory; send fewer records or headers at a time`,
      );
    }
  }

  #length(): number {
    this.#varint();
    if (this.#high !== 0) throw new CorruptError('a length is beyond 32 bits');
    return this.#within(this.#low);
  }

  #within(count: number): number {
    const left = this.#end - this.#position;
    if (count > left) throw new CorruptError(`${count} bytes are claimed where ${left} are left`);
    return count;
  }

  /** Drops bits beyond the 64th, as every protobuf decoder does. */
  #varint(): void {
    let low = 0;
    let high = 0;
    for (let shift = 0; shift < 70; shift += 7) {
      if (this.#position >= this.#end) throw new CorruptError('the message ends within a varint');
      const byte = this.#bytes[this.#position++]!;
      const bits = byte & 0x7f;
      if (shift < 28) {
        low |= bits << shift;
      } else if (shift === 28) {
        low |= bits << 28;
        high = bits >>> 4;
      } else {
        high |= bits << (shift - 32);
      }
      if (byte < 0x80) {
        this.#low = low >>> 0;
        this.#high = high >>> 0;
        return;
      }
    }
    throw new CorruptError('a varint is longer than 10 bytes');
  }
}

const strictUtf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** An inner message whose fields all have their defaults. */
export const emptyMessage = <T>(read: ReadMessage<T>): T =>
  read(new ProtobufReader(Uint8Array.of(0)));
