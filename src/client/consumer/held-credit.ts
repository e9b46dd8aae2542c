import { Fifo } from '../fifo.ts';

/** A stream, which gets credit again for the bytes that are released. */
export interface BytesOwner {
  release(bytes: number): void;
}

/** The credit that streams have used, and not got back yet. Pure. */
export class HeldCredit {
  readonly #entries = new Fifo<{ readonly owner: BytesOwner; bytes: number }>();
  #bytes = 0;

  get bytes(): number {
    return this.#bytes;
  }

  add(owner: BytesOwner, bytes: number): void {
    this.#entries.push({ owner, bytes });
    this.#bytes += bytes;
  }

  /** Releases the oldest credit, until at most `limitBytes` are held. */
  releaseAbove(limitBytes: number): void {
    while (this.#bytes > Math.max(0, limitBytes)) {
      const first = this.#entries.peek()!;
      const bytes = Math.min(first.bytes, this.#bytes - limitBytes);
      first.bytes -= bytes;
      this.#bytes -= bytes;
      if (first.bytes === 0) this.#entries.shift();
      first.owner.release(bytes);
    }
  }
}
