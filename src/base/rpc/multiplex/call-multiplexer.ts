import type { Timer, Timers } from '../../env/ports.ts';
import { CALLER_ABORTED, isOfTheWay, noResponse } from '../error-message.ts';
import { openStream, type TypedStream, type TypedStreamEvents } from '../method.ts';
import {
  type CallOptions,
  type Channel,
  type ConnectOptions,
  type MessageStream,
  type Routing,
  RpcCode,
  RpcError,
  type RpcStatus,
  type StreamEvents,
} from '../transport.ts';
import { decodeFrames, FrameBatcher } from './frame-batches.ts';
import { asOutage, encodeFrame, type Frame, FrameKind, statusIn, WHOLE_STREAM } from './frames.ts';
import { isFrequent, streamPathOf } from './frequent-calls.ts';

/**
 * A larger request would hold up others, and gain little. Its frame also stays below the lowest
 * `grpc.message.max.bytes`, beyond which it would end the calls of others.
 */
const MAX_REQUEST_BYTES = 32 * 1024;
/** A stream keeps the process alive, so it ends after a whole tick without a call. */
const TICK_MS = 1_000;
/**
 * A busy stream ends after this many ticks, so that a proxy can drain, and an updated node is
 * noticed.
 */
const MAX_TICKS = 10;

/** Requests are encoded before they are batched. */
const CODECS = {
  request: { encode: (message: Uint8Array) => message },
  response: { decode: decodeFrames },
};

/**
 * Makes the calls of frequent methods on a stream for each method and node. A call is unary until
 * the peer has said on the stream that it is ready. So no call waits for a stream, and the channel
 * below still says which calls were never sent.
 */
export class CallMultiplexer implements Channel {
  readonly #inner: Channel;
  readonly #headers: ConnectOptions['headers'];
  readonly #timers: Timers;
  readonly #streams = new Map<string, CallStream>();
  readonly #closing = new AbortController();

  constructor(inner: Channel, { headers }: Pick<ConnectOptions, 'headers'>, timers: Timers) {
    this.#inner = inner;
    this.#headers = headers;
    this.#timers = timers;
  }

  unary(path: string, request: Uint8Array, options: CallOptions): Promise<Uint8Array> {
    const fits = isFrequent(options.relayedMethod ?? path) && request.length <= MAX_REQUEST_BYTES;
    if (!fits || options.signal?.aborted || this.#closing.signal.aborted)
      return this.#inner.unary(path, request, options);
    return this.#streamOf(path, options.nodeId).call(request, options);
  }

  stream(path: string, events: StreamEvents, routing?: Routing): MessageStream {
    return this.#inner.stream(path, events, routing);
  }

  close(): Promise<void> {
    this.#closing.abort();
    for (const stream of this.#streams.values()) stream.retire();
    return this.#inner.close();
  }

  /** The headers of a stream count for all its calls, so a new token gets a new stream. */
  #streamOf(path: string, nodeId: number | undefined): CallStream {
    const key = `${path} ${nodeId}`;
    const authorization = this.#headers?.().authorization;
    const known = this.#streams.get(key);
    if (known !== undefined && known.authorization === authorization) return known;
    known?.retire();
    const stream = new CallStream(path, nodeId, authorization, {
      channel: this.#inner,
      timers: this.#timers,
      closing: this.#closing.signal,
      onRetired: () => this.#streams.delete(key),
    });
    this.#streams.set(key, stream);
    return stream;
  }
}

interface CallStreamDeps {
  readonly channel: Channel;
  readonly timers: Timers;
  readonly closing: AbortSignal;
  /** Called when the stream takes no more calls. */
  onRetired(): void;
}

interface OpenCall {
  resolve(response: Uint8Array): void;
  fail(status: RpcStatus): void;
  /** The peer has not begun the call, and never will. */
  repeatAsUnary(): void;
}

/** The client's side of the stream of one method. */
class CallStream implements TypedStreamEvents<Frame[]> {
  readonly authorization: string | undefined;
  readonly #path: string;
  readonly #nodeId: number | undefined;
  readonly #deps: CallStreamDeps;
  readonly #calls = new Map<number, OpenCall>();
  readonly #frames = new FrameBatcher((message) => this.#wire!.send(message));
  #wire: TypedStream<Uint8Array> | undefined;
  #timer: Timer | undefined;
  #lastId = WHOLE_STREAM;
  #unaryResponses = 0;
  #isUsed = false;
  #isReady = false;
  #isRetired = false;

