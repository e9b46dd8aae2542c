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
import { joined, toBuffer } from '../plain-bytes.ts';
import type { ListenOptions } from '../transport.ts';
import { FRAME_BYTES, MessageAssembler } from './message-assembler.ts';

/**
 * Features that Varve needs and grpc-js 1.14 does not offer, reached through its private fields.
 * Each function checks the fields first, and returns false or nothing where grpc-js has changed;
 * tests then fail. So package.json allows only the version that is tested.
 */

/** The `http2.Server` that grpc-js makes for an address. */
export type SocketServer = Pick<
  Http2Server,
  'on' | 'prependListener' | 'listeners' | 'removeAllListeners' | 'listening'
> &
  // Only a TLS server has this.
  Partial<Pick<Http2SecureServer, 'setSecureContext'>>;

interface ServerFields {
  commonServerOptions?: ServerOptions & { handshakeTimeout?: number; rejectUnauthorized?: boolean };
  createHttp2Server?: (credentials: unknown) => SocketServer;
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
): boolean {
  const fields = server as unknown as ServerFields;
  const options = fields.commonServerOptions;
  const create = fields.createHttp2Server;
  if (options === undefined || create === undefined) return false;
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
  return true;
}

interface CallFields {
  decoder?: { write?(data: Buffer): Buffer[] };
  readonly stream?: ServerHttp2Stream;
  checkCancelled?(): boolean;
  maybeSendMetadata?(): void;
}

const HTTP2_CANCEL = 8;

/** Lets `intake` assemble the messages of a call. Must be called before anything is read. */
export function replaceDecoder(
  call: ServerInterceptingCallInterface,
  intake: { write(data: Buffer): Buffer[] },
): boolean {
  const fields = call as unknown as CallFields;
  if (fields.decoder?.write === undefined) return false;
  fields.decoder = intake;
  return true;
}

/** The HTTP/2 stream of a server's call. */
export const streamOf = (call: ServerInterceptingCallInterface): ServerHttp2Stream =>
  (call as unknown as CallFields).stream!;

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
): boolean {
  const { stream, checkCancelled, maybeSendMetadata } = call as unknown as CallFields;
  const isKnown = stream?.cork !== undefined && checkCancelled !== undefined;
  if (!isKnown || maybeSendMetadata === undefined) {
    call.sendMessage?.(joined(pieces), sent);
    return false;
  }
  if (checkCancelled.call(call)) return true;
  maybeSendMetadata.call(call);
  writeMessage(stream, pieces, sent);
  return true;
}

/**
 * Whether a call's stream is closed or reset. Node then ends its readable side, as if the peer had
 * done that.
 */
export function isBrokenOff(call: ServerInterceptingCallInterface): boolean {
  const { stream } = call as unknown as CallFields;
  return stream !== undefined && (stream.aborted || stream.closed || stream.destroyed);
}

/** The layers of a client's call, from the outside in. */
interface ClientCallFields {
  readonly call?: ClientCallFields;
  readonly child?: ClientCallFields | null;
  readonly underlyingCalls?: readonly ClientCallFields[];
  readonly http2Stream?: Http2Stream;
  decoder?: {
    write(data: Buffer): Buffer[];
    readonly readState?: number;
    readonly maxReadMessageLength?: number;
  };
}

/** The `readState` of grpc-js's decoder when it holds no part of a message. */
const BETWEEN_MESSAGES = 0;

function innermostCall(
  duplex: ClientDuplexStream<Uint8Array, Uint8Array>,
): ClientCallFields | undefined {
  const retrying = (duplex as ClientCallFields).call?.call?.child;
  return retrying?.underlyingCalls?.at(-1)?.call?.child ?? undefined;
}

/**
 * Lets a `MessageAssembler` take over a client's call. Call it when the server's headers arrive.
 */
export function useAssembler(duplex: ClientDuplexStream<Uint8Array, Uint8Array>): boolean {
  const call = innermostCall(duplex);
  if (call?.decoder === undefined) return false;
  const { readState, maxReadMessageLength = -1 } = call.decoder;
  if (readState !== BETWEEN_MESSAGES || maxReadMessageLength < 0) return false;
  call.decoder = new MessageAssembler(maxReadMessageLength);
  return true;
}

/** Lets a client's paused call hold one message. Node's stream would hold 16, whatever their size. */
export function stopReadingAhead(duplex: ClientDuplexStream<Uint8Array, Uint8Array>): void {
  const { _readableState: state } = duplex as { _readableState?: { highWaterMark: number } };
  if (state !== undefined) state.highWaterMark = 1;
}

/** The HTTP/2 stream of a client's call. It is final once the server has sent a message. */
export function http2StreamOf(
  duplex: ClientDuplexStream<Uint8Array, Uint8Array>,
): Http2Stream | undefined {
  return innermostCall(duplex)?.http2Stream;
}

interface SubchannelFields {
  /** Null until the peer has sent its HTTP/2 settings. */
  readonly transport?: object | null;
  readonly connector?: { tcpConnect?(address: NetConnectOpts): Promise<Socket> };
}

interface ChannelFields {
  readonly internalChannel?: {
    readonly subchannelPool?: { getOrCreateSubchannel?(...args: unknown[]): SubchannelFields };
    readonly currentPicker?: {
      readonly subchannel?: {
        getRealSubchannel?(): { readonly transport?: { readonly session?: Http2Session } | null };
      };
    };
  };
}

/** The HTTP/2 session of a client. Undefined while it is not connected. */
export function sessionOf(client: Client): Http2Session | undefined {
  const { internalChannel } = client.getChannel() as ChannelFields;
  const subchannel = internalChannel?.currentPicker?.subchannel?.getRealSubchannel?.();
  return subchannel?.transport?.session;
}

/**
 * A closed client of grpc-js still waits for a host that is off or frozen, and its socket keeps the
 * process alive. This ends such attempts when the signal aborts. The client must have a subchannel
 * pool of its own, and no proxy.
 */
export function abortConnecting(client: Client, signal: AbortSignal): void {
  const pool = (client.getChannel() as ChannelFields).internalChannel?.subchannelPool;
  const create = pool?.getOrCreateSubchannel;
  if (pool === undefined || create === undefined) return;
  const sockets = new Map<Socket, SubchannelFields>();
  signal.addEventListener('abort', () => {
    for (const [socket, { transport }] of sockets) if (transport === null) socket.destroy();
  });
  pool.getOrCreateSubchannel = (...args) => {
    const subchannel = create.apply(pool, args);
    if (subchannel.connector?.tcpConnect === undefined) return subchannel;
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
export function resetCall(call: ServerInterceptingCallInterface): boolean {
  const { stream } = call as unknown as CallFields;
  if (stream?.close === undefined) return false;
  realTime.setImmediate(() => {
    // A reset waits while the socket is busy. If the stream finishes meanwhile, Node destroys it and
    // forgets the reset. It then makes empty frames for it until the process runs out of memory.
    stream._final = () => {};
    stream.close(HTTP2_CANCEL);
  });
  return true;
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
