import type { Server, ServerOptions } from 'node:http';
import type { Socket } from 'node:net';
import { HttpApi, type HttpApiDeps } from '../../api/http/http-api.ts';
import { type HttpApiConfig, httpApiSettings } from '../../api/http/http-config.ts';
import { delay } from '../../base/env/abortable.ts';
import type { Timers } from '../../base/env/ports.ts';
import { ConnectionLimits } from '../../base/rpc/grpc/connection-limits.ts';
import { awaitFirstBytes } from '../../base/rpc/tls/first-byte.ts';
import { followRenewals, secureContextOf } from '../../base/rpc/tls/renewals.ts';
import { tlsRefusal } from '../../base/rpc/tls/tls-refusal.ts';
import type { ListenOptions } from '../../base/rpc/transport.ts';
import { bind, MAX_HEADER_BYTES } from './http.ts';
import { listening } from './listening.ts';
import { TrustedProxies } from './trusted-proxies.ts';

export interface HttpApiListener {
  /** `http://HOST:PORT` or `https://HOST:PORT`, with the port that was picked. */
  readonly url: string;
  readonly connectionCount: number;
  /** Refuses new calls, gives open ones `graceMs` to end, then aborts them. */
  close(graceMs: number): Promise<void>;
}

/** How often a stop looks whether the open calls have ended. */
const DRAIN_CHECK_MS = 20;

/** Serves the HTTP API with the `options` of the gRPC listener. */
export async function openHttpApi(
  { listener, allowedHosts, trustedProxies }: HttpApiConfig,
  options: ListenOptions,
  deps: Omit<HttpApiDeps, 'limits' | 'allowedHosts' | 'proxies'>,
): Promise<HttpApiListener> {
  const proxies = new TrustedProxies(trustedProxies, httpApiSettings.trustedProxies.key);
  const server = createServer(options, deps.timers);
  const sockets = limitConnections(server, { ...options, proxies });
  const address = await listening(httpApiSettings.listener.key, listener, bind(server, listener));
  const api = new HttpApi({ ...deps, limits: options, allowedHosts, proxies });
  server.on('request', (_, response) => void api.serve(response));
  server.on('error', (err) => deps.logger.warn({ err }, 'a connection could not be accepted'));
  return {
    url: `${options.tls === undefined ? 'http' : 'https'}://${address}`,
    get connectionCount() {
      return sockets.size;
    },
    async close(graceMs) {
      api.stop();
      const closed = new Promise((resolve) => server.close(resolve));
      for (let leftMs = graceMs; leftMs > 0 && api.hasOpenCalls; leftMs -= DRAIN_CHECK_MS)
        await delay(DRAIN_CHECK_MS, deps.timers);
      for (const socket of sockets) socket.destroy();
      await closed;
    },
  };
}

function createServer(options: ListenOptions, timers: Timers): Server {
  const { tls, handshakeTimeoutMs } = options;
  const limits: ServerOptions = {
    maxHeaderSize: MAX_HEADER_BYTES,
    // Node reads so far ahead of a body that waits for memory, and thousands may wait.
    highWaterMark: 4 * 1024,
    // A gateway with the same limit must close first, or it may reuse a connection that is closing.
    keepAliveTimeout: timeout(1.05 * options.connectionIdleMs),
    headersTimeout: timeout(handshakeTimeoutMs),
    // This ends the body of a refused request. `Exchange` times the others.
    requestTimeout: timeout(handshakeTimeoutMs + 2 * options.messageTimeoutMs),
    connectionsCheckingInterval: 1_000,
    keepAlive: true,
    keepAliveInitialDelay: 30_000,
  };
  if (tls === undefined) return process.getBuiltinModule('node:http').createServer(limits);
  const server = process.getBuiltinModule('node:https').createServer({
    ...limits,
    ...secureContextOf(tls),
    handshakeTimeout: timeout(handshakeTimeoutMs),
    requestCert: tls.ca !== undefined,
    rejectUnauthorized: options.isCertificateOptional !== true,
  });
  followRenewals(server, tls);
  server.prependListener('tlsClientError', (error, socket) => {
    const reason = tlsRefusal(error, socket);
    if (reason) options.onRefused('TLS handshake', socket.remoteAddress ?? '', reason);
  });
  // HTTP begins at this event, with any kind of socket.
  const onPlain = (socket: Socket): void => void server.emit('secureConnection', socket.resume());
  awaitFirstBytes(server, { ...options, onPlain, protocol: 'http' }, timers);
  return server;
}

/** Node's timers overflow beyond 24 days. */
const timeout = (ms: number): number => Math.min(Math.ceil(ms), 2e9);

/** Returns the open connections, also those that are still in their handshake. */
function limitConnections(server: Server, options: ListenOptions): ReadonlySet<Socket> {
  const counts = new ConnectionLimits(options);
  const sockets = new Set<Socket>();
  server.on('connection', (socket) => {
    const { remoteAddress: address = '' } = socket;
    const exceeded = counts.enter(address);
    if (exceeded !== null) {
      options.onRefused(
        exceeded === 'total' ? 'max.connections' : 'max.connections.per.ip',
        address,
      );
      return void socket.destroy();
    }
    sockets.add(socket);
    socket.once('close', () => {
      counts.left(address);
      sockets.delete(socket);
    });
  });
  return sockets;
}
