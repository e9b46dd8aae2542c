import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import { createServer as createTlsServer, type TLSSocket } from 'node:tls';
import { type Address, formatAddress, parseAddress } from '../../base/rpc/address.ts';
import { destroyWhenFrozen } from '../../base/rpc/frozen-sockets.ts';
import { ConnectionLimits } from '../../base/rpc/grpc/connection-limits.ts';
import { awaitFirstBytes } from '../../base/rpc/tls/first-byte.ts';
import { followRenewals, secureContextOf } from '../../base/rpc/tls/renewals.ts';
import type { TlsConnections } from '../../base/rpc/tls/tls-connections.ts';
import { type TlsError, tlsRefusal } from '../../base/rpc/tls/tls-refusal.ts';
import type { Connection } from './connection.ts';
import type { Encryption, Wire } from './connection-ports.ts';
import type { KafkaConnections } from './kafka-connections.ts';
import type { ListenerFacts } from './request-context.ts';
import type { Reader } from './socket-turns.ts';

/**
 * Certificate and key in PEM. With `ca`, clients that do not log in with SASL must present a
 * certificate signed by it.
 */
export interface ListenerTls {
  readonly cert: Uint8Array;
  readonly key: Uint8Array;
  readonly ca?: Uint8Array | undefined;
  /** Calls back when the certificate has changed. New connections then get the new one. */
  whenRenewed?(listener: () => void): void;
}

export interface KafkaListenOptions {
  readonly tls?: ListenerTls;
  readonly tlsConnections?: TlsConnections | undefined;
  /** Accepted connections are served only when this resolves; at once if it is missing. */
  readonly begun?: Promise<void>;
  /**
   * Reports a connection that was refused. `reason` is the setting whose limit it exceeded, or says
   * that the TLS handshake failed.
   */
  onRefused(reason: string, peer: string, detail?: string): void;
}

/** The time that a client has for the TLS handshake. */
const HANDSHAKE_MS = 10_000;

/** Accepts the connections of one Kafka listener and passes their bytes to `KafkaConnections`. */
export class KafkaListener {
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  #address: Address = { host: '', port: 0 };

  private constructor(
    connections: KafkaConnections,
    facts: ListenerFacts,
    { tls, tlsConnections, begun, onRefused }: KafkaListenOptions,
  ) {
    const limits = new ConnectionLimits(facts.config);
    const serve = (socket: Socket, encryption?: Encryption): void =>
      this.#serve(socket, connections, facts, encryption);
    let open = serve;
    if (tls !== undefined) {
      const server = tlsServerOf(tls, facts, serve, onRefused);
      const acceptor = (): Server => this.#server;
      const own = { handshakeTimeoutMs: HANDSHAKE_MS, tlsConnections, onRefused, acceptor };
      awaitFirstBytes(server, { ...own, protocol: 'kafka' }, connections.timers);
      open = (socket) => void server.emit('connection', socket);
    }
    // The quota comes before the TLS handshake, which is what makes a connection costly.
    const openInSlice = (socket: Socket, address: string): void =>
      connections.awaitQuota(address, facts, (isAdmitted) => {
        if (isAdmitted && !socket.destroyed) open(socket);
        else socket.destroy();
      });
    const options = { noDelay: true, keepAlive: true, allowHalfOpen: false, pauseOnConnect: true };
    this.#server = createServer(options, (socket) => {
      const address = socket.remoteAddress;
      // The client has reset the connection. Its bytes can still be read, but no ACL or limit of
      // its host would meet them.
      if (address === undefined) return void socket.destroy();
      const exceeded = limits.enter(address);
      if (exceeded !== null) {
        socket.destroy();
        const limit = 'kafka.max.connections';
        onRefused(exceeded === 'total' ? limit : `${limit}.per.ip`, address);
        return;
      }
      this.#sockets.add(socket);
      socket.on('error', () => {});
      socket.once('close', () => {
        limits.left(address);
        this.#sockets.delete(socket);
      });
      if (begun === undefined) openInSlice(socket, address);
      else void begun.then(() => openInSlice(socket, address));
    });
  }

  /** Rejects if the server cannot listen on the address. */
  static async listen(
    address: string,
    connections: KafkaConnections,
    facts: ListenerFacts,
    options: KafkaListenOptions,
  ): Promise<KafkaListener> {
    const listener = new KafkaListener(connections, facts, options);
    const { host, port } = parseAddress(address);
    const listening = Promise.withResolvers<void>();
    const server = listener.#server;
    server.once('error', listening.reject);
    server.listen({ host, port }, listening.resolve);
    await listening.promise;
    server.removeListener('error', listening.reject);
    const { address: ip, port: bound } = server.address() as AddressInfo;
    listener.#address = { host: ip, port: bound };
    // Later errors, such as too few file handles to accept a client, concern one connection only.
    server.on('error', () => {});
    return listener;
  }

  /** The bound address. It stays known while the listener closes and still answers. */
  get address(): Address {
    return this.#address;
  }

  get connectionCount(): number {
    return this.#sockets.size;
  }

  get text(): string {
    return formatAddress(this.address);
  }

  /** Accepts no new connections. Resolves when the open ones have ended. */
  close(): Promise<void> {
    return new Promise((resolve) => this.#server.close(() => resolve()));
  }

  /** Closes all connections at once. */
  destroy(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  #serve(
    socket: Socket,
    connections: KafkaConnections,
    facts: ListenerFacts,
    encryption: Encryption | undefined,
  ): void {
    // A TLS socket asks the kernel for the address again.
    const host = socket.remoteAddress;
    if (host === undefined) socket.destroy();
    if (host === undefined || socket.destroyed) return;
    socket.on('error', () => {});
    let connection: Connection | undefined = connections.connected(
      new SocketWire(socket),
      host,
      facts,
      encryption,
    );
    socket.on('data', (bytes: Buffer) => connection?.data(bytes));
    const reader: Reader = {
      mute: () => connection?.isInFrame || handleOf(socket)?.readStop(),
      unmute: () => handleOf(socket)?.readStart(),
    };
    connections.turns.add(reader);
    // A paused socket reads ahead, and has no event for that.
    const push = socket.push.bind(socket);
    socket.push = (bytes: Buffer | null): boolean => {
      const wantsMore = push(bytes);
      connections.turns.read(reader, bytes?.length ?? 0, facts.broker.memory);
      if (socket.readableLength > 0) connection?.chargeUnread();
      return wantsMore;
    };
    socket.on('drain', () => connection?.drained());
    socket.on('end', () => connection?.closed());
    socket.on('close', () => {
      connection?.closed();
      connections.turns.remove(reader);
      // A closed socket lives until a full garbage collection, and the quick ones would copy all
      // that it points to.
      connection = undefined;
    });
    socket.resume();
  }
}

