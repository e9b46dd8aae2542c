import { toBuffer, toBytes } from '../../base/rpc/plain-bytes.ts';

const FIRST_BYTES = 16 * 1024;
/** Memory that has grown beyond this is not kept for the next line. */
const KEPT_BYTES = 4 * 1024 * 1024;
const QUOTE = 0x22;
const ZERO = 0x30;
/** The digits of a safe integer, and its sign. */
const MAX_INTEGER_BYTES = 17;
const BILLION = 1e9;
/** What `JSON.stringify` writes for a byte of UTF-8, or '' if that is the byte itself. */
const ESCAPES = Array.from({ length: 256 }, (_, byte) => {
  const escaped = JSON.stringify(String.fromCharCode(byte)).slice(1, -1);
  return escaped.length > 1 ? escaped : '';
});
const IS_ESCAPED = Uint8Array.from(ESCAPES, ({ length }) => length);

/** The name of a member with its quotes and colon, in a form that is quick to copy. */
export interface Label {
  readonly words: readonly number[];
  readonly length: number;
}

export function labelOf(name: string): Label {
  const text = `"${name}":`;
  const words = new Int32Array(Math.ceil(text.length / 4));
  const bytes = Buffer.from(words.buffer);
  bytes.write(text);
  return { words: Array.from(words, (_, at) => bytes.readInt32LE(4 * at)), length: text.length };
}

/** Writes JSON as UTF-8. Making a string of each key and value would cost several times as much. */
export class JsonWriter {
  #bytes: Uint8Array = new Uint8Array(0);
  #view: DataView = new DataView(this.#bytes.buffer);
  #at = 0;

  /** A copy of what `write` writes, and a line break. */
  line(write: () => void): Uint8Array {
    this.#at = 0;
    write();
    this.character('\n');
    const line = toBytes(Buffer.from(this.#bytes.subarray(0, this.#at)));
    this.#at = 0;
    if (this.#bytes.length > KEPT_BYTES) this.#resize(FIRST_BYTES);
    return line;
  }

  character(character: string): void {
    this.#reserve(1)[this.#at++] = character.charCodeAt(0);
  }

  /** Writes the text as it is. */
  ascii(text: string): void {
    this.#at += toBuffer(this.#reserve(text.length)).write(text, this.#at, 'latin1');
  }

  label({ words, length }: Label): void {
    this.#reserve(4 * words.length);
    for (let word = 0; word < words.length; word++)
      this.#view.setInt32(this.#at + 4 * word, words[word]!, true);
    this.#at += length;
  }

  /** @param value a safe integer */
  integer(value: number): void {
    this.#reserve(MAX_INTEGER_BYTES);
    if (value < 0) this.character('-');
    // Numbers of 32 bits divide much faster.
    const high = Math.floor(Math.abs(value) / BILLION);
    if (high > 0) this.#digits(high | 0, 1);
    this.#digits((Math.abs(value) - high * BILLION) | 0, high > 0 ? 9 : 1);
  }

  /** Half a surrogate pair becomes U+FFFD, as in protobuf. */
  string(text: string): void {
    const bytes = this.#reserve(text.length + 2);
    let at = this.#at;
    bytes[at++] = QUOTE;
    for (let index = 0; index < text.length; index++) {
      const unit = text.charCodeAt(index);
      if (unit > 0x7f || IS_ESCAPED[unit] !== 0) {
        this.text(toBytes(Buffer.from(text)));
        return;
      }
      bytes[at++] = unit;
    }
    bytes[at++] = QUOTE;
    this.#at = at;
  }

  /** Writes valid UTF-8 as a string. */
  text(utf8: Uint8Array): void {
    let bytes = this.#reserve(utf8.length + 2);
    let at = this.#at;
    bytes[at++] = QUOTE;
    for (let index = 0; index < utf8.length; index++) {
      const byte = utf8[index]!;
      if (IS_ESCAPED[byte] === 0) {
        bytes[at++] = byte;
        continue;
      }
      const escaped = ESCAPES[byte]!;
      this.#at = at;
      bytes = this.#reserve(escaped.length + utf8.length - index);
      for (let each = 0; each < escaped.length; each++) bytes[at++] = escaped.charCodeAt(each);
    }
    bytes[at++] = QUOTE;
    this.#at = at;
  }

  /** Copies valid JSON. It has line breaks only between its tokens, so they can be left out. */
  json(utf8: Uint8Array): void {
    const bytes = this.#reserve(utf8.length);
    let at = this.#at;
    for (let index = 0; index < utf8.length; index++) {
      const byte = utf8[index]!;
      if (byte > 0x0d || byte === 0x09) bytes[at++] = byte;
    }
    this.#at = at;
  }

  #digits(value: number, least: number): void {
    const bytes = this.#bytes;
    let count = least;
    for (let limit = least === 1 ? 10 : BILLION; value >= limit; limit *= 10) count++;
    for (let at = this.#at + count - 1, rest = value; at >= this.#at; at--) {
      const next = (rest / 10) | 0;
      bytes[at] = ZERO + rest - 10 * next;
      rest = next;
    }
    this.#at += count;
  }

  /** Returns memory with room for `count` more bytes. */
  #reserve(count: number): Uint8Array {
    if (this.#at + count > this.#bytes.length)
      this.#resize(Math.max(this.#at + count, 2 * this.#bytes.length, FIRST_BYTES));
    return this.#bytes;
  }

  #resize(size: number): void {
    const bytes = new Uint8Array(size);
    bytes.set(this.#bytes.subarray(0, this.#at));
    this.#bytes = bytes;
    this.#view = new DataView(bytes.buffer);
  }
}
