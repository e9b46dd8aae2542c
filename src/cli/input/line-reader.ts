const LINE_FEED = 0x0a;
const CARRIAGE_RETURN = 0x0d;

export interface LineOptions {
  readonly maxLineBytes: number;
  /** Ends lines only at a line feed. Otherwise CRLF and a lone carriage return end them, too. */
  readonly keepsReturns: boolean;
  /** Called with the number of each line that is skipped as too long. */
  onTooLong(lineNumber: number): void;
}

/**
 * Splits bytes into lines. It decodes nothing and strips only the line end, which the last line may
 * lack. Memory is bounded by the longest line allowed.
 */
export class LineReader {
  readonly #options: LineOptions;
  #lineNumber = 0;
  /** The rest of the line is passed over. */
  #isTooLong = false;
  /** The beginning of a line whose end has not come yet: the first `#partialBytes` bytes. */
  #partial = new Uint8Array(0);
  #partialBytes = 0;
  /** The last line ended with a carriage return, so a line feed that follows belongs to it. */
  #isAfterReturn = false;

  constructor(options: LineOptions) {
    this.#options = options;
  }

  /** Number of the line that was handed out last; the first is 1. */
  get lineNumber(): number {
    return this.#lineNumber;
  }

  /** The lines that `chunk` completes. They may be views of it, so it must not change later. */
  *lines(chunk: Uint8Array): Generator<Uint8Array> {
    const next = (byte: number, from: number): number => {
      const at = chunk.indexOf(byte, from);
      return at < 0 ? chunk.length : at;
    };
    let start = 0;
    let feedAt = -1;
    let returnAt = this.#options.keepsReturns ? chunk.length : -1;
    while (start < chunk.length) {
      if (this.#isAfterReturn && chunk[start] === LINE_FEED) start++;
      if (feedAt < start) feedAt = next(LINE_FEED, start);
      if (returnAt < start) returnAt = next(CARRIAGE_RETURN, start);
      const end = Math.min(feedAt, returnAt);
      this.#isAfterReturn = returnAt < feedAt;
      if (end === chunk.length) break;
      const line = this.#take(chunk.subarray(start, end));
      start = end + 1;
      if (line !== undefined) yield line;
    }
    this.#keep(chunk.subarray(start));
  }

  /** The last line, if the input did not end with a line end. */
  end(): Uint8Array | undefined {
    return this.#partialBytes === 0 && !this.#isTooLong ? undefined : this.#take(NOTHING);
  }

  /** Undefined if the line is too long. */
  #take(piece: Uint8Array): Uint8Array | undefined {
    this.#lineNumber++;
    if (
      this.#partialBytes === 0 &&
      !this.#isTooLong &&
      piece.length <= this.#options.maxLineBytes
    ) {
      return piece;
    }
    this.#keep(piece);
    const line = this.#partial.slice(0, this.#partialBytes);
    this.#partialBytes = 0;
    if (!this.#isTooLong) return line;
    this.#isTooLong = false;
    this.#options.onTooLong(this.#lineNumber);
    return undefined;
  }

  #keep(piece: Uint8Array): void {
    const bytes = this.#partialBytes + piece.length;
    if (this.#isTooLong || bytes > this.#options.maxLineBytes) {
      this.#isTooLong = true;
      this.#partialBytes = 0;
      return;
    }
    if (bytes > this.#partial.length) {
      const larger = new Uint8Array(Math.max(bytes, 2 * this.#partial.length));
      larger.set(this.#partial.subarray(0, this.#partialBytes));
      this.#partial = larger;
    }
    this.#partial.set(piece, this.#partialBytes);
    this.#partialBytes = bytes;
  }
}

/** Whether there is nothing but spaces, tabs and line ends. */
export function isBlank(text: Uint8Array): boolean {
  for (const byte of text)
    if (byte !== 0x20 && byte !== 0x09 && byte !== LINE_FEED && byte !== CARRIAGE_RETURN)
      return false;
  return true;
}

const NOTHING = new Uint8Array(0);
