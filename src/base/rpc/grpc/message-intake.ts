import { Errors, type ProtocolError } from '../../model/errors.ts';
import { MemoryCharge } from '../memory/memory-charge.ts';
import type { RequestMemory } from '../memory/request-memory.ts';
import { unaryHeapBytes } from '../protobuf/proto-codec.ts';
import type { StreamAccount } from '../transport.ts';
import { FRAME_BYTES } from './message-assembler.ts';

/** The memory that an open call takes, as measured: HTTP/2's stream, grpc-js's call, and ours. */
const CALL_BYTES = 16 * 1024;
/** The cost of a waiting message beside its bytes, so that empty messages count, too. */
const MESSAGE_OVERHEAD_BYTES = 512;
/** Smaller pieces are copied into blocks, as a view of each would cost many times its bytes. */
const SMALL_PIECE_BYTES = 1024;
/** gRPC compresses with deflate, which needs at least two bits for 258 bytes. */
const MAX_DEFLATE_RATIO = 1032;
const BLOCK_BYTES = 8 * 1024;
const MIN_BLOCK_BYTES = 256;

/** `limit` names the setting, where the error does not imply it. */
type Refuse = (error: ProtocolError, detail: string, limit?: string) => void;

export interface IntakeLimits {
  readonly maxMessageBytes: number;
  /** Shared by all calls. */
  readonly memory: RequestMemory;
}

/**
 * Assembles the messages that arrive on one call, in place of grpc-js's own decoder. That one keeps
 * a view for each HTTP/2 frame, so that a message in frames of one byte takes a hundred times its
 * bytes, and it knows no budget. The intake charges what arrives to the memory of all calls until
 * `taken` or `close` gives it back. It refuses once, and then drops everything that follows.
 */
export class MessageIntake {
  readonly #limits: IntakeLimits;
  readonly #refuse: Refuse;
  readonly #header: Buffer = Buffer.alloc(FRAME_BYTES);
  #headerBytes = 0;
  /** The length of the arriving message, from its header. */
  #messageBytes = 0;
  /** The pieces of the arriving message. The last one may still grow at the end of `#block`. */
  #pieces: Buffer[] = [];
  #pieceBytes = 0;
  #block: Buffer | undefined;
  #blockBytes = 0;
  /** For the call, for the arriving message, and for each message that waits to be taken. */
  readonly #call: MemoryCharge;
  #arriving: MemoryCharge;
  readonly #waiting: MemoryCharge[] = [];
  /** Set while it is charged for this call. */
  #streams: StreamAccount | undefined;
  #isClosed = false;
  #ticks = 0;
  /** Of the arriving message, and not charged until more of it comes. */
  #spareBytes = 0;
  /** This side has stopped reading, so the rest of a message is not due. */
  isPaused = false;
  /** Whether the message waits for a permit to arrive. */
  isStalled = (): boolean => false;
  /**
   * A message is due from the start of the call: the request of a unary call, until its client has
   * finished sending.
   */
  isAwaited = false;
  /** The decoded request stays in memory until the call ends, and is charged, too. */
  isKept = false;

  constructor(limits: IntakeLimits, refuse: Refuse) {
    this.#limits = limits;
    this.#refuse = refuse;
    this.#call = new MemoryCharge(limits.memory);
    this.#arriving = new MemoryCharge(limits.memory);
  }

  /**
   * The call has begun. `close` must follow.
   *
   * @param streams for a call that may stay open for long
   */
  open(streams?: StreamAccount): void {
    const refusal = streams?.open(CALL_BYTES);
    if (streams === undefined) this.#hold(this.#call, CALL_BYTES);
    else if (refusal === undefined) this.#streams = streams;
    else this.refuse(Errors.BROKER_OVERLOADED, refusal, streams.limit);
  }

