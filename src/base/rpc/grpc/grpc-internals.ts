import type {
  Http2SecureServer,
  Http2Server,
  Http2Session,
  Http2Stream,
  ServerHttp2Stream,
  ServerOptions,
} from 'node:http2';
import { connect, type NetConnectOpts, type Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import type {
  ChannelCredentials,
  Client,
  ClientDuplexStream,
  Server,
  ServerInterceptingCallInterface,
} from '@grpc/grpc-js';
import { totalLength } from '../../codec/pieces.ts';
import type { Timers } from '../../env/ports.ts';
import { realTime } from '../../env/real-time.ts';
import { toBuffer } from '../plain-bytes.ts';
import type { ListenOptions } from '../transport.ts';
import { FRAME_BYTES, MessageAssembler } from './message-assembler.ts';

/**
 * Features that Varve needs and grpc-js does not offer, reached through its private fields. They
 * are used without checks, as `grpc-library.ts` loads only the version that is tested. README.md
 * lists each name with its test.
 */

/** The `http2.Server` that grpc-js makes for an address. */
export type SocketServer = Pick<
  Http2Server,
  'on' | 'prependListener' | 'listeners' | 'removeAllListeners' | 'listening'
> &
  // Only a TLS server has this.
  Partial<Pick<Http2SecureServer, 'setSecureContext'>>;

interface ServerInternals {
  commonServerOptions: ServerOptions;
  createHttp2Server: (credentials: unknown) => SocketServer;
}

/**
 * Limits of Node's HTTP/2, beyond which a connection is closed. Honest peers stay far below. (Node
 * itself limits resets in a row, to 1000 and then 33 a second, and unanswered acknowledgements.)
 */
const PROTOCOL_LIMITS: ServerOptions = {
  maxSettings: 32,
  maxHeaderListPairs: 128,
  maxOutstandingPings: 10,
  maxSessionInvalidFrames: 100,
  maxSessionRejectedStreams: 100,
};
const MANY_RESETS = { streamResetBurst: 1e9, streamResetRate: 1e6 };
/** Most bytes of all header fields of a call together. */
const MAX_HEADER_BYTES = 16 * 1024;

/**
 * Sets what grpc-js has no options for on servers: the limits of HTTP/2, and optional client
 * certificates. `onServer` gets each server before it listens. Must be called before binding.
 */
export function setUpSessions(
  server: Server,
  {
    handshakeTimeoutMs,
    isCertificateOptional,
    takesManyResets,
  }: Pick<ListenOptions, 'handshakeTimeoutMs' | 'takesManyResets' | 'isCertificateOptional'>,
  onServer: (server: SocketServer) => void,
): void {
  const fields = server as unknown as ServerInternals;
  const options = fields.commonServerOptions;
  const create = fields.createHttp2Server;
  Object.assign(options, PROTOCOL_LIMITS, takesManyResets ? MANY_RESETS : {}, {
    handshakeTimeout: handshakeTimeoutMs,
    unknownProtocolTimeout: handshakeTimeoutMs,
    rejectUnauthorized: isCertificateOptional !== true,
  });
  options.settings = {
    ...options.settings,
    maxHeaderListSize: MAX_HEADER_BYTES,
  };
  fields.createHttp2Server = (credentials) => {
    const http2Server = create.call(server, credentials);
    onServer(http2Server);
    return http2Server;
  };
}

interface CallInternals {
  decoder: { write(data: Buffer): Buffer[] };
  readonly stream: ServerHttp2Stream;
  checkCancelled(): boolean;
  maybeSendMetadata(): void;
}

const fieldsOf = (call: ServerInterceptingCallInterface): CallInternals =>
  call as unknown as CallInternals;

const HTTP2_CANCEL = 8;

/** Lets `intake` assemble the messages of a call. Must be called before anything is read. */
export function replaceDecoder(
  call: ServerInterceptingCallInterface,
  intake: { write(data: Buffer): Buffer[] },
): void {
  fieldsOf(call).decoder = intake;
}

/** The HTTP/2 stream of a server's call. */
export const streamOf = (call: ServerInterceptingCallInterface): ServerHttp2Stream =>
  fieldsOf(call).stream;

/** Shorter messages are copied into one buffer, which costs less than sending a second one. */
const SMALL_MESSAGE_BYTES = 4096;

/**
 * Sends a message in pieces without copying them; grpc-js would copy it behind its frame. `sent` is
 * called when the socket has taken all of it, and never if the stream ends before.
 */
export function sendMessage(
  call: ServerInterceptingCallInterface,
  pieces: readonly Uint8Array[],
  sent: () => void,
): void {
  const fields = fieldsOf(call);
  if (fields.checkCancelled()) return;
  fields.maybeSendMetadata();
  writeMessage(fields.stream, pieces, sent);
}

/**
 * Whether a call's stream is closed or reset. Node then ends its readable side, as if the peer had
 * done that.
 */
export function isBrokenOff(call: ServerInterceptingCallInterface): boolean {
  const { aborted, closed, destroyed } = streamOf(call);
  return aborted || closed || destroyed;
}

/** The layers of a client's call, from the outside in. A `child` is null until it is made. */
interface ClientCallInternals {
  readonly call: { readonly call: { readonly child: RetryingCallInternals | null } };
  readonly _readableState: { highWaterMark: number };
}

interface RetryingCallInternals {
  readonly underlyingCalls: { readonly call: { readonly child: InnermostCallInternals | null } }[];
}

interface InnermostCallInternals {
  readonly http2Stream: Http2Stream;
  decoder: DecoderInternals | MessageAssembler;
}

interface DecoderInternals {
  readonly readState: number;
  readonly maxReadMessageLength: number;
}

/** The `readState` of grpc-js's decoder when it holds no part of a message. */
const BETWEEN_MESSAGES = 0;

function innermostCall(
  duplex: ClientDuplexStream<Uint8Array, Uint8Array>,
): InnermostCallInternals | undefined {
  const retrying = (duplex as unknown as ClientCallInternals).call.call.child;
  return retrying?.underlyingCalls.at(-1)?.call.child ?? undefined;
}

/**
 * Lets a `MessageAssembler` take over a client's call, unless a message has begun. Call it when the
 * server's headers arrive.
 */
export function useAssembler(duplex: ClientDuplexStream<Uint8Array, Uint8Array>): boolean {
  const call = innermostCall(duplex);
  if (call === undefined) return false;
  const { readState, maxReadMessageLength } = call.decoder as DecoderInternals;
  if (readState !== BETWEEN_MESSAGES || maxReadMessageLength < 0) return false;
  call.decoder = new MessageAssembler(maxReadMessageLength);
  return true;
}

/** Lets a client's paused call hold one message. Node's stream would hold 16, whatever their size. */
export function stopReadingAhead(duplex: ClientDuplexStream<Uint8Array, Uint8Array>): void {
  (duplex as unknown as ClientCallInternals)._readableState.highWaterMark = 1;
}

/** The HTTP/2 stream of a client's call. It is final once the server has sent a message. */
export function http2StreamOf(
  duplex: ClientDuplexStream<Uint8Array, Uint8Array>,
): Http2Stream | undefined {
  return innermostCall(duplex)?.http2Stream;
}

interface SubchannelInternals {
  /** Null until the peer has sent its HTTP/2 settings. */
  readonly transport: { readonly session: Http2Session } | null;
  readonly connector: { tcpConnect(address: NetConnectOpts): Promise<Socket> };
}

interface ChannelInternals {
  readonly internalChannel: {
    readonly subchannelPool: { getOrCreateSubchannel(...args: unknown[]): SubchannelInternals };
    /** Only the picker of a connected channel has a subchannel. */
    readonly currentPicker: { readonly subchannel?: { getRealSubchannel(): SubchannelInternals } };
  };
}

const channelOf = (client: Client): ChannelInternals['internalChannel'] =>
  (client.getChannel() as unknown as ChannelInternals).internalChannel;

/** The HTTP/2 session of a client. Undefined while it is not connected. */
export const sessionOf = (client: Client): Http2Session | undefined =>
  channelOf(client).currentPicker.subchannel?.getRealSubchannel().transport?.session;

/**
 * A closed client of grpc-js still waits for a host that is off or frozen, and its socket keeps the
 * process alive. This ends such attempts when the signal aborts. The client must have a subchannel
 * pool of its own, and no proxy.
 */
export function abortConnecting(client: Client, signal: AbortSignal): void {
  const pool = channelOf(client).subchannelPool;
  const create = pool.getOrCreateSubchannel;
  const sockets = new Map<Socket, SubchannelInternals>();
  signal.addEventListener('abort', () => {
    for (const [socket, { transport }] of sockets) if (transport === null) socket.destroy();
  });
  pool.getOrCreateSubchannel = (...args) => {
    const subchannel = create.apply(pool, args);
    subchannel.connector.tcpConnect = async (address) => {
      signal.throwIfAborted();
      const socket = connect(address).once('close', () => sockets.delete(socket));
      sockets.set(socket, subchannel);
      await new Promise((resolve, reject) => socket.once('connect', resolve).once('error', reject));
      return socket;
    };
    return subchannel;
  };
}

/** How many streams the peer of a client takes at a time. Undefined while it is not connected. */
export const maxStreamsOf = (client: Client): number | undefined =>
  sessionOf(client)?.remoteSettings?.maxConcurrentStreams;

/** Like `sendMessage`, on an HTTP/2 stream whose headers have left. */
export function writeMessage(
  stream: Http2Stream,
  pieces: readonly Uint8Array[],
  sent: () => void,
): void {
  const frame = frameOf(pieces);
  const framed = [frame, ...pieces.map(toBuffer)];
  const buffers = frame.readUInt32BE(1) < SMALL_MESSAGE_BYTES ? [Buffer.concat(framed)] : framed;
  const last = buffers.pop()!;
  // While the stream is corked, it collects the buffers for one call of the socket.
  stream.cork();
  for (const buffer of buffers) stream.write(buffer);
  stream.write(last, (error) => {
    if (!error) sent();
  });
  stream.uncork();
}

/** gRPC's frame before a message: that it is not compressed, and its length. */
function frameOf(pieces: readonly Uint8Array[]): Buffer {
  const frame = Buffer.alloc(FRAME_BYTES);
  frame.writeUInt32BE(totalLength(pieces), 1);
  return frame;
}

/**
 * Resets the HTTP/2 stream of a call. Nothing else ends a call whose peer has stopped reading, as a
 * status waits behind the messages before it. The reset takes a turn of its own: Node can abort the
 * process if it comes while Node closes a stream that the peer has reset.
 */
export function resetCall(call: ServerInterceptingCallInterface): void {
  const stream = streamOf(call);
  realTime.setImmediate(() => {
    // A reset waits while the socket is busy. If the stream finishes meanwhile, Node destroys it and
    // forgets the reset. It then makes empty frames for it until the process runs out of memory.
    stream._final = () => {};
    stream.close(HTTP2_CANCEL);
  });
}

/** How long a client that has lost a call for lack of memory may take to answer a ping. */
const FROZEN_MS = 2_000;

/**
 * Like `resetCall`, and frees what the call has not sent. Node keeps that while the socket is full,
 * so a client that reads nothing at all loses its connection.
 */
export function dropCall(call: ServerInterceptingCallInterface, timers: Timers): void {
  const { session } = streamOf(call);
  resetCall(call);
  if (session === undefined || session.destroyed || session.closed) return;
  const timer = timers.after(FROZEN_MS, () => session.destroy());
  timer.unref();
  session.ping(() => timer.cancel());
}

/**
 * grpc-js reconnects with the certificates that a channel began with. This makes it ask `latest`
 * before each connection instead. Open connections are not disturbed.
 */
export function renewAtEachHandshake(
  credentials: ChannelCredentials,
  latest: () => Promise<ChannelCredentials>,
  onConnected: (socket: TLSSocket) => void,
): void {
  const createFirst = credentials._createSecureConnector.bind(credentials);
  credentials._createSecureConnector = (...args) => {
    let connector = createFirst(...args);
    return {
      async waitForReady() {
        connector = (await latest())._createSecureConnector(...args);
      },
      async connect(socket) {
        const result = await connector.connect(socket);
        onConnected(result.socket as TLSSocket);
        return result;
      },
      getCallCredentials: () => connector.getCallCredentials(),
      destroy: () => connector.destroy(),
    };
  };
}
