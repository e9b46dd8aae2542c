import type { IncomingMessage, ServerResponse } from 'node:http';
import { nextTurn, orAbort } from '../../base/env/abortable.ts';
import type { Timer, Timers } from '../../base/env/ports.ts';
import { ApiError, Errors } from '../../base/model/errors.ts';
import type { MemoryOwner } from '../../base/model/memory-pool.ts';
import { CALLER_GONE } from '../../base/rpc/error-message.ts';
import { destroyWhenFrozen } from '../../base/rpc/frozen-sockets.ts';
import { SendQueue, type UnsentMessages } from '../../base/rpc/grpc/unsent-messages.ts';
import { MemoryCharge } from '../../base/rpc/memory/memory-charge.ts';
import type { CallLimits, ListenOptions } from '../../base/rpc/transport.ts';
import { BodyArrival } from './body-arrival.ts';
import { type Headers, HttpError } from './connect-errors.ts';

export type HttpLimits = CallLimits &
  Pick<ListenOptions, 'messageTimeoutMs' | 'maxStreamsPerConnection'>;

const COMMON_HEADERS: Headers = {
  'cache-control': 'no-store',
  'cross-origin-resource-policy': 'same-origin',
  'x-content-type-options': 'nosniff',
};

/** One request and its response, with the memory and the timers that they hold until `close`. */
export class Exchange {
  readonly request: IncomingMessage;
  readonly #response: ServerResponse;
  readonly #limits: HttpLimits;
  readonly #timers: Timers;
  readonly #sendQueue: SendQueue;
  readonly #aborter = new AbortController();
  #deadline: Timer | undefined;
  readonly #charge: MemoryCharge;
  #arrival: BodyArrival | undefined;
  #isBodyLate = false;

