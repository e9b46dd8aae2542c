import { CorruptError } from '../../codec/reader.ts';
import type { Timers } from '../../env/ports.ts';
import { ApiError, Errors } from '../../model/errors.ts';
import { CALLER_GONE, isOutcome, noResponse, rpcStatusOf } from '../error-message.ts';
import { MemoryCharge } from '../memory/memory-charge.ts';
import { RequestMemory } from '../memory/request-memory.ts';
import { malformedRequest } from '../method.ts';
import { unaryHeapBytes } from '../protobuf/proto-codec.ts';
import type {
  CallContext,
  Connection,
  Credentials,
  ListenOptions,
  MessageStream,
  ServerHandlers,
  StreamEvents,
} from '../transport.ts';
import { decodeFrames, FrameBatcher } from './frame-batches.ts';
import { closeFrame, encodeFrame, type Frame, FrameKind, WHOLE_STREAM } from './frames.ts';
import { callPathOf } from './frequent-calls.ts';

/** The memory that an open call takes beside its request: its signal, timer and promises. */
const CALL_BYTES = 4 * 1024;

type Limits = Pick<ListenOptions, 'memory' | 'limitsOf' | 'maxStreamsPerConnection' | 'onRefused'>;

const unlimited = (timers: Timers): Limits => ({
  memory: new RequestMemory(Number.POSITIVE_INFINITY, timers),
  maxStreamsPerConnection: Number.POSITIVE_INFINITY,
  onRefused() {},
});

interface StreamFacts {
  readonly credentials: Credentials;
  readonly reportUnexpected: (error: unknown) => void;
}

/**
 * Serves the streams of `CallMultiplexer` for one listener. Each call is admitted with the headers
 * of its stream and goes to the unary handler, so no handler knows how a call has come.
 */
export class CallDemultiplexer {
  readonly #service: ServerHandlers;
  readonly #timers: Timers;
  readonly #limits: Limits;
  readonly #streams = new Set<ServedCalls>();
  /** The handlers that run for each connection, also for calls that were given up. */
  readonly #running = new WeakMap<Connection, { count: number }>();
  #isStopping = false;

  constructor(service: ServerHandlers, timers: Timers, limits: Limits = unlimited(timers)) {
    this.#service = service;
    this.#timers = timers;
    this.#limits = limits;
  }

  serves(streamPath: string): boolean {
    return this.#service.unary.has(callPathOf(streamPath) ?? '');
  }

