import type { Socket } from 'node:net';
import type { Writable } from 'node:stream';
import type { Caller } from '../model/caller.ts';
import type { Warning } from '../model/client-warnings.ts';
import type { ApiError } from '../model/errors.ts';
import type { RequestMemory } from './memory/request-memory.ts';

/**
 * The port through which calls and streams enter and leave the program. Messages are encoded bytes
 * here; `method.ts` adds types. There are three implementations: grpc-js, in-process, and a
 * simulated one in `test/simulation`.
 */
export interface Transport {
  /** Connects on first use, and again after a failure. No call waits for another one to end. */
  connect(address: string, options: ConnectOptions): Channel;
  /** Starts to serve. `address` is `host:port`; port 0 picks a free one. */
  listen(address: string, service: ServerHandlers, options: ListenOptions): Promise<Listener>;
}

/** Certificates in PEM. With `ca` on a server, clients must present a certificate (mTLS). */
export interface TlsOptions {
  readonly ca?: Uint8Array | undefined;
  readonly cert?: Uint8Array;
  readonly key?: Uint8Array;
  /**
   * For certificates that can change: calls `listener` after each change. A server then shows the
   * new certificate to clients that connect afterwards.
   */
  whenRenewed?(listener: () => void): void;
  /** For certificates that can change: those for a client's next handshake. It never rejects. */
  latest?(): TlsOptions | Promise<TlsOptions>;
}

/** Largest response that a client takes. A broker gathers 1 MiB, but one batch may be larger. */
export const MAX_RESPONSE_BYTES: number = 128 * 1024 * 1024;

export interface ConnectOptions {
  readonly tls?: TlsOptions;
  /** Largest message accepted, in bytes. */
  readonly maxMessageBytes: number;
  /** Asked at the start of each call. No `authorization` leaves this machine without TLS. */
  readonly headers?: () => CallHeaders;
  /** Keeps the receive window from growing with the round trip. A paused stream buffers all of it. */
  readonly hasFixedWindow?: boolean;
  /** Told of a lasting obstacle that callers would only retry against. */
  readonly warn?: (text: Warning) => void;
}

/** What a client says in each call about itself, and about whom it means to reach. */
export interface CallHeaders {
  /** `Basic …` or `Bearer …`. */
  readonly authorization?: string | undefined;
  /** Nothing proves it. */
  readonly clientId?: string | undefined;
  /** A random text. A newer token that comes with it prolongs the streams that came with it. */
  readonly loginId?: string | undefined;
  /** A node of another cluster refuses the call (`identity.ts`). Empty for any. */
  readonly clusterId?: string | undefined;
  /** A node with another id refuses the call. */
  readonly peerId?: string | undefined;
}

/** All calls of a connection get the same object. */
export interface Connection {
  readonly isEncrypted: boolean;
  /** In DER. Set only if the TLS handshake has verified it. */
  readonly certificate?: Uint8Array;
  /** Why the client's certificate is not valid, if it has shown such a one. */
  readonly certificateProblem?: string;
}

/** All that is known of a call before its messages are read. */
export interface Credentials extends CallHeaders {
  /** As in `CallContext`. */
  readonly peer: string;
  readonly connection: Connection;
  /** The headers `X-Forwarded-For` and `X-Forwarded-Proto`. Nothing proves them. */
  readonly forwardedFor?: string | undefined;
  readonly forwardedProto?: string | undefined;
}

/** The login under which a call was let in. */
export interface Admission extends Omit<Caller, 'signal'> {
  /** Why it no longer holds, if so. */
  whyEnded(): ApiError | undefined;
  /** Calls `onEnd` once, when it ends, and never inside this call. The result stops the watch. */
  watch(onEnd: (reason: ApiError) => void): () => void;
}