  constructor(
    path: string,
    nodeId: number | undefined,
    authorization: string | undefined,
    deps: CallStreamDeps,
  ) {
    this.#path = path;
    this.#nodeId = nodeId;
    this.authorization = authorization;
    this.#deps = deps;
    this.#tickLater(MAX_TICKS);
  }

  async call(request: Uint8Array, options: CallOptions): Promise<Uint8Array> {
    this.#isUsed = true;
    if (this.#isReady) return await this.#send(request, options);
    const { channel } = this.#deps;
    const response = await channel.unary(this.#path, request, options);
    // A single call is not worth a stream. Nor does a wrong password fail once more on one.
    if (++this.#unaryResponses === 2 && !this.#isRetired) {
      const method = { path: streamPathOf(this.#path), ...CODECS };
      this.#wire = openStream(channel, method, this, { nodeId: this.#nodeId });
    }
    return response;
  }

  /** Takes no more calls, and ends the stream after the last one. */
  retire(): void {
    if (!this.#isRetired) this.#deps.onRetired();
    this.#isRetired = true;
    this.#timer?.cancel();
    if (this.#calls.size === 0)
      this.#wire?.fail({ code: RpcCode.CANCELLED, message: 'it carries no call' });
  }

  onMessage(frames: Frame[]): void {
    for (const frame of frames) this.#take(frame);
  }

  #take(frame: Frame): void {
    const { id, kind } = frame;
    const call = this.#calls.get(id);
    if (kind === FrameKind.open) this.#isReady = true;
    else if (kind === FrameKind.message) call?.resolve(frame.message);
    else if (kind === FrameKind.close) call?.fail(statusIn(frame));
    else if (kind === FrameKind.end && id !== WHOLE_STREAM) call?.repeatAsUnary();
    else if (kind === FrameKind.end) {
      this.retire();
      for (const each of this.#calls.values()) each.repeatAsUnary();
    }
  }

  onDrain(): void {}

  onEnd(): void {}

  onClose(status: RpcStatus): void {
    // A stream that the peer has refused stays until its time is up, so that no next one is tried.
    if (!this.#isReady) return;
    this.retire();
    // The peer may have carried the calls out, whatever the status says of the stream.
    const { neverSent: _, ...lost } = this.#deps.closing.aborted ? status : asOutage(status);
    for (const call of this.#calls.values()) call.fail(lost);
  }

  async #send(request: Uint8Array, options: CallOptions): Promise<Uint8Array> {
    const { timeoutMs, signal, onBehalfOf = '' } = options;
    const { channel, timers } = this.#deps;
    const id = ++this.#lastId;
    const { promise, resolve, reject } = Promise.withResolvers<Uint8Array>();
    let repeat: AbortController | undefined;
    const forget = (): void => {
      this.#calls.delete(id);
      if (this.#isRetired) this.retire();
    };
    const call: OpenCall = {
      resolve: (response) => {
        forget();
        resolve(response);
      },
      fail: (status) => {
        forget();
        reject(new RpcError(status));
        // Behind a proxy, the next stream may reach another node, or get a newer token.
        if (isOfTheWay(status) || status.code === RpcCode.UNAUTHENTICATED) this.retire();
      },
      repeatAsUnary: () => {
        forget();
        repeat = new AbortController();
        const limits = { ...options, signal: repeat.signal };
        channel.unary(this.#path, request, limits).then(resolve, reject);
      },
    };
    const giveUp = (status: RpcStatus): void => {
      if (repeat === undefined) this.#frames.add(encodeFrame({ id, kind: FrameKind.close }));
      else repeat.abort();
      call.fail(status);
    };
    const abort = (): void => giveUp(CALLER_ABORTED);
    const deadline = timers.after(timeoutMs, () => giveUp(noResponse(timeoutMs)));
    signal?.addEventListener('abort', abort, { once: true });
    this.#calls.set(id, call);
    const frame = { id, kind: FrameKind.open, message: request, onBehalfOf };
    this.#frames.add(encodeFrame({ ...frame, timeoutMs: Math.ceil(timeoutMs) }));
    try {
      return await promise;
    } finally {
      deadline.cancel();
      signal?.removeEventListener('abort', abort);
    }
  }

  #tickLater(left: number): void {
    this.#timer = this.#deps.timers.after(TICK_MS, () => {
      if (this.#isUsed && left > 1) this.#tickLater(left - 1);
      else this.retire();
      this.#isUsed = false;
    });
    this.#timer.unref();
  }
}
