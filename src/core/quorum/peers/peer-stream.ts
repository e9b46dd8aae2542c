import { CorruptError } from '../../../base/codec/reader.ts';
import type { Timer, Timers } from '../../../base/env/ports.ts';
import {
  type Channel,
  type MessageStream,
  RpcCode,
  type RpcStatus,
} from '../../../base/rpc/transport.ts';
import { type ExchangeResponse, exchangeMethod, type Hello, Refusal } from './peer-frames.ts';

/**
 * Most bytes under way to the peer, so that a heartbeat waits behind no more. One message may go
 * beyond.
 */
const WINDOW_BYTES = 2 * 1024 * 1024;
/** A peer that receives fewer bytes a second than this counts as gone. */
const SLOWEST_BYTES = 1024 * 1024;
/** After this many checks in a row without a response, the peer counts as gone. */
const MISSES_MAX = 3;
/**
 * Check intervals from a response to the next ping. The peer must hear something within four, or it
 * lets another process take the place of this one.
 */
const CHECKS_PER_PING = 3;
/** Covers connecting, the TLS handshake, and the response to the hello. */
const HELLO_TIMEOUT_MS = 3_000;

const SILENT: RpcStatus = {
  code: RpcCode.DEADLINE_EXCEEDED,
  message: 'the peer has not answered for too long',
};
const CLOSED: RpcStatus = { code: RpcCode.CANCELLED, message: 'the connection was closed' };

/** The events of a stream to a peer. None follows `ended` or `refused`. */
export interface PeerStreamEvents {
  accepted(): void;
  /** The peer has answered something that was sent after the hello. */
  proved(): void;
  refused(response: ExchangeResponse): void;
  /** The send window has space again. */
  drained(): void;
  ended(status: RpcStatus): void;
}

/**
 * One stream to a peer, from the hello to its end. The peer reports how many bytes it has received,
 * at the latest when it gets a ping. This limits what is under way, whatever buffers lie in
 * between, and reveals a connection that has died silently. If this process itself was suspended,
 * it does not blame the peer: it first reads what has arrived, and then checks again.
 */
export class PeerStream {
  readonly #stream: MessageStream;
  readonly #channel: Channel;
  readonly #timers: Timers;
  readonly #checkIntervalMs: number;
  readonly #events: PeerStreamEvents;
  #sentBytes = 0;
  #receivedBytes = 0;
  #isAccepted = false;
  #isOver = false;
  /** Checks since the ping that is not answered yet. */
  #misses = 0;
  #wasFull = false;
  #timer: Timer;

  /** @param checkIntervalMs time between two checks for the response to a ping */
  constructor(
    channel: Channel,
    hello: Hello,
    deps: {
      readonly timers: Timers;
      readonly checkIntervalMs: number;
      readonly events: PeerStreamEvents;
    },
  ) {
    this.#channel = channel;
    this.#timers = deps.timers;
    this.#checkIntervalMs = deps.checkIntervalMs;
    this.#events = deps.events;
    this.#stream = channel.stream(exchangeMethod.path, {
      onMessage: (encoded) => this.#handleResponse(encoded),
      // Flow control uses the peer's own count of received bytes instead.
      onDrain: () => {},
      onEnd: () => this.#end({ code: RpcCode.UNAVAILABLE, message: 'the peer ended the stream' }),
      onClose: (status) => this.#end(status),
    });
    this.#timer = deps.timers.after(HELLO_TIMEOUT_MS, () => this.#end(SILENT));
    this.send(exchangeMethod.request.encode({ kind: 'hello', hello }));
  }

  /** True if messages that can wait may be sent. */
  get hasCapacity(): boolean {
    return this.#sentBytes - this.#receivedBytes < WINDOW_BYTES;
  }

  /** Sends a frame even if the window is full. Does nothing after the end. */
  send(frame: Uint8Array): void {
    if (this.#isOver) return;
    this.#sentBytes += frame.length;
    this.#stream.send(frame);
    if (!this.hasCapacity) this.#wasFull = true;
  }

  /** Ends the stream and its channel; `ended` is not called. */
  close(): Promise<void> {
    this.#stop(CLOSED);
    return this.#channel.close();
  }

  #handleResponse(encoded: Uint8Array): void {
    if (this.#isOver) return;
    const response = decodeResponse(encoded);
    if (response === undefined) {
      this.#end({ code: RpcCode.INTERNAL, message: 'the peer sends malformed answers' });
    } else if (response.refusal !== Refusal.NONE) {
      this.#stop(CLOSED);
      this.#events.refused(response);
    } else {
      this.#heard(response.receivedBytes);
    }
  }

  #heard(receivedBytes: number): void {
    this.#misses = 0;
    this.#timer.cancel();
    this.#timer = this.#timers.after(CHECKS_PER_PING * this.#checkIntervalMs, () => this.#ping());
    // A count above what was sent would widen the window.
    if (receivedBytes > this.#receivedBytes && receivedBytes <= this.#sentBytes) {
      this.#receivedBytes = receivedBytes;
    }
    if (!this.#isAccepted) {
      this.#isAccepted = true;
      this.#events.accepted();
      return;
    }
    this.#events.proved();
    if (!this.#wasFull || !this.hasCapacity || this.#isOver) return;
    this.#wasFull = false;
    this.#events.drained();
  }

  #ping(): void {
    this.#checkLater();
    this.send(PING);
  }

  #checkLater(): void {
    this.#timer = this.#timers.after(this.#checkIntervalMs, () => this.#checkAlive());
  }

  #checkAlive(): void {
    this.#misses++;
    // The peer gets extra time for the bytes that are under way.
    const underWay = this.#sentBytes - this.#receivedBytes;
    const allowedMs = MISSES_MAX * this.#checkIntervalMs + (underWay * 1_000) / SLOWEST_BYTES;
    if (this.#misses * this.#checkIntervalMs >= allowedMs) this.#end(SILENT);
    else this.#checkLater();
  }

  #end(status: RpcStatus): void {
    if (this.#isOver) return;
    this.#stop(status);
    this.#events.ended(status);
  }

  #stop(status: RpcStatus): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#timer.cancel();
    this.#stream.fail(status);
    void this.#channel.close();
  }
}

const PING = exchangeMethod.request.encode({ kind: 'ping' });

function decodeResponse(encoded: Uint8Array): ExchangeResponse | undefined {
  try {
    return exchangeMethod.response.decode(encoded);
  } catch (error) {
    if (error instanceof CorruptError) return undefined;
    throw error;
  }
}
