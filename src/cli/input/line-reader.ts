const LINE_FEED = 0x0a;
const CARRIAGE_RETURN = 0x0d;

export interface LineOptions {
  readonly maxLineBytes: number;
  /** Keeps a carriage return before the line feed. Otherwise CRLF counts as the line end. */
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

  constructor(options: LineOptions) {
    this.#options = options;
  }

  /** Number of the line that was handed out last; the first is 1. */
  get lineNumber(): number {
    return this.#lineNumber;
  }

  /** The lines that `chunk` completes. They may be views of it, so it must not change later. */
  *lines(chunk: Uint8Array): Generator<Uint8Array> {
    let start = 0;
    for (let end = chunk.indexOf(LINE_FEED); end >= 0; end = chunk.indexOf(LINE_FEED, start)) {
      const piece = chunk.subarray(start, end);
      start = end + 1;
      const line = this.#take(piece);
      if (line !== undefined) yield this.#options.keepsReturns ? line : withoutReturn(line);
    }
    this.#keep(chunk.subarray(start));
  }

  /** The last line, if the input did not end with a line feed. */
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

const withoutReturn = (line: Uint8Array): Uint8Array =>
  line.at(-1) === CARRIAGE_RETURN ? line.subarray(0, -1) : line;
