import type { Http2Stream } from 'node:http2';
import { addAbortSignal } from 'node:stream';
import { checkServerIdentity } from 'node:tls';
import type {
  ChannelCredentials,
  Client,
  ClientDuplexStream,
  ClientOptions,
  ClientUnaryCall,
  Metadata,
  StatusObject,
} from '@grpc/grpc-js';
import { totalLength } from '../../codec/pieces.ts';
import type { Clock, Timer, Timers } from '../../env/ports.ts';
import { realTime } from '../../env/real-time.ts';
import { unskippedMs } from '../../env/test-time.ts';
import { Errors } from '../../model/errors.ts';
import { isLoopback } from '../../model/hosts.ts';
import { type Address, formatAddress, parseAddress } from '../address.ts';
import { CALLER_ABORTED, isOutcome, rpcStatusOf, rpcStatusOfError } from '../error-message.ts';
import { joined, toBuffer, toBytes } from '../plain-bytes.ts';
import { StreamOwner } from '../stream-owner.ts';
import { trustedConnectionsOf } from '../tls/renewals.ts';
import {
  type CallHeaders,
  type CallOptions,
  type Channel,
  type ConnectOptions,
  type MessageStream,
  type Routing,
  RpcCode,
  RpcError,
  type RpcStatus,
  type StreamEvents,
  type TlsOptions,
} from '../transport.ts';
import { withHeaders } from './grpc-headers.ts';
import {
  abortConnecting,
  http2StreamOf,
  maxStreamsOf,
  renewAtEachHandshake,
  sessionOf,
  stopReadingAhead,
  useAssembler,
  writeMessage,
} from './grpc-internals.ts';
import { type GrpcLibrary, grpcLibrary } from './grpc-library.ts';
import { fromGrpcStatus } from './grpc-status.ts';
import { CLIENT_WINDOW_BYTES, windowOf } from './receive-window.ts';
import { SendGauge } from './send-gauge.ts';
import { ThawCheck } from './thaw-check.ts';

/**
 * How long a call waits for its connection. A host that hangs accepts connections and never
 * answers, and grpc-js would wait for it until the call's deadline. grpc-js goes on connecting for
 * the next call.
 */
const CONNECT_TIMEOUT_MS = 3_000;
const NOT_CONNECTED: RpcStatus = {
  code: RpcCode.UNAVAILABLE,
  neverSent: true,
  message: `no connection within ${CONNECT_TIMEOUT_MS / 1000} s`,
};
const CHANNEL_CLOSED: RpcStatus = { code: RpcCode.CANCELLED, message: 'the channel was closed' };

const CROWDED: RpcStatus = {
  code: RpcCode.UNAVAILABLE,
  message: 'the new connection takes fewer calls than expected',
};

export interface ConnectionEnv {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly reportUnexpected: (error: unknown) => void;
}

/** One HTTP/2 connection of a `GrpcChannel`. It reconnects after a failure. */
export class GrpcConnection implements Channel {
  readonly #grpc = grpcLibrary();
  readonly #clock: Pick<Clock, 'wallMs' | 'test'>;
  readonly #timers: Timers;
  readonly #reportUnexpected: (error: unknown) => void;
  readonly #client: Client;
  /** The open calls and streams. `fail` ends one; `done` resolves when its owner is notified. */
  readonly #open = new Set<{ fail(status: RpcStatus): void; readonly done: Promise<void> }>();
  /** The calls that began without a connection. The others may be left on an earlier one. */
  readonly #early = new WeakSet<object>();
  readonly #headers: () => CallHeaders;
  /** Set if calls would send a secret in the clear. */
  readonly #exposure: RpcStatus | undefined;
  readonly #hasFixedWindow: boolean;
  readonly #thaw: ThawCheck;
  readonly #connecting = new AbortController();
  #isWatching = false;
  #closed = false;

