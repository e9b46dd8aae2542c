import { totalLength } from '../../codec/pieces.ts';
import type { Timers } from '../../env/ports.ts';
import { ApiError, Errors } from '../../model/errors.ts';
import { isOutcome, rpcStatusOf, rpcStatusOfError } from '../error-message.ts';
import { tooLarge } from '../in-process/in-process-stream.ts';
import { OK, PEER_IS_GONE, StreamOwner } from '../stream-owner.ts';
import { type MessageStream, RpcCode, type RpcStatus, type StreamEvents } from '../transport.ts';
import {
  closeFrame,
  decodeFrame,
  encodeFrame,
  FRAME_HEAD_BYTES,
  type Frame,
  FrameKind,
  headOf,
  statusIn,
} from './frames.ts';

export interface CarrierDeps {
  readonly timers: Timers;
  readonly reportUnexpected: (error: unknown) => void;
  /** The largest frame that the peer takes. A larger one would end all streams. */
  readonly maxMessageBytes: number;
}

interface CarrierEvents {
  onOpen?(frame: Frame): void;
  /** The carrier's last stream has closed. */
  onEmpty?(): void;
}

/** What a paused stream may hold, as much as the window of an HTTP/2 stream. */
const MAX_UNREAD_BYTES = 2 * 1024 * 1024;
/** Added to the size of each frame, so that empty frames count too. */
const FRAME_OVERHEAD_BYTES = 256;

/** One side of the stream that carries others. */
export class Carrier implements StreamEvents {
  readonly side: 'client' | 'server';
  readonly deps: CarrierDeps;
  /** Set it before the first event. */
  wire!: MessageStream;
  /** The streams that wait for the wire's drain. */
  readonly waiting: Set<CarriedStream> = new Set();
  readonly #events: CarrierEvents;
  readonly #streams = new Map<number, CarriedStream>();

  constructor(side: 'client' | 'server', deps: CarrierDeps, events: CarrierEvents) {
    this.side = side;
    this.deps = deps;
    this.#events = events;
  }

  get size(): number {
    return this.#streams.size;
  }

  add(id: number): CarriedStream {
    if (this.#streams.has(id)) throw new ApiError(Errors.INVALID_REQUEST, `stream ${id} is open`);
    const stream = new CarriedStream(id, this);
    this.#streams.set(id, stream);
    return stream;
  }

  remove(id: number): void {
    this.#streams.delete(id);
    if (this.#streams.size === 0) this.#events.onEmpty?.();
  }

  onMessage(bytes: Uint8Array): void {
    const frame = decodeFrame(bytes);
    if (frame.kind === FrameKind.open) this.#events.onOpen?.(frame);
    else this.#streams.get(frame.id)?.receive(frame);
  }

  onDrain(): void {
    const waiting = [...this.waiting];
    this.waiting.clear();
    for (const stream of waiting) stream.drained();
  }

  onEnd(): void {
    this.wire.end();
  }

  onClose(status: RpcStatus): void {
    for (const stream of this.#streams.values()) stream.destroy(status);
  }
}

/** One side of a stream in a carrier. A pause does not hold up its peer, but fills a buffer. */
export class CarriedStream implements MessageStream {
  readonly owner: StreamOwner;
  readonly #id: number;
  readonly #carrier: Carrier;
  readonly #unread: Frame[] = [];
  #unreadBytes = 0;
  #isPaused = false;
  #sentEnd = false;
  #isOver = false;

  constructor(id: number, carrier: Carrier) {
    this.#id = id;
    this.#carrier = carrier;
    this.owner = new StreamOwner((error) => this.threw(error));
  }

  send(message: Uint8Array): boolean {
    return this.sendPieces([message], ignore);
  }

  sendPieces(pieces: readonly Uint8Array[], sent: () => void): boolean {
    if (this.#sentEnd || this.#isOver) return false;
    const { wire, waiting } = this.#carrier;
    const { maxMessageBytes } = this.#carrier.deps;
    const length = totalLength(pieces);
    if (length + FRAME_HEAD_BYTES > maxMessageBytes)
      this.fail(tooLarge({ length }, maxMessageBytes - FRAME_HEAD_BYTES));
    else if (wire.sendPieces([headOf(this.#id, length), ...pieces], sent)) return true;
    else waiting.add(this);
    return false;
  }

  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
    if (this.#unread.length > 0) this.#carrier.deps.timers.nextTurn(() => this.#deliver());
  }

  end(): void {
    if (this.#carrier.side === 'server') this.fail(OK);
    if (this.#sentEnd || this.#isOver) return;
    this.#sentEnd = true;
    this.#carrier.wire.send(encodeFrame({ id: this.#id, kind: FrameKind.end }));
  }

  fail(status: RpcStatus): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#carrier.wire.send(closeFrame(this.#id, status));
    this.#carrier.deps.timers.nextTurn(() => this.#close(status));
  }

  /** Fails the stream with an error that its owner has thrown. */
  threw(error: unknown): void {
    if (!isOutcome(error)) this.#carrier.deps.reportUnexpected(error);
    this.fail(rpcStatusOf(error));
  }

  drained(): void {
    if (!this.#sentEnd && !this.#isOver) this.owner.drain();
  }

  receive(frame: Frame): void {
    if (this.#isOver) return;
    const { kind, code } = frame;
    if (kind === FrameKind.close && this.#carrier.side === 'server') this.destroy(PEER_IS_GONE);
    else if (kind === FrameKind.close && code !== RpcCode.OK) this.destroy(statusIn(frame));
    else if (this.#unreadBytes > MAX_UNREAD_BYTES)
      this.fail(rpcStatusOfError(Errors.BROKER_OVERLOADED, 'a paused stream holds too much'));
    else {
      this.#unread.push(frame);
      this.#unreadBytes += frame.message.length + FRAME_OVERHEAD_BYTES;
      this.#deliver();
    }
  }

  /** Closes it at once, without a word to the peer. */
  destroy(status: RpcStatus): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#close(status);
  }

  #deliver(): void {
    // The owner may pause, end or fail the stream in each of these calls.
    while (!this.#isPaused && !this.#isOver && this.#unread.length > 0) {
      const { kind, message } = this.#unread.shift()!;
      this.#unreadBytes -= message.length + FRAME_OVERHEAD_BYTES;
      if (kind === FrameKind.message) this.owner.message(message);
      else this.owner.end();
      if (kind === FrameKind.close) this.destroy(OK);
    }
  }

  #close(status: RpcStatus): void {
    this.#unread.length = 0;
    this.#carrier.waiting.delete(this);
    this.#carrier.remove(this.#id);
    this.owner.close(status);
  }
}

const ignore = (): void => {};