  /** Takes in `data` and returns the messages that end in it, frames included. */
  write(data: Buffer): Buffer[] {
    const messages: Buffer[] = [];
    let at = 0;
    while (at < data.length && !this.#isClosed) {
      at +=
        this.#headerBytes < FRAME_BYTES ? this.#readHeader(data, at) : this.#readPiece(data, at);
      if (this.#isComplete) messages.push(this.#take());
    }
    // A refusal ends the call, so the messages before it are dropped, too.
    return this.#isClosed ? [] : messages;
  }

  /** What is still to come of the arriving message. A mere announcement counts as nothing. */
  get missingBytes(): number {
    const hasBegun = this.#pieceBytes >= BLOCK_BYTES && !this.#isClosed;
    return hasBegun ? this.#messageBytes - this.#pieceBytes : 0;
  }

  /**
   * Gives back up to `bytes` of the arriving message while it waits for a permit. The first parts
   * of thousands would otherwise fill the memory, and none could ever arrive whole.
   */
  spare(bytes: number): void {
    if (this.#isClosed || this.#spareBytes > 0) return;
    this.#spareBytes = Math.min(bytes, this.#pieceBytes);
    this.#arriving.give(this.#spareBytes);
  }

  /** The owner has received the oldest waiting message. */
  taken(): void {
    this.#waiting.shift()?.giveBack();
  }

  /** As in `CallContext`. */
  lowerReserve(bytes: number): number {
    if (this.#waiting.length !== 1) return bytes;
    return CALL_BYTES + this.#waiting[0]!.lowerReserve(bytes);
  }

  /** Takes in nothing more, and gives all memory back. */
  close(): void {
    this.#isClosed = true;
    for (const each of [...this.#waiting.splice(0), this.#arriving, this.#call]) each.giveBack();
    this.#streams?.close(CALL_BYTES);
    this.#streams = undefined;
    this.#pieces = [];
    this.#block = undefined;
  }

  /** Returns for how many calls of `tick` in a row the same message has been due. */
  tick(): number {
    if (this.isStalled()) return this.#ticks;
    const isDue = this.isAwaited || (this.#headerBytes > 0 && !this.isPaused);
    this.#ticks = isDue && !this.#isClosed ? this.#ticks + 1 : 0;
    return this.#ticks;
  }

  get #isComplete(): boolean {
    if (this.#isClosed || this.#headerBytes < FRAME_BYTES) return false;
    return this.#pieceBytes === this.#messageBytes;
  }

  #readHeader(data: Buffer, at: number): number {
    const count = Math.min(FRAME_BYTES - this.#headerBytes, data.length - at);
    data.copy(this.#header, this.#headerBytes, at, at + count);
    this.#headerBytes += count;
    if (this.#headerBytes < FRAME_BYTES) return count;
    const { maxMessageBytes } = this.#limits;
    const bytes = this.#header.readUInt32BE(1);
    this.#messageBytes = bytes;
    if (bytes > maxMessageBytes) {
      const detail = `a message of ${bytes} bytes is larger than the ${maxMessageBytes} that are accepted`;
      this.refuse(Errors.REQUEST_TOO_LARGE, detail);
    } else {
      // The size of a compressed message is known only when it is unpacked, so the largest is
      // charged.
      const inflatedBytes =
        this.#header[0] === 0 ? 0 : Math.min(maxMessageBytes, MAX_DEFLATE_RATIO * bytes);
      const keptBytes = this.isKept ? unaryHeapBytes(Math.max(bytes, inflatedBytes)) : 0;
      this.#hold(this.#arriving, MESSAGE_OVERHEAD_BYTES, inflatedBytes + keptBytes);
    }
    return count;
  }

  #readPiece(data: Buffer, at: number): number {
    const count = Math.min(this.#messageBytes - this.#pieceBytes, data.length - at);
    if (!this.#hold(this.#arriving, count + this.#spareBytes)) return count;
    this.#spareBytes = 0;
    this.#pieceBytes += count;
    // The last piece is copied into its message at once.
    if (count >= SMALL_PIECE_BYTES || this.#isComplete)
      this.#pieces.push(data.subarray(at, at + count));
    else this.#gather(data.subarray(at, at + count));
    return count;
  }

  /** Copies a small piece to the end of the block. If the last piece ends there, it grows. */
  #gather(piece: Buffer): void {
    if (this.#block === undefined || this.#block.length - this.#blockBytes < piece.length) {
      const left = this.#messageBytes - this.#pieceBytes + piece.length;
      // Grows with what has arrived already, so that a message that never completes takes little
      // memory.
      const bytes = Math.min(left, BLOCK_BYTES, Math.max(MIN_BLOCK_BYTES, this.#pieceBytes));
      this.#block = Buffer.allocUnsafeSlow(Math.max(bytes, piece.length));
      this.#blockBytes = 0;
    }
    const block = this.#block;
    const start = this.#blockBytes;
    piece.copy(block, start);
    this.#blockBytes += piece.length;
    const last = this.#pieces.at(-1);
    const grows = last?.buffer === block.buffer && last.byteOffset + last.length === start;
    if (grows)
      this.#pieces[this.#pieces.length - 1] = block.subarray(last.byteOffset, this.#blockBytes);
    else this.#pieces.push(block.subarray(start, this.#blockBytes));
  }

  #take(): Buffer {
    const length = FRAME_BYTES + this.#messageBytes;
    const message = Buffer.concat([this.#header, ...this.#pieces], length);
    this.#waiting.push(this.#arriving);
    this.#arriving = new MemoryCharge(this.#limits.memory);
    this.#headerBytes = 0;
    this.#pieces = [];
    this.#pieceBytes = 0;
    this.#block = undefined;
    if (!this.isAwaited) this.#ticks = 0;
    return message;
  }

  /** Charges memory for the call. False if that was too much, which ends the call. */
  #hold(charge: MemoryCharge, bytes: number, reserveBytes = 0): boolean {
    if (charge.tryHold(bytes, reserveBytes)) return true;
    this.refuse(
      Errors.BROKER_OVERLOADED,
      `requests and answers take all the memory that they may; ${bytes + reserveBytes} bytes more do not fit`,
    );
    return false;
  }

  refuse(...reason: Parameters<Refuse>): void {
    this.close();
    this.#refuse(...reason);
  }
}
