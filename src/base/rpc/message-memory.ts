/** Less costs the collector too little to be worth tracking. */
const LEAST_BYTES = 16 * 1024;

/** A hidden field of the buffer. A `WeakMap` would keep it alive until a full collection. */
const MEMORY = Symbol('memory');
type Tracked = { readonly [MEMORY]?: MessageMemory };

/**
 * The memory of a received message, which can be freed without the collector. V8 counts buffers as
 * growth of its heap, so a reader that left them to it would cause a full collection of the
 * application's heap for every few dozen megabytes.
 *
 * It counts its holders, and the first is whoever gets the message. One that never releases it
 * leaves it to the collector, so that is always safe.
 */
export class MessageMemory {
  readonly #buffer: ArrayBuffer;
  readonly #onFreed: (() => void) | undefined;
  #holders = 1;

  private constructor(buffer: ArrayBuffer, onFreed: (() => void) | undefined) {
    this.#buffer = buffer;
    this.#onFreed = onFreed;
  }

  /** Bytes that share their memory with nothing else. They are not zeroed. */
  static allocate(length: number, onFreed?: () => void): Buffer {
    const bytes = Buffer.allocUnsafeSlow(length);
    if (length < LEAST_BYTES) return bytes;
    const value = new MessageMemory(bytes.buffer, onFreed);
    Object.defineProperty(bytes.buffer, MEMORY, { value });
    return bytes;
  }

  /** Undefined for a view of other memory, such as a message of the in-process transport. */
  static of(view: Uint8Array | null | undefined): MessageMemory | undefined {
    return (view?.buffer as Tracked | undefined)?.[MEMORY];
  }

  hold(): this {
    this.#holders++;
    return this;
  }

  /** After the last holder, all views of it are empty for good. */
  release(): void {
    if (--this.#holders > 0) return;
    this.#buffer.transfer(0);
    this.#onFreed?.();
  }
}
