import { IS_NODE } from '../../env/runtime.ts';
import { MessageMemory } from '../message-memory.ts';
import { SocketReads } from './socket-reads.ts';

/**
 * gRPC's frame before a message: one byte that tells whether it is compressed, four for its length.
 */
export const FRAME_BYTES = 5;
/** A smaller message is cut from Node's pool. */
const POOLED_BYTES = 32 * 1024;

/**
 * Assembles the messages that a client receives on one stream. It copies each piece at once, while
 * the piece is in the processor's cache. grpc-js keeps all pieces until the last one, so that many
 * outlive the young generation of the heap and cause full collections.
 *
 * It allocates what a frame announces. A server must not trust that, and has `MessageIntake`.
 */
export class MessageAssembler {
  readonly #maxMessageBytes: number;
  /** Freeing reads helps only where the receiver frees its messages, too. */
  #reads: SocketReads | undefined;
  readonly #onFreed = (): void => {
    if (IS_NODE) this.#reads ??= new SocketReads();
  };
  readonly #frame: Buffer = Buffer.alloc(FRAME_BYTES);
  /** The frame until it is whole, then the message. */
  #target: Buffer = this.#frame;
  #filled = 0;

  constructor(maxMessageBytes: number) {
    this.#maxMessageBytes = maxMessageBytes;
  }

  /** Returns the messages that end in `data`, frames included. Throws if one is too large. */
  write(data: Buffer): Buffer[] {
    const messages: Buffer[] = [];
    this.#reads?.note(data);
    for (let at = 0; at < data.length;) {
      const copied = data.copy(this.#target, this.#filled, at);
      at += copied;
      this.#filled += copied;
      if (this.#target === this.#frame && this.#filled === FRAME_BYTES) this.#beginMessage();
      if (this.#filled < this.#target.length) continue;
      messages.push(this.#target);
      this.#target = this.#frame;
      this.#filled = 0;
    }
    return messages;
  }

  #beginMessage(): void {
    const bytes = this.#frame.readUInt32BE(1);
    if (bytes > this.#maxMessageBytes) {
      throw new RangeError(
        `a message of ${bytes} bytes is larger than the ${this.#maxMessageBytes} that are accepted`,
      );
    }
    const length = FRAME_BYTES + bytes;
    this.#target =
      length < POOLED_BYTES
        ? Buffer.allocUnsafe(length)
        : MessageMemory.allocate(length, this.#onFreed);
    this.#target.set(this.#frame);
  }
}
