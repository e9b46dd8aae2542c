import type { ServerHttp2Session } from 'node:http2';
import type { Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import type { Timers } from '../../env/ports.ts';
import { type TlsError, tlsRefusal } from '../tls/tls-refusal.ts';
import type { ListenOptions } from '../transport.ts';
import { ConnectionLimits } from './connection-limits.ts';
import type { SocketServer } from './grpc-internals.ts';

type Limits = Pick<
  ListenOptions,
  'maxConnections' | 'maxConnectionsPerAddress' | 'proxies' | 'handshakeTimeoutMs' | 'onRefused'
>;

/**
 * Closes connections beyond the limits, and those that do not complete the HTTP/2 handshake in
 * time. Reports clients that fail at TLS or HTTP/2. They are not authenticated at that point, so
 * they get no response.
 */
export class ConnectionGuard {
  readonly #limits: Limits;
  readonly #timers: Timers;
  readonly #counts: ConnectionLimits;
  /** A connection without TLS may pass from one server to another. */
  readonly #sockets = new Set<Socket>();

  constructor(limits: Limits, timers: Timers) {
    this.#limits = limits;
    this.#counts = new ConnectionLimits(limits);
    this.#timers = timers;
  }

  get connectionCount(): number {
    return this.#counts.connectionCount;
  }

  watch(server: SocketServer): void {
    // Runs before anything is set up for the connection.
    server.prependListener('connection', (socket: Socket) => this.#connected(socket));
    // Runs before Node drops the address of the client.
    server.prependListener('tlsClientError', (error: TlsError, socket: TLSSocket) => {
      const reason = tlsRefusal(error, socket);
      if (reason) this.#limits.onRefused('TLS handshake', socket.remoteAddress ?? '', reason);
    });
    server.prependListener('secureConnection', (socket: TLSSocket) => {
      if (socket.alpnProtocol === 'h2') return;
      const reason = 'the TLS client did not ask for it';
      this.#limits.onRefused('HTTP/2', socket.remoteAddress ?? '', reason);
    });
    server.on('session', (session) => this.#awaitHandshake(session));
  }

  /** Node only half closes the socket of a session, and a frozen peer never closes the other half. */
  destroyAll(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  #connected(socket: Socket): void {
    if (this.#sockets.has(socket) || socket.destroyed) return;
    const address = socket.remoteAddress ?? '';
    const exceeded = this.#counts.enter(address);
    if (exceeded !== null) {
      socket.destroy();
      this.#limits.onRefused(
        exceeded === 'total' ? 'max.connections' : 'max.connections.per.ip',
        address,
      );
      return;
    }
    this.#sockets.add(socket);
    socket.once('close', () => {
      this.#sockets.delete(socket);
      this.#counts.left(address);
    });
  }

  /**
   * Closes a session whose peer sends no HTTP/2 settings in time. Node makes a session for every
   * connection, whatever the peer speaks.
   */
  #awaitHandshake(session: ServerHttp2Session): void {
    const { handshakeTimeoutMs, onRefused } = this.#limits;
    const address = session.socket?.remoteAddress ?? '';
    const timer = this.#timers.after(handshakeTimeoutMs, () => {
      session.destroy();
      onRefused('grpc.handshake.timeout.ms', address);
    });
    // Reports clients that do not speak HTTP/2. A client that only hung up was not refused.
    session.once('error', (error: NodeJS.ErrnoException) => {
      if (error.code !== 'ERR_HTTP2_ERROR') return;
      const isPlain = session.encrypted === false;
      const reason = error.message.includes('magic')
        ? `the client does not speak HTTP/2${isPlain ? ' without TLS' : ''}, as gRPC does: it speaks ${isPlain ? 'TLS, ' : ''}HTTP/1 or Kafka's protocol`
        : error.message;
      onRefused('HTTP/2', address, reason);
    });
    session.once('remoteSettings', () => timer.cancel());
    session.once('close', () => timer.cancel());
  }
}
