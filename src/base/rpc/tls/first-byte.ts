import type { Server, Socket } from 'node:net';
import type { Timers } from '../../env/ports.ts';
import type { OnRefused, TlsBudget } from '../transport.ts';

/** The type of the record with which TLS begins. HTTP begins with a letter. */
const TLS_HANDSHAKE = 22;

type TlsServer = Pick<
  Server,
  'listening' | 'on' | 'prependListener' | 'listeners' | 'removeAllListeners'
>;

export interface FirstByteOptions {
  readonly protocol: 'kafka' | 'http' | 'grpc';
  readonly handshakeTimeoutMs: number;
  readonly tlsConnections?: TlsBudget | undefined;
  readonly onRefused: OnRefused;
  /** Whether connections may begin without TLS. Otherwise they fail the handshake. */
  readonly takesPlain?: boolean | undefined;
  readonly onPlain?: (socket: Socket) => void;
  /** The server that accepts the connections, if it is not the TLS server. */
  readonly acceptor?: () => Pick<Server, 'listening'>;
}

/**
 * Makes a TLS server wait for a connection's first bytes, and charge it before the handshake. Node
 * also sizes its read buffers by those bytes: it then keeps some 35 kB of them, in place of 115 kB.
 */
export function awaitFirstBytes(
  server: TlsServer,
  options: FirstByteOptions,
  timers: Timers,
): void {
  const { protocol, tlsConnections, takesPlain, onPlain, acceptor = () => server } = options;
  const ofTls = server.listeners('connection');
  server.removeAllListeners('connection');
  server.on('connection', (socket: Socket) => {
    const timer = timers.after(options.handshakeTimeoutMs, () => {
      const limit = protocol === 'kafka' ? 'TLS handshake' : 'grpc.handshake.timeout.ms';
      options.onRefused(limit, socket.remoteAddress ?? '', 'the client sent nothing');
      socket.destroy();
    });
    const drop = (): void => void socket.destroy();
    socket.on('error', drop).once('end', drop);
    socket.once('close', () => timer.cancel());
    socket.resume().once('data', (first: Buffer) => {
      timer.cancel();
      socket.off('end', drop).pause().unshift(first);
      if (!acceptor().listening) drop();
      else if (takesPlain && onPlain && first[0] !== TLS_HANDSHAKE) onPlain(socket);
      else if (tlsConnections?.admit(socket, protocol === 'grpc') === false) drop();
      else for (const listener of ofTls) listener.call(server, socket);
    });
  });
  if (tlsConnections === undefined) return;
  // HTTP/2 writes past the socket's methods, whatever its streams have been given.
  if (protocol === 'grpc')
    server.prependListener('stream', (stream) =>
      tlsConnections.limitWrites(stream, stream.session.socket),
    );
  else
    server.prependListener('secureConnection', (socket) =>
      tlsConnections.limitWrites(socket, socket),
    );
}