interface HandleInternals {
  /** False while Node has stopped it for a full buffer. */
  readonly reading: boolean;
  readStart(): void;
  readStop(): void;
}

/**
 * The handle of a socket that Node wants to read. `pause` still reads up to two chunks, so only the
 * handle can leave all bytes in the kernel. Node's HTTP server stops its sockets in the same way.
 */
function handleOf(socket: Socket): HandleInternals | undefined {
  const { _handle: handle } = socket as { _handle?: HandleInternals | null };
  return socket.readable && handle?.reading ? handle : undefined;
}

/** A server that listens nowhere. It does the handshake on the sockets that it is given. */
function tlsServerOf(
  tls: ListenerTls,
  { needsSasl }: ListenerFacts,
  serve: (socket: Socket, encryption: Encryption) => void,
  onRefused: KafkaListenOptions['onRefused'],
): Server {
  const requestCert = tls.ca !== undefined && !needsSasl;
  const options = { handshakeTimeout: HANDSHAKE_MS, requestCert, ...secureContextOf(tls) };
  const server = createTlsServer(options, (socket) => {
    const certificate = socket.authorized ? socket.getPeerCertificate().raw : undefined;
    if (requestCert && certificate === undefined) socket.destroy();
    else serve(socket, { certificate });
  });
  server.on('tlsClientError', (error: TlsError, socket: TLSSocket) => {
    const reason = tlsRefusal(error, socket);
    if (reason) onRefused('TLS handshake', socket.remoteAddress ?? 'unknown', reason);
    socket.destroy();
  });
  followRenewals(server, tls);
  return server;
}

class SocketWire implements Wire {
  readonly #socket: Socket;

  constructor(socket: Socket) {
    this.#socket = socket;
  }

  get bufferedBytes(): number {
    return this.#socket.readableLength;
  }

  write(pieces: readonly Uint8Array[], sent: () => void): boolean {
    const socket = this.#socket;
    if (pieces.length === 1) return socket.write(pieces[0]!, sent);
    socket.cork();
    let takesMore = true;
    for (const [at, piece] of pieces.entries()) {
      takesMore = socket.write(piece, at === pieces.length - 1 ? sent : undefined);
    }
    socket.uncork();
    return takesMore;
  }

  pause(): void {
    this.#socket.pause();
  }

  resume(): void {
    this.#socket.resume();
  }

  close(isGraceful: boolean): void {
    if (isGraceful) destroyWhenFrozen(this.#socket.end(() => this.#socket.destroy()));
    else this.#socket.destroy();
  }
}