  constructor(address: string, options: ConnectOptions, env: ConnectionEnv) {
    this.#grpc.checkTimers?.();
    this.#clock = this.#grpc.clock ?? env.clock;
    this.#timers = env.timers;
    this.#reportUnexpected = env.reportUnexpected;
    this.#hasFixedWindow = options.hasFixedWindow ?? false;
    const parsed = parseAddress(address);
    this.#headers = options.headers ?? (() => ({}));
    if (options.tls === undefined && !isLoopback(parsed.host)) this.#exposure = exposure(address);
    this.#client = new this.#grpc.Client(
      `dns:${formatAddress(parsed)}`,
      clientCredentials(this.#grpc, options.tls, parsed),
      {
        ...clientOptions(options.maxMessageBytes),
        ...(isNumber(parsed) ? { 'grpc.ssl_target_name_override': NO_NAME } : {}),
      },
    );
    abortConnecting(this.#client, this.#connecting.signal);
    const wallMs = (): number => unskippedMs(env.clock);
    this.#thaw = new ThawCheck(wallMs, env.timers, () => sessionOf(this.#client));
  }

  /** The number of open calls and streams. */
  get openCount(): number {
    return this.#open.size;
  }

  /** How many of them the peer takes at a time. Undefined while there is no connection. */
  get maxOpenCount(): number | undefined {
    return maxStreamsOf(this.#client);
  }

  async unary(path: string, request: Uint8Array, options: CallOptions): Promise<Uint8Array> {
    const { timeoutMs, signal } = options;
    if (signal?.aborted) throw new RpcError({ ...CALLER_ABORTED, neverSent: true });
    if (this.#closed) throw new RpcError({ ...CHANNEL_CLOSED, neverSent: true });
    const metadata = this.#metadata(options);
    if (metadata === undefined) throw new RpcError(this.#exposure!);
    this.#grpc.checkTimers?.();
    this.#thaw.look();
    const result = Promise.withResolvers<Uint8Array>();
    const done = Promise.withResolvers<void>();
    let failure: RpcStatus | undefined;
    const deadline = unskippedMs(this.#clock) + timeoutMs;
    const call = this.#client.makeUnaryRequest(
      path,
      toBuffer,
      toBytes,
      request,
      metadata,
      { deadline },
      (error, response) => {
        if (error === null && failure === undefined) result.resolve(response!);
        else result.reject(new RpcError(failure ?? fromGrpcStatus(error!)));
      },
    );
    const fail = (status: RpcStatus): void => {
      failure ??= isConnected(call) ? status : { ...status, neverSent: true };
      cancel(call);
    };
    const open = { fail, done: done.promise };
    const abort = (): void => fail(CALLER_ABORTED);
    const connecting = this.#awaitConnection(call, fail);
    this.#open.add(open);
    if (connecting !== undefined) this.#early.add(open);
    signal?.addEventListener('abort', abort, { once: true });
    try {
      return await result.promise;
    } finally {
      connecting?.cancel();
      signal?.removeEventListener('abort', abort);
      this.#open.delete(open);
      done.resolve();
    }
  }

  stream(path: string, events: StreamEvents, routing?: Routing): MessageStream {
    if (this.#closed) return closedStream(events, CHANNEL_CLOSED, this.#reportUnexpected);
    const metadata = this.#metadata(routing);
    if (metadata === undefined)
      return closedStream(events, this.#exposure!, this.#reportUnexpected);
    this.#thaw.look();
    const call = this.#client.makeBidiStreamRequest<Uint8Array, Uint8Array>(
      path,
      toBuffer,
      toBytes,
      metadata,
    );
    const stream = new GrpcClientStream(call, events, this.#thaw, this.#reportUnexpected);
    if (!this.#hasFixedWindow) call.once('metadata', () => followRoundTrip(call));
    const connecting = this.#awaitConnection(call, (status) => stream.fail(status));
    this.#open.add(stream);
    if (connecting !== undefined) this.#early.add(stream);
    void stream.done.then(() => {
      connecting?.cancel();
      this.#open.delete(stream);
    });
    return stream;
  }

  /** Undefined if the call must not be made. */
  #metadata(routing: Routing | undefined): Metadata | undefined {
    const headers = this.#headers();
    if (headers.authorization !== undefined && this.#exposure !== undefined) return undefined;
    return withHeaders(new this.#grpc.Metadata(), headers, routing);
  }

  /**
   * Ends a call that gets no connection in time. Needs no timer if there is a connection already.
   */
  #awaitConnection(call: Connecting, fail: (status: RpcStatus) => void): Timer | undefined {
    const state = this.#client.getChannel().getConnectivityState(false);
    if (state === this.#grpc.connectivityState.READY) return undefined;
    if (!this.#isWatching) this.#watch();
    return this.#timers.after(CONNECT_TIMEOUT_MS, () => {
      if (!isConnected(call)) fail(NOT_CONNECTED);
    });
  }

  /**
   * The peer tells its limit only when it is connected. HTTP/2 would let the calls beyond it wait
   * for ever, so they fail, and their callers repeat them on another connection.
   */
  #watch(): void {
    const channel = this.#client.getChannel();
    const state = channel.getConnectivityState(false);
    this.#isWatching = !this.#closed && state !== this.#grpc.connectivityState.READY;
    if (this.#isWatching) {
      const look = (): void => realTime.queueMicrotask(() => this.#watch());
      channel.watchConnectivityState(state, Number.POSITIVE_INFINITY, look);
      return;
    }
    const waiting = [...this.#open].filter((one) => this.#early.delete(one));
    for (const one of waiting.slice(this.maxOpenCount ?? waiting.length)) one.fail(CROWDED);
  }

  async close(): Promise<void> {
    this.#closed = true;
    this.#thaw.stop();
    const open = [...this.#open];
    for (const one of open) one.fail(CHANNEL_CLOSED);
    await Promise.all(open.map((one) => one.done));
    this.#connecting.abort();
    this.#client.close();
  }
}

const exposure = (address: string): RpcStatus => ({
  ...rpcStatusOfError(
    Errors.SASL_AUTHENTICATION_FAILED,
    `the client sends no password or token to ${address} without TLS, as others could read it; give the option \`tls\``,
  ),
  neverSent: true,
});

function followRoundTrip(call: ClientDuplexStream<Uint8Array, Uint8Array>): void {
  const session = http2StreamOf(call)?.session;
  if (session === undefined) return;
  const window = windowOf(session, CLIENT_WINDOW_BYTES);
  call.prependListener('data', ({ length }: Uint8Array) => window.arrived(length));
}

type Connecting = Pick<ClientUnaryCall, 'getPeer'>;

/** Until there is a connection, the peer of a call is the target of the channel. */
const isConnected = (call: Connecting): boolean => !call.getPeer().startsWith('dns:');

/**
 * Resets a call's HTTP/2 stream in a turn of its own. Node runs promise callbacks while it closes a
 * stream that the peer has reset. A reset from there can free that stream twice, which aborts the
 * process. A call without a connection has no stream, and must never get one.
 */
function cancel(call: Pick<ClientUnaryCall, 'getPeer' | 'cancel'>): void {
  if (isConnected(call)) realTime.setImmediate(() => call.cancel());
  else call.cancel();
}

class GrpcClientStream implements MessageStream {
  readonly #duplex: ClientDuplexStream<Uint8Array, Uint8Array>;
  readonly #owner: StreamOwner;
  readonly #thaw: ThawCheck;
  readonly #gauge = new SendGauge();
  readonly #done = Promise.withResolvers<void>();
  /** Takes messages without the copy that grpc-js makes. Known from the first response on. */
  #wire: Http2Stream | undefined;
  /** Why this side gave up, if it did. */
  #failure: RpcStatus | undefined;
  #status: RpcStatus | undefined;
  #sentEnd = false;
  #receivedEnd = false;
  #closed = false;

  constructor(
    duplex: ClientDuplexStream<Uint8Array, Uint8Array>,
    events: StreamEvents,
    thaw: ThawCheck,
    reportUnexpected: (error: unknown) => void,
  ) {
    this.#thaw = thaw;
    this.#duplex = duplex;
    this.#owner = new StreamOwner((error) => {
      if (!isOutcome(error)) reportUnexpected(error);
      this.fail(rpcStatusOf(error));
    });
    this.#owner.attach(events);
    duplex.on('metadata', () => {
      useAssembler(duplex);
      // A proxy may end its response without trailers or a reset. grpc-js then reports nothing
      // until this side has ended, too.
      http2StreamOf(duplex)?.once('end', () => realTime.setImmediate(() => this.end()));
    });
    duplex.on('data', (message: Uint8Array) => {
      this.#wire ??= http2StreamOf(duplex);
      if (this.#failure === undefined) this.#owner.message(message);
    });
    duplex.on('end', () => {
      this.#receivedEnd = true;
      if (this.#failure === undefined) this.#owner.end();
      this.#closeIfOver();
    });
    duplex.on('status', (status: StatusObject) => {
      this.#status = fromGrpcStatus(status);
      this.#closeIfOver();
    });
    // The status says the same, but an `error` event without a listener would end the process.
    duplex.on('error', () => {});
  }

  get done(): Promise<void> {
    return this.#done.promise;
  }

  get #isSending(): boolean {
    return !this.#sentEnd && this.#failure === undefined && this.#status === undefined;
  }

  send(message: Uint8Array): boolean {
    if (!this.#isSending) return false;
    this.#thaw.look();
    // The peer has ended the call. A write would fail it, and drop the responses that are unread.
    if (this.#wire?.writable === false) return false;
    this.#duplex.write(message, () => this.#left(message.length));
    return this.#gauge.queued(message.length);
  }

  sendPieces(pieces: readonly Uint8Array[], sent: () => void): boolean {
    if (!this.#isSending) return false;
    this.#thaw.look();
    // A message must not pass those that grpc-js still holds. Without a retry buffer, they all
    // count here.
    if (!this.#wire?.writable || this.#duplex.writableLength > 0) {
      realTime.queueMicrotask(sent);
      return this.send(joined(pieces));
    }
    const bytes = totalLength(pieces);
    writeMessage(this.#wire, pieces, () => {
      sent();
      // grpc-js, too, keeps other work on the stream out of the callback of a write.
      realTime.queueMicrotask(() => this.#left(bytes));
    });
    return this.#gauge.queued(bytes);
  }

  #left(bytes: number): void {
    if (this.#gauge.sent(bytes) && this.#isSending) this.#owner.drain();
  }

  pause(): void {
    stopReadingAhead(this.#duplex);
    this.#duplex.pause();
  }

  resume(): void {
    this.#duplex.resume();
  }

  end(): void {
    if (!this.#isSending) return;
    this.#sentEnd = true;
    this.#duplex.end();
  }

  fail(status: RpcStatus): void {
    if (this.#failure !== undefined || this.#closed) return;
    this.#failure = status;
    // grpc-js ends this side before it resets it. A broker would take that for the orderly end of a
    // worker, and not count the attempts of its jobs. An abort only resets.
    const wire = this.#wire;
    if (wire !== undefined) realTime.setImmediate(() => addAbortSignal(AbortSignal.abort(), wire));
    cancel(this.#duplex);
    // If the status is there already, and only messages are still to be read, no other status will
    // come.
    if (this.#status !== undefined) realTime.queueMicrotask(() => this.#closeIfOver());
  }

  /**
   * Tells the owner of the close when the stream is over. After OK, the remaining messages are read
   * first; an error does not wait for them.
   */
  #closeIfOver(): void {
    if (this.#status === undefined || this.#closed) return;
    if (this.#status.code === RpcCode.OK && !this.#receivedEnd && this.#failure === undefined) {
      return;
    }
    this.#closed = true;
    this.#owner.close(this.#failure ?? this.#status);
    this.#duplex.destroy();
    this.#done.resolve();
  }
}

export function closedStream(
  events: StreamEvents,
  status: RpcStatus,
  reportUnexpected: (error: unknown) => void,
): MessageStream {
  const owner = new StreamOwner(reportUnexpected);
  owner.attach(events);
  realTime.queueMicrotask(() => owner.close(status));
  return {
    send: () => false,
    sendPieces: () => false,
    pause() {},
    resume() {},
    end() {},
    fail() {},
  };
}

function clientOptions(maxMessageBytes: number): ClientOptions {
  return {
    'grpc.max_receive_message_length': maxMessageBytes,
    'grpc.max_send_message_length': -1,
    'grpc-node.flow_control_window': CLIENT_WINDOW_BYTES,
    'grpc.keepalive_time_ms': 30_000,
    'grpc.keepalive_timeout_ms': 10_000,
    'grpc.keepalive_permit_without_calls': 1,
    'grpc.initial_reconnect_backoff_ms': 100,
    // Calls fail at once during this pause, so it adds to the pauses of their callers.
    'grpc.max_reconnect_backoff_ms': 500,
    'grpc.dns_min_time_between_resolutions_ms': 5_000,
    // Gives each channel a connection of its own. Equal channels would share one, and its windows.
    'grpc.use_local_subchannel_pool': 1,
    // Callers decide whether to repeat a call, not grpc-js. Also, bytes in its buffer for
    // repetitions count as sent, which would hide from the sender that the peer does not keep up.
    'grpc.enable_retries': 0,
    'grpc.per_rpc_retry_buffer_size': 0,
    // Neither DNS records nor proxy variables of the environment may change how brokers are
    // reached.
    'grpc.service_config_disable_resolution': 1,
    'grpc.enable_http_proxy': 0,
  };
}

/**
 * grpc-js sends the host as the TLS server name, and newer versions of Node refuse an IP address
 * there. So the client sends a name that cannot exist, and checks the certificate against the
 * address.
 */
const NO_NAME = 'number.invalid';

const isNumber = ({ host }: Address): boolean => host.includes(':') || /^[\d.]+$/.test(host);

function clientCredentials(
  { ChannelCredentials }: GrpcLibrary,
  tls: TlsOptions | undefined,
  address: Address,
): ChannelCredentials {
  if (tls === undefined) return ChannelCredentials.createInsecure();
  const create = ({ ca, cert, key }: TlsOptions): ChannelCredentials =>
    ChannelCredentials.createSsl(
      ca === undefined ? null : toBuffer(ca),
      key === undefined ? null : toBuffer(key),
      cert === undefined ? null : toBuffer(cert),
      { checkServerIdentity: (_name, peer) => checkServerIdentity(address.host, peer) },
    );
  const first = create(tls);
  if (tls.latest !== undefined)
    renewAtEachHandshake(
      first,
      async () => create(await tls.latest!()),
      (socket) => trustedConnectionsOf(tls)?.add(socket),
    );
  return first;
}