  constructor(
    response: ServerResponse,
    limits: HttpLimits,
    timers: Timers,
    unsent: UnsentMessages,
  ) {
    this.request = response.req;
    this.#response = response;
    this.#limits = limits;
    this.#charge = new MemoryCharge(limits.memory);
    this.#timers = timers;
    const { socket } = this.request;
    // No error would reach a client that does not read.
    const destroy = (): void => {
      this.close();
      socket.destroy();
    };
    this.#sendQueue = new SendQueue(
      { peer: socket.remoteAddress ?? '', fail: destroy, destroy },
      unsent,
    );
  }

  /** Fires when the call ends before its response. */
  get signal(): AbortSignal {
    return this.#aborter.signal;
  }

  get hasBegun(): boolean {
    return this.#response.headersSent;
  }

  /** Counts the responses against the application that `ownerOf` names. */
  belongsTo(ownerOf: () => MemoryOwner): void {
    this.#sendQueue.ownerOf = ownerOf;
  }

  abort(reason: ApiError): void {
    this.#aborter.abort(reason);
  }

  setDeadline(ms: number): void {
    this.#deadline = this.#timers.after(ms, () =>
      this.abort(
        new ApiError(Errors.REQUEST_TIMED_OUT, `no answer within ${ms} ms (Connect-Timeout-Ms)`),
      ),
    );
  }

  /** Makes this response the last of its connection. */
  endKeepAlive(): void {
    this.#response.shouldKeepAlive = false;
  }

  /** The node stops, and does not wait for a client that reads nothing. */
  stop(): void {
    this.endKeepAlive();
    // Without a listener, Node would also end a call that still runs.
    this.#response.on('timeout', () => {});
    destroyWhenFrozen(this.request.socket);
  }

  tryHold(bytes: number, reserveBytes = 0): boolean {
    this.signal.throwIfAborted();
    return this.#charge.tryHold(bytes, reserveBytes);
  }

  hold(bytes: number, reserveBytes = 0): void {
    if (!this.tryHold(bytes, reserveBytes))
      throw this.#overloaded(`${bytes + reserveBytes} bytes more do not fit`);
  }

  /** Like `hold`, for memory that `lowerReserve` may give back. */
  reserve(bytes: number): void {
    this.hold(0, bytes);
  }

  /** As in `CallContext`. */
  lowerReserve(bytes: number): number {
    return this.#charge.lowerReserve(bytes);
  }

  /** As in `CallContext`. In a stream of events, each event is a response. */
  whenLeft(left: () => void): void {
    this.#sendQueue.whenLeft(left);
  }

  noteRefusal(limit: string, detail?: string): void {
    this.#limits.onRefused(limit, this.#sendQueue.call.peer, detail);
  }

  /** Not Connect's 429, which curl and proxies would repeat. */
  tooLarge(): HttpError {
    this.noteRefusal('grpc.message.max.bytes');
    const detail = `the body is larger than ${this.#limits.maxMessageBytes} bytes (grpc.message.max.bytes)`;
    return new HttpError(413, Errors.REQUEST_TOO_LARGE, detail);
  }

  /** Charges only what arrives, and keeps no pieces, as each would cost many times a byte. */
  async body(): Promise<Buffer> {
    const { request, signal } = this;
    const { maxMessageBytes, messageTimeoutMs, memory } = this.#limits;
    const maxBytes = Number(request.headers['content-length'] ?? maxMessageBytes);
    if (maxBytes > maxMessageBytes) throw this.tooLarge();
    let body = Buffer.alloc(0);
    let length = 0;
    const arrived = Promise.withResolvers<void>();
    const refuse = (): void => this.abort(this.#overloaded('the body did not get its turn'));
    const arrival = new BodyArrival({
      request,
      memory,
      charge: this.#charge,
      ownerOf: () => this.#sendQueue.ownerOf(),
      refuse,
    });
    this.#arrival = arrival;
    const onData = (piece: Buffer): void => {
      try {
        signal.throwIfAborted();
        const needed = length + piece.length;
        if (needed > maxBytes) throw this.tooLarge();
        if (!arrival.admits(piece, length, maxBytes)) return;
        if (needed > body.length) {
          const capacity = Math.min(2 * needed, maxBytes);
          this.hold(capacity - body.length);
          body = Buffer.concat([body], capacity);
        }
        length += piece.copy(body, length);
      } catch (error) {
        arrived.reject(error);
      }
    };
    const timer = this.#timers.after(messageTimeoutMs, () => {
      // The delay is not the client's fault then, and it should repeat the request.
      if (arrival.hasWaited) return refuse();
      this.noteRefusal('grpc.message.timeout.ms');
      this.#isBodyLate = true;
      this.endKeepAlive();
      const detail = `the body did not arrive within ${messageTimeoutMs} ms (grpc.message.timeout.ms)`;
      arrived.reject(new HttpError(408, Errors.REQUEST_TIMED_OUT, detail));
    });
    request.on('data', onData).once('end', arrived.resolve);
    try {
      await orAbort(arrived.promise, signal);
      return body.subarray(0, length);
    } finally {
      timer.cancel();
      request.off('data', onData);
    }
  }

  begin(status: number, headers: Headers): void {
    this.#response.writeHead(status, { ...COMMON_HEADERS, ...headers });
  }

  /** Resolves when the bytes have left, and in a later turn, so that a loop starves nobody. */
  write(bytes: Uint8Array): Promise<void> {
    const written = new Promise<void>((resolve) =>
      this.#sendQueue.send(bytes.length, (left) =>
        this.#response.write(bytes, () => resolve(left())),
      ),
    );
    return orAbort(written, this.signal).then(() => nextTurn(this.#timers));
  }

  end(bytes: Uint8Array): void {
    this.#release();
    const response = this.#response;
    if (this.request.complete || this.#isBodyLate) {
      this.#sendQueue.send(bytes.length, (left) => response.end(bytes, left));
      return;
    }
    // The end may close the connection. A client that is still sending would miss the error.
    this.#sendQueue.send(bytes.length, (left) => response.write(bytes, left));
    this.request.once('end', () => response.end()).resume();
  }

  respond(status: number, headers: Headers, body: Uint8Array): void {
    this.begin(status, { ...headers, 'content-length': `${body.length}` });
    this.end(body);
  }

  /** The response has left, or the connection has ended. */
  close(): void {
    if (!this.#response.writableEnded) this.abort(CALLER_GONE);
    this.#release();
    this.#sendQueue.close();
  }

  #release(): void {
    this.#deadline?.cancel();
    this.#charge.giveBack();
    this.#arrival?.end();
  }

  #overloaded(detail: string): ApiError {
    this.noteRefusal('queued.max.request.bytes');
    return new ApiError(
      Errors.BROKER_OVERLOADED,
      `requests and answers take all the memory that they may; ${detail}`,
    );
  }
}