export interface ListenOptions extends ConnectOptions {
  /** Most streams that one connection may hold open. */
  readonly maxStreamsPerConnection: number;
  /** Most open connections. Further ones are closed as they come. */
  readonly maxConnections: number;
  /** Most open connections from one address. */
  readonly maxConnectionsPerAddress: number;
  /** The addresses that this limit spares. */
  readonly proxies?: { has(address: string): boolean };
  /** Milliseconds that each handshake of a connection may take, TLS and then HTTP/2. */
  readonly handshakeTimeoutMs: number;
  /** Milliseconds after which a connection without a call is closed. */
  readonly connectionIdleMs: number;
  /**
   * Milliseconds that a message may take to arrive, counted from its first byte; for a unary call,
   * from the start of the call.
   */
  readonly messageTimeoutMs: number;
  /** Milliseconds that a message may wait for its client to read it. */
  readonly stalledReaderMs: number;
  /** With `tls`: connections without TLS are served, too. */
  readonly takesPlain?: boolean;
  readonly tlsConnections?: TlsBudget;
  /** With `tls.ca`: clients without a valid certificate may connect, too. */
  readonly isCertificateOptional?: boolean;
  /**
   * Charged for messages that have arrived and are not dealt with yet, and for messages that wait
   * to be sent.
   */
  readonly memory: RequestMemory;
  /** Charged for each open stream in place of `memory`, so that idle ones block no request. */
  readonly streams?: (path: string) => StreamAccount;
  /** Called for connections and calls that the server has ended, with the limit or reason. */
  readonly onRefused: OnRefused;
  /** Whether to serve gRPC reflection, which describes the public API. Off by default. */
  readonly reflection?: boolean;
  /** Other limits for the calls of some methods. Calls that share limits get the same object. */
  readonly limitsOf?: (path: string) => CallLimits | undefined;
  /** A connection carries the calls of many callers, so it may cancel any number of them. */
  readonly takesManyResets?: boolean;
}

export type CallLimits = Pick<
  ListenOptions,
  'maxMessageBytes' | 'memory' | 'streams' | 'stalledReaderMs' | 'onRefused'
>;

/** `detail` is the part that differs each time. */
export type OnRefused = (limit: string, peer: string, detail?: string) => void;

export type SocketEnds = Pick<
  Socket,
  'remoteAddress' | 'remotePort' | 'localAddress' | 'localPort'
>;

/** Keeps the memory of TLS connections within a limit. */
export interface TlsBudget {
  /** Charges a connection until it closes. False if there is no room for it. */
  admit(socket: Socket, isHttp2: boolean): boolean;
  /** Slices what is written to `stream`, if the connection with these ends was admitted. */
  limitWrites(stream: Writable, ends: SocketEnds): void;
}

export interface StreamAccount {
  /** The setting that limits it. */
  readonly limit: string;
  /** Takes the memory of one stream, or says why there is none. */
  open(bytes: number): string | undefined;
  close(bytes: number): void;
}

export interface CallOptions extends Routing {
  /** Milliseconds until the call fails with DEADLINE_EXCEEDED. */
  readonly timeoutMs: number;
  readonly signal?: AbortSignal;
  /** The method that a call of a relay stands for. It decides whether the call shares a stream. */
  readonly relayedMethod?: string;
}

/** Headers for calls that one node passes on to another. */
export interface Routing {
  /** Names the caller whose request a node passes on (`callers.ts`). */
  readonly onBehalfOf?: string | undefined;
  /** The node that must answer. Any other one forwards the call. */
  readonly nodeId?: number | undefined;
}

export interface Channel {
  /** One request, one response. Fails with `RpcError`. */
  unary(path: string, request: Uint8Array, options: CallOptions): Promise<Uint8Array>;
  /**
   * Opens a bidirectional stream. It always ends with `events.onClose`, even if it cannot be made.
   */
  stream(path: string, events: StreamEvents, routing?: Routing): MessageStream;
  close(): Promise<void>;
}

/**
 * The events of a stream for its owner. They never come inside a call of the stream. If a callback
 * throws, the error is reported and ends the stream.
 */
export interface StreamEvents {
  /** A message of the peer. It belongs to the owner, who may keep it and write into it. */
  onMessage(message: Uint8Array): void;
  /** The owner may send again after `send` has returned false. */
  onDrain(): void;
  /** The peer has sent its last message. */
  onEnd(): void;
  /** Called once and last; the status is OK after both sides have ended. */
  onClose(status: RpcStatus): void;
}

/** One side of a bidirectional stream of encoded messages. */
export interface MessageStream {
  /**
   * Sends a message and takes it over: the caller must not touch the bytes again. An open stream
   * drops nothing. False asks the caller to wait for `onDrain`: the peer does not keep up, and
   * further messages wait in memory. Does nothing after `end`, `fail` or the close.
   */
  send(message: Uint8Array): boolean;
  /**
   * Like `send`, for a message in pieces. They must not change until `sent` is called, which is
   * never inside this call, and perhaps not at all if the stream ends before.
   */
  sendPieces(pieces: readonly Uint8Array[], sent: () => void): boolean;
  /**
   * Stops reading, so that flow control holds up the peer. A few more messages may still arrive.
   */
  pause(): void;
  resume(): void;
  /**
   * Tells the peer that no more messages follow. On a server this ends the stream with OK, unless
   * the client takes more than a minute to read the messages before the end.
   */
  end(): void;
  /**
   * Ends the stream with an error; on a client it cancels the call. The owner gets no more
   * messages, and messages under way to the peer may be lost. `onClose` comes with this status.
   * After `end` on a server it does not: `fail` then only gives the peer less time to read the
   * messages before the end.
   */
  fail(status: RpcStatus): void;
}

