/** HTTP/2's header before each piece of a stream. */
const HEADER_BYTES = 9;
/** A smaller read costs the collector less than it would cost to free it. */
const LEAST_BYTES = 8 * 1024;

/**
 * Frees the buffers in which one stream has arrived, for the reason that `MessageMemory` gives.
 * Node's HTTP/2 makes one for each read from the socket, and its pieces are views of that.
 *
 * Another stream may still need its pieces of a read. So a buffer is freed only if this stream has
 * got all of it but gaps too small for a frame with data, and only when a later read has come.
 */
export class SocketReads {
  #buffer: ArrayBuffer | undefined;
  /** All data before this position were this stream's; negative infinity if some may not be. */
  #end = 0;

  /** Takes each piece of the stream. The earlier ones must not be used any more. */
  note({ buffer, byteOffset, length }: Uint8Array): void {
    if (buffer !== this.#buffer) {
      const bytes = this.#buffer?.byteLength ?? 0;
      if (bytes >= LEAST_BYTES && bytes - this.#end <= HEADER_BYTES) this.#buffer!.transfer(0);
      this.#buffer = buffer as ArrayBuffer;
      this.#end = 0;
    }
    const isNext = byteOffset - this.#end <= HEADER_BYTES;
    this.#end = isNext ? byteOffset + length : Number.NEGATIVE_INFINITY;
  }
}
