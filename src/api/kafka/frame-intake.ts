import { CorruptError } from '../../base/codec/reader.ts';

/** The memory budget that pays for arriving frames. */
export interface IntakeMemory {
  /** False if there is no capacity. */
  tryHold(bytes: number): boolean;
}

const SIZE_BYTES = 4;
/** The buffer of a frame grows to at most this many times the bytes that have arrived. */
const MAX_GROWTH = 4;
const FIRST_BYTES = 1024;
/**
 * Shared by all connections. An empty view of the last chunk would keep its whole buffer alive: 64
 * KiB for every idle connection.
 */
const NOTHING = new Uint8Array(0);

/** A whole request and the memory that it holds. Its owner must give `heldBytes` back. */
export interface Frame {
  readonly bytes: Uint8Array;
  readonly heldBytes: number;
}

/**
 * Names the protocol of a client that connected to the wrong port, from the four bytes that were
 * read as a size.
 */
function otherProtocol(size: number): string | undefined {
  // The start of a TLS handshake, in any version.
  if (size >>> 16 === 0x1603) return 'TLS';
  const text = String.fromCharCode(
    size >>> 24,
    (size >>> 16) & 255,
    (size >>> 8) & 255,
    size & 255,
  );
  if (text === 'PRI ') return 'HTTP/2, as gRPC does,';
  return /^(GET |HEAD|POST|PUT )$/.test(text) ? 'HTTP' : undefined;
}

/**
 * Cuts the bytes of a connection into frames: an int32 size, then that many bytes. It takes memory
 * from the budget before it allocates, and only for bytes that have come, not for the size that the
 * client announces.
 */
export class FrameIntake {
  readonly #maxBytes: number;
  readonly #memory: IntakeMemory;
  /** How many of the 4 bytes of the size have come, and their value so far. */
  #sizeBytes = 0;
  #size = 0;
  #frame: Uint8Array = NOTHING;
  #filled = 0;
  #heldBytes = 0;
  /** Bytes that have come but are not used up yet. */
  #rest: Uint8Array = NOTHING;
  #chunkBytes = 0;

  constructor(maxBytes: number, memory: IntakeMemory) {
    this.#maxBytes = maxBytes;
    this.#memory = memory;
  }

  /** The memory held for a frame that is not complete. */
  get heldBytes(): number {
    return this.#heldBytes;
  }

  /** Whether a frame has begun to arrive but is not complete. */
  get isInFrame(): boolean {
    return this.#sizeBytes > 0;
  }

  /** The bytes that `next` has not used up, and those before them, which they keep alive. */
  get restBytes(): number {
    return this.#rest.length > 0 ? this.#chunkBytes : 0;
  }

  /** Adds the bytes that arrived. Call it only after `next` has returned `more`. */
  push(bytes: Uint8Array): void {
    this.#rest = bytes;
    this.#chunkBytes = bytes.length;
  }

  /** Lets go of all bytes. Timers and requests may keep a closed connection alive for a while. */
  drop(): void {
    this.#rest = NOTHING;
    this.#frame = NOTHING;
  }

  /**
   * Returns the next frame; `more` if it needs more bytes; or `no-memory` if the memory budget is
   * full. After `no-memory`, call it again when there is capacity.
   *
   * @throws CorruptError if the announced size is too large or negative
   */
  next(maxBytesBeforeLogin?: number): Frame | 'more' | 'no-memory' {
    while (this.#sizeBytes < SIZE_BYTES) {
      if (this.#rest.length === 0) return 'more';
      this.#size = (this.#size << 8) | this.#rest[0]!;
      this.#rest = restOf(this.#rest, 1);
      this.#sizeBytes++;
      if (this.#sizeBytes === SIZE_BYTES) this.#checkSize(maxBytesBeforeLogin);
    }
    const count = Math.min(this.#size - this.#filled, this.#rest.length);
    if (!this.#ensureCapacity(this.#filled + count)) return 'no-memory';
    this.#frame.set(this.#rest.subarray(0, count), this.#filled);
    this.#filled += count;
    this.#rest = restOf(this.#rest, count);
    if (this.#filled < this.#size) return 'more';
    const frame = { bytes: this.#frame.subarray(0, this.#size), heldBytes: this.#heldBytes };
    this.#sizeBytes = 0;
    this.#size = 0;
    this.#frame = NOTHING;
    this.#filled = 0;
    this.#heldBytes = 0;
    return frame;
  }

  #checkSize(maxBytesBeforeLogin = Number.POSITIVE_INFINITY): void {
    if (this.#size > maxBytesBeforeLogin)
      this.#refuseSize(`before a login the limit is ${maxBytesBeforeLogin}`);
    if (this.#size >= 0 && this.#size <= this.#maxBytes) return;
    this.#refuseSize(`socket.request.max.bytes is ${this.#maxBytes}`);
  }

  #refuseSize(limit: string): never {
    const other = otherProtocol(this.#size);
    throw new CorruptError(
      other === undefined
        ? `a request of ${this.#size} bytes is announced, ${limit}`
        : `the client speaks ${other} where this listener expects Kafka's protocol`,
    );
  }

  #ensureCapacity(bytes: number): boolean {
    if (bytes <= this.#frame.length) return true;
    const wanted = Math.max(FIRST_BYTES, bytes * MAX_GROWTH);
    const capacity = Math.min(this.#size, wanted);
    if (!this.#memory.tryHold(capacity - this.#heldBytes)) return false;
    this.#heldBytes = capacity;
    // The buffer needs no zeroing, as only bytes that have arrived are handed out.
    const frame = new Uint8Array(Buffer.allocUnsafeSlow(capacity).buffer);
    frame.set(this.#frame.subarray(0, this.#filled));
    this.#frame = frame;
    return true;
  }
}

const restOf = (bytes: Uint8Array, count: number): Uint8Array =>
  count < bytes.length ? bytes.subarray(count) : NOTHING;
