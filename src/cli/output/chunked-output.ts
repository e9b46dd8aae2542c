import { ByteWriter } from '../../base/codec/writer.ts';
import type { Output } from './output.ts';

/** A command notices a signal between two writes, so even a slow reader must soon have taken one. */
const CHUNK_BYTES = 16 * 1024;

/** Gathers small pieces into larger writes; what is left at the end is written by `flush`. */
export class ChunkedOutput {
  readonly #output: Output;
  readonly #chunk = new ByteWriter();

  constructor(output: Output) {
    this.#output = output;
  }

  /** True if enough is gathered: `flush` is to be called before much more is added. */
  get isFull(): boolean {
    return this.#chunk.length >= CHUNK_BYTES;
  }

  add(piece: Uint8Array | string): void {
    if (typeof piece === 'string') this.#chunk.utf8(piece);
    else this.#chunk.bytes(piece);
  }

  async flush(): Promise<void> {
    if (this.#chunk.length === 0) return;
    const chunk = Buffer.from(this.#chunk.toBytes());
    this.#chunk.clear();
    await this.#output.write(chunk);
  }
}
