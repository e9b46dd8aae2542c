/** Enough for a read of 1 MiB and the search for its first batch, which begins a little before. */
const BUFFER_BYTES = (1024 + 64) * 1024;
/** How many returned buffers are kept. Others are left to the garbage collector. */
const MAX_BUFFERS = 8;

/** A buffer that is lent for one read. */
export interface LentBuffer {
  readonly bytes: Uint8Array;
  /** Call it once when the bytes are no longer needed. A caller that keeps them never calls it. */
  giveBack(): void;
}

/**
 * Reuses buffers for reads from segments. Allocating megabytes for each read would cost more, in
 * page faults and garbage collection, than the read itself. A borrower may keep a buffer for good;
 * the garbage collector then frees it.
 */
export class ReadBuffers {
  readonly #free: Uint8Array[] = [];

  /** Returns `undefined` if the read is larger than a buffer, or smaller than half of one. */
  lend(bytes: number): LentBuffer | undefined {
    if (bytes > BUFFER_BYTES || bytes * 2 < BUFFER_BYTES) return undefined;
    // The buffer needs no zeroing, as only bytes that were read are handed out.
    const buffer = this.#free.pop() ?? new Uint8Array(Buffer.allocUnsafeSlow(BUFFER_BYTES).buffer);
    let isLent = true;
    const giveBack = (): void => {
      if (isLent && this.#free.length < MAX_BUFFERS) this.#free.push(buffer);
      isLent = false;
    };
    return { bytes: buffer, giveBack };
  }
}