/** The outcome of a call: a gRPC status and, for outcomes from the error table, their error. */
export interface RpcStatus {
  readonly code: RpcCode;
  readonly message: string;
  /** Code of the error in `model/errors.ts`, carried in the trailer `varve-error-code`. */
  readonly errorCode?: number;
  /** As in `ProtocolError`. */
  readonly reason?: string;
  /** True if the peer has certainly not seen the call, so that it had no effect. Never sent. */
  readonly neverSent?: boolean;
  /** True if nothing listens at the address, so its process has ended. Never sent. */
  readonly isRefused?: true;
  /** Set if the address has led to another cluster than the one that was meant. Never sent. */
  readonly otherClusterId?: string;
  /** The transport's own error, where `message` says it in plainer words. Never sent. */
  readonly cause?: Error;
}

/** A call or stream has failed with a gRPC status. */
export class RpcError extends Error {
  override readonly name = 'RpcError';
  readonly status: RpcStatus;

  constructor(status: RpcStatus) {
    super(status.message, status.cause === undefined ? undefined : { cause: status.cause });
    this.status = status;
  }
}

export const RpcCode = {
  OK: 0,
  CANCELLED: 1,
  UNKNOWN: 2,
  INVALID_ARGUMENT: 3,
  DEADLINE_EXCEEDED: 4,
  NOT_FOUND: 5,
  ALREADY_EXISTS: 6,
  PERMISSION_DENIED: 7,
  RESOURCE_EXHAUSTED: 8,
  FAILED_PRECONDITION: 9,
  ABORTED: 10,
  OUT_OF_RANGE: 11,
  UNIMPLEMENTED: 12,
  INTERNAL: 13,
  UNAVAILABLE: 14,
  DATA_LOSS: 15,
  UNAUTHENTICATED: 16,
} as const;
export type RpcCode = (typeof RpcCode)[keyof typeof RpcCode];

/** What a handler knows about a call besides its messages. */
export interface CallContext {
  /** `host:port` of the peer, or `in-process`. */
  readonly peer: string;
  /** Fires when the caller has gone away or its deadline has passed. */
  readonly signal: AbortSignal;
  /** As the peer has sent it. Nothing proves it. */
  readonly onBehalfOf?: string | undefined;
  /** The node that must answer, as the peer has written it. */
  readonly nodeId?: string | undefined;
  /** Set by a node that has established the caller. A transport never sets it. */
  readonly caller?: Caller;
  /** What `ServerHandlers.admit` has returned. */
  readonly admission?: Admission | undefined;
  /**
   * A listener reserves memory for the worst request of a unary call's size. This lowers the reserve
   * to what the decoded request needs, and returns all the bytes that the call is then charged.
   */
  readonly lowerReserve?: ((bytes: number) => number) | undefined;
  /** Of a stream's connection: the shortest round trip so far, or 0. Asking may take a sample. */
  readonly roundTripMs?: (() => number) | undefined;
  /** Calls `left` once, when the response of a unary call has left the process, or never will. */
  readonly whenLeft?: ((left: () => void) => void) | undefined;
  /** Encodes the response for a caller that does not want protobuf. A handler need not use it. */
  readonly encode?: ((response: object) => Uint8Array) | undefined;
}

/**
 * The handlers of a server, by the full path of a method (`/varve.v1.AdminService/CreateTopics`). A
 * handler answers with an error by throwing an outcome (`error-message.ts`). Any other exception is
 * reported, and the caller learns only that something unexpected happened.
 */
export interface ServerHandlers {
  /**
   * Checks each call but those of health, before any of its messages is read. It refuses a call as
   * a handler does.
   */
  readonly admit?: ((call: Credentials) => Admitted | Promise<Admitted>) | undefined;
  readonly unary: ReadonlyMap<
    string,
    (request: Uint8Array, context: CallContext) => Promise<Uint8Array>
  >;
  readonly streams: ReadonlyMap<
    string,
    (stream: MessageStream, context: CallContext) => StreamEvents
  >;
}

export type Admitted = Admission | undefined;

export interface Listener {
  /** `host:port` with the port that was picked. */
  readonly address: string;
  /** Missing on transports without sockets. */
  readonly connectionCount?: number;
  /** Sets the response of the standard health service. */
  setServing(serving: boolean): void;
  /** Refuses new calls, gives open ones `graceMs` to end, then aborts them. */
  close(graceMs: number): Promise<void>;
}