  /** Only if it `serves` the path. */
  serve(
    streamPath: string,
    wire: MessageStream,
    context: CallContext,
    { credentials, reportUnexpected }: StreamFacts,
  ): StreamEvents {
    if (this.#isStopping) throw new ApiError(Errors.BROKER_STOPPING);
    const path = callPathOf(streamPath)!;
    const handler = this.#service.unary.get(path)!;
    const { limitsOf, maxStreamsPerConnection, onRefused } = this.#limits;
    const running = this.#running.get(credentials.connection) ?? { count: 0 };
    this.#running.set(credentials.connection, running);
    const stream = new ServedCalls(wire, {
      timers: this.#timers,
      memory: (limitsOf?.(path) ?? this.#limits).memory,
      reportUnexpected,
      hasCapacity: () => running.count < maxStreamsPerConnection,
      run: async (request, own) => {
        running.count++;
        try {
          const admission = await this.#service.admit?.(credentials);
          own.signal.throwIfAborted();
          return await handler(request, { ...context, ...own, admission });
        } finally {
          running.count--;
        }
      },
      onMalformed: (detail) => onRefused('malformed request', context.peer, detail),
      onClosed: () => this.#streams.delete(stream),
    });
    this.#streams.add(stream);
    return stream;
  }

  /** Begins no more calls, and ends each stream when its calls are answered. */
  stop(): void {
    this.#isStopping = true;
    for (const stream of this.#streams) stream.stop();
  }
}

interface ServedCallsDeps {
  readonly timers: Timers;
  readonly memory: RequestMemory;
  readonly reportUnexpected: (error: unknown) => void;
  hasCapacity(): boolean;
  run(
    request: Uint8Array,
    own: Pick<CallContext, 'signal' | 'onBehalfOf' | 'lowerReserve'>,
  ): Promise<Uint8Array>;
  onMalformed(detail: string): void;
  onClosed(): void;
}

/** The server's side of one stream. */
class ServedCalls implements StreamEvents {
  readonly #wire: MessageStream;
  readonly #deps: ServedCallsDeps;
  /** The calls whose callers wait, each with the function that gives it up. */
  readonly #open = new Map<number, () => void>();
  /** A client that leaves its responses unread gets no more calls in. */
  readonly #frames = new FrameBatcher((message) => {
    if (!this.#wire.send(message)) this.#wire.pause();
  });
  #lastId = WHOLE_STREAM;
  #isStopping = false;

  constructor(wire: MessageStream, deps: ServedCallsDeps) {
    this.#wire = wire;
    this.#deps = deps;
    wire.send(encodeFrame({ id: WHOLE_STREAM, kind: FrameKind.open }));
  }

  onMessage(bytes: Uint8Array): void {
    for (const frame of this.#decode(bytes)) this.#take(frame, bytes.length);
  }

  /** Each call of a batch keeps the whole message in memory. */
  #take(frame: Frame, messageBytes: number): void {
    if (frame.kind === FrameKind.close) this.#open.get(frame.id)?.();
    if (frame.kind !== FrameKind.open) return;
    const charge = new MemoryCharge(this.#deps.memory);
    const fits =
      !this.#isStopping &&
      this.#deps.hasCapacity() &&
      charge.tryHold(CALL_BYTES + messageBytes, unaryHeapBytes(frame.message.length));
    // The client then makes a unary call, which waits or is refused as any other.
    if (fits) void this.#respond(frame, charge);
    else this.#frames.add(encodeFrame({ id: frame.id, kind: FrameKind.end }));
  }

  onDrain(): void {
    this.#wire.resume();
  }

  onEnd(): void {
    this.stop();
  }

  onClose(): void {
    this.#deps.onClosed();
    for (const giveUp of this.#open.values()) giveUp();
  }

  stop(): void {
    this.#isStopping = true;
    if (this.#open.size > 0) return;
    this.#frames.flush();
    this.#wire.send(encodeFrame({ id: WHOLE_STREAM, kind: FrameKind.end }));
    this.#wire.end();
  }

  #decode(bytes: Uint8Array): Frame[] {
    try {
      const frames = decodeFrames(bytes);
      for (const { id } of frames.filter(({ kind }) => kind === FrameKind.open)) {
        if (id <= this.#lastId) throw new CorruptError('the ids of calls must rise');
        this.#lastId = id;
      }
      return frames;
    } catch (error) {
      if (!(error instanceof CorruptError)) throw error;
      this.#deps.onMalformed(error.message);
      throw malformedRequest(error);
    }
  }

  async #respond(
    { id, message, onBehalfOf, timeoutMs }: Frame,
    charge: MemoryCharge,
  ): Promise<void> {
    const gone = new AbortController();
    const finish = (last?: Uint8Array): void => {
      if (!this.#open.delete(id)) return;
      deadline.cancel();
      if (last !== undefined) this.#frames.add(last);
      if (this.#isStopping) this.stop();
    };
    const giveUp = (last?: Uint8Array): void => {
      finish(last);
      gone.abort(CALLER_GONE);
    };
    // A caller that hangs sends no `close`.
    const deadline = this.#deps.timers.after(Math.max(0, timeoutMs), () =>
      giveUp(closeFrame(id, noResponse(timeoutMs))),
    );
    this.#open.set(id, giveUp);
    try {
      const response = await this.#deps.run(message, {
        signal: gone.signal,
        onBehalfOf: onBehalfOf || undefined,
        lowerReserve: (bytes) => charge.lowerReserve(bytes),
      });
      finish(encodeFrame({ id, message: response }));
    } catch (error) {
      if (!isOutcome(error)) this.#deps.reportUnexpected(error);
      finish(closeFrame(id, rpcStatusOf(error)));
    } finally {
      charge.giveBack();
    }
  }
}
