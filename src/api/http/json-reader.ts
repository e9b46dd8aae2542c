import { isUtf8 } from 'node:buffer';
import { CorruptError } from '../../base/codec/reader.ts';

/** The parsers of jq and Python give up not far beyond this. */
export const MAX_DEPTH = 100;

const code = (character: string): number => character.charCodeAt(0);
const QUOTE = code('"');
const BACKSLASH = code('\\');
const SPACE = code(' ');
const ZERO = code('0');
const NINE = code('9');
const SHORT_ESCAPES: ReadonlySet<number> = new Set(Buffer.from('"\\/bfnrt'));
const HEX_DIGITS = Int8Array.from({ length: 256 }, (_, byte) =>
  '0123456789abcdef'.indexOf(String.fromCharCode(byte).toLowerCase()),
);

/**
 * Walks through JSON in UTF-8. Unlike `JSON.parse` it builds nothing unasked: a value keeps its
 * bytes, takes no memory, and is read in steps. It throws `CorruptError`.
 */
export class JsonReader<Bytes extends Uint8Array = Buffer> {
  readonly #bytes: Bytes;
  #at = 0;
  /** The brackets that the current value still has to close. */
  readonly #closings: string[] = [];
  /** What should have stood at `#at`. An exception for each record without JSON would be slow. */
  #expected = '';

  /** @param bytes valid UTF-8 */
  constructor(bytes: Bytes) {
    this.#bytes = bytes;
  }

  static isJson(bytes: Uint8Array): boolean {
    const reader = new JsonReader(bytes);
    return reader.#passValue(bytes.length) && reader.#isAtEnd() && isUtf8(bytes);
  }

  get position(): number {
    return this.#at;
  }

  isAt(character: string): boolean {
    this.#passSpace();
    return this.#peek() === code(character);
  }

  /** Passes the character if it comes next. */
  take(character: string): boolean {
    this.#passSpace();
    return this.#pass(character);
  }

  expect(character: string): void {
    if (!this.#need(character)) throw this.#error();
  }

  end(): void {
    if (!this.#isAtEnd()) throw this.#error();
  }

  /** The next value, as it is written. It pauses after about every `stepBytes`. */
  *source(this: JsonReader, stepBytes: number): Generator<0, Buffer, void> {
    this.#passSpace();
    const start = this.#at;
    for (;;) {
      if (!this.#passValue(this.#at + stepBytes)) throw this.#error();
      if (this.#closings.length === 0) return this.#bytes.subarray(start, this.#at);
      yield 0;
    }
  }

  string(this: JsonReader): string {
    this.#passSpace();
    const start = this.#at;
    if (!this.#passString()) throw this.#error();
    const text = this.#bytes.toString('utf8', start + 1, this.#at - 1);
    return text.includes('\\') ? (JSON.parse(`"${text}"`) as string) : text;
  }

  /** Beyond `until` it stops before the next member. Another call then goes on there. */
  #passValue(until: number): boolean {
    const closings = this.#closings;
    do {
      if (closings.at(-1) === '}' && !(this.#passString() && this.#need(':'))) return false;
      const closing = this.#passOpening();
      if (closing === undefined) {
        if (!this.#passScalar()) return false;
      } else if (closings.length === MAX_DEPTH) {
        return this.#miss(`at most ${MAX_DEPTH} levels of nesting`);
      } else if (!this.take(closing)) {
        closings.push(closing);
        continue;
      }
      while (closings.length > 0 && !this.take(',')) if (!this.#need(closings.pop()!)) return false;
    } while (closings.length > 0 && this.#at <= until);
    return true;
  }

  /** Returns the bracket that closes it. */
  #passOpening(): string | undefined {
    if (this.take('{')) return '}';
    return this.#pass('[') ? ']' : undefined;
  }

  #passScalar(): boolean {
    if (this.#peek() === QUOTE) return this.#passString();
    if (this.#pass('t')) return this.#passWord('true');
    if (this.#pass('f')) return this.#passWord('false');
    if (this.#pass('n')) return this.#passWord('null');
    return this.#passNumber();
  }

  /** Consumes the rest of a word whose first letter is already consumed. */
  #passWord(word: string): boolean {
    for (let at = 1; at < word.length; at++) if (!this.#pass(word[at]!)) return this.#miss(word);
    return true;
  }

  #passNumber(): boolean {
    this.#pass('-');
    if (!this.#pass('0') && !this.#passDigits()) return this.#miss('a value');
    if (this.#pass('.') && !this.#passDigits()) return false;
    if (!this.#pass('e') && !this.#pass('E')) return true;
    if (!this.#pass('+')) this.#pass('-');
    return this.#passDigits();
  }

  #passDigits(): boolean {
    const bytes = this.#bytes;
    const start = this.#at;
    let at = start;
    while (at < bytes.length && bytes[at]! >= ZERO && bytes[at]! <= NINE) at++;
    this.#at = at;
    return at > start || this.#miss('a digit');
  }

  #passString(): boolean {
    if (!this.#need('"')) return false;
    for (let byte = this.#passText(); byte >= SPACE; byte = this.#passText()) {
      this.#at++;
      if (byte === QUOTE) return true;
      if (!this.#passEscape()) return false;
    }
    return this.#miss('the end of the string, or an escape such as \\n');
  }

  /** Passes what stands for itself in a string, and returns the byte after it. */
  #passText(): number {
    const bytes = this.#bytes;
    let at = this.#at;
    for (; at < bytes.length; at++) {
      const byte = bytes[at]!;
      if (byte < SPACE || byte === QUOTE || byte === BACKSLASH) break;
    }
    this.#at = at;
    return this.#peek();
  }

  #passEscape(): boolean {
    if (SHORT_ESCAPES.has(this.#peek())) {
      this.#at++;
      return true;
    }
    const unit = this.#codeUnit();
    if (unit < 0) return this.#miss('an escape such as \\n or \\u00e9');
    if (unit < 0xd800 || unit > 0xdfff) return true;
    // Half a pair has no UTF-8, and some parsers refuse the whole response for it.
    const low = unit < 0xdc00 && this.#pass('\\') ? this.#codeUnit() : -1;
    return (low >= 0xdc00 && low <= 0xdfff) || this.#miss('both halves of a surrogate pair');
  }

  /** The number in `u00e9`, or -1. */
  #codeUnit(): number {
    if (!this.#pass('u')) return -1;
    let unit = 0;
    for (const end = this.#at + 4; this.#at < end; this.#at++) {
      const digit = HEX_DIGITS[this.#peek()]!;
      if (digit < 0) return -1;
      unit = 16 * unit + digit;
    }
    return unit;
  }

  #passSpace(): void {
    while (isSpace(this.#peek())) this.#at++;
  }

  #pass(character: string): boolean {
    if (this.#peek() !== code(character)) return false;
    this.#at++;
    return true;
  }

  /** At the end it is 0, which JSON allows nowhere. */
  #peek(): number {
    return this.#at < this.#bytes.length ? this.#bytes[this.#at]! : 0;
  }

  #need(character: string): boolean {
    return this.take(character) || this.#miss(`'${character}'`);
  }

  #isAtEnd(): boolean {
    this.#passSpace();
    return this.#at === this.#bytes.length || this.#miss('the end');
  }

  #miss(expected: string): false {
    this.#expected = expected;
    return false;
  }

  #error(): CorruptError {
    return new CorruptError(`expected ${this.#expected} at byte ${this.#at} of the JSON`);
  }
}

const isSpace = (byte: number): boolean =>
  byte <= SPACE && (byte === SPACE || byte === 0x0a || byte === 0x0d || byte === 0x09);
