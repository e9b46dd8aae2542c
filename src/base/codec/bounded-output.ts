import { makeRoom } from './garbage.ts';
import { CorruptError } from './reader.ts';

/** The decompressed data exceed the reader's limit. The input may still be sound. */
export class DecompressedTooLargeError extends CorruptError {
  override readonly name = 'DecompressedTooLargeError';

  constructor(maxBytes: number, options?: ErrorOptions) {
    super(`the data decompresses to more than the ${maxBytes} bytes allowed`, options);
  }
}

/**
 * Output beyond this size goes into one buffer of the largest size allowed, whose pages take memory
 * only once they are written. Growing or joining buffers would need the content twice.
 */
export const LARGE_OUTPUT_BYTES: number = 16 * 1024 * 1024;

/** A reader may allow any size. */
const MOST_RESERVED_BYTES = 128 * 1024 * 1024;

/** The size of the buffer for a large output, which the caller makes next. */
export function reserveLargeOutput(maxBytes: number): number {
  const bytes = Math.min(maxBytes, MOST_RESERVED_BYTES);
  makeRoom(bytes);
  return bytes;
}

/** Up to this size a loop over words is faster than a call that copies them. */
const LOOP_BYTES = 128;
/** A loop copies whole words. The extra bytes lie beyond the length, and are overwritten later. */
const WORD_BYTES = 8;
/** Sizes the first allocation. */
const USUAL_RATIO = 6;

/**
 * The output of an LZ77 decoder. It uses at most twice the bytes that were really decoded, and
 * never more than `maxBytes`. Sizes that the input only claims allocate nothing.
 */
export class BoundedOutput {
  readonly #maxBytes: number;
  readonly #input: Uint8Array;
  readonly #inputView: DataView;
  #bytes: Uint8Array;
  #view: DataView;
  #length = 0;

  constructor(input: Uint8Array, maxBytes: number) {
    this.#maxBytes = maxBytes;
    this.#input = input;
    this.#inputView = new DataView(input.buffer, input.byteOffset, input.length);
    this.#bytes = new Uint8Array(Math.min(USUAL_RATIO * input.length, maxBytes));
    this.#view = new DataView(this.#bytes.buffer);
  }

  get length(): number {
    return this.#length;
  }

  toBytes(): Uint8Array {
    return this.#bytes.subarray(0, this.#length);
  }

  /** Appends `count` bytes of the input. The caller has checked that they exist. */
  literal(start: number, count: number): void {
    const at = this.#reserve(count);
    if (this.#suitsLoop(count) && start + count + WORD_BYTES <= this.#input.length)
      copyWords(this.#inputView, start, this.#view, at, count);
    else this.#bytes.set(this.#input.subarray(start, start + count), at);
  }

  /**
   * Appends `count` bytes, copied from `distance` bytes back. The copy may overlap its own output.
   *
   * @param windowStart the first byte of the output that may be copied
   */
  repeat(distance: number, count: number, windowStart: number): void {
    const reach = this.#length - windowStart;
    if (distance === 0 || distance > reach) throw tooFar(distance, reach);
    const at = this.#reserve(count);
    if (this.#suitsLoop(count) && distance >= WORD_BYTES)
      copyWords(this.#view, at - distance, this.#view, at, count);
    else copyRun(this.#bytes, at - distance, at, at + count);
  }

  #suitsLoop(count: number): boolean {
    return count <= LOOP_BYTES && this.#length + WORD_BYTES <= this.#bytes.length;
  }

  #reserve(count: number): number {
    const at = this.#length;
    const needed = at + count;
    if (needed > this.#bytes.length) this.#grow(needed);
    this.#length = needed;
    return at;
  }

  #grow(needed: number): void {
    if (needed > this.#maxBytes) throw new DecompressedTooLargeError(this.#maxBytes);
    const doubled = Math.max(needed, this.#bytes.length * 2);
    const reserved = doubled > LARGE_OUTPUT_BYTES ? reserveLargeOutput(this.#maxBytes) : 0;
    const bytes = new Uint8Array(Math.min(Math.max(doubled, reserved), this.#maxBytes));
    bytes.set(this.#bytes.subarray(0, this.#length));
    this.#bytes = bytes;
    this.#view = new DataView(bytes.buffer);
  }
}

/** V8 compiles this without allocating a BigInt. */
function copyWords(
  source: DataView,
  from: number,
  target: DataView,
  to: number,
  count: number,
): void {
  for (let i = 0; i < count; i += WORD_BYTES)
    target.setBigInt64(to + i, source.getBigInt64(from + i, true), true);
}

/** A copy that overlaps its output repeats a pattern, which doubles with each step. */
function copyRun(bytes: Uint8Array, from: number, to: number, end: number): void {
  for (let at = to; at < end; at += at - from)
    bytes.copyWithin(at, from, Math.min(at, from + end - at));
}

const tooFar = (distance: number, reach: number): CorruptError =>
  new CorruptError(`a copy reaches ${distance} bytes back where ${reach} may be reached`);
