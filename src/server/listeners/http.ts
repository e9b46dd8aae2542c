import type {
  IncomingMessage,
  RequestListener,
  Server,
  ServerOptions,
  ServerResponse,
} from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { isFromOwnMachine } from '../../base/model/hosts.ts';
import { formatAddress, parseAddress } from '../../base/rpc/address.ts';
import { ConnectionLimits } from '../../base/rpc/grpc/connection-limits.ts';
import type { TlsOptions } from '../../base/rpc/transport.ts';
import type { Logger } from '../../base/telemetry/logger.ts';
import type { Metrics } from '../../base/telemetry/metrics.ts';
import type { RecoveryState } from '../../core/log/recovery/recovery-progress.ts';
import type { HttpHandler, HttpResponse as Response } from '../../tools/console/http-response.ts';

// An import would read all exports of the module. For `WebSocket`, Node would then load its whole
// web client, which costs 40 ms of every start.
const { createServer } = process.getBuiltinModule('node:http');

/** Whether the node should get traffic, and what keeps it from being ready. */
export interface Readiness {
  readonly ready: boolean;
  readonly reasons: readonly string[];
  /**
   * At most a hundred partitions that the node should serve and cannot. They do not keep it from
   * being ready.
   */
  readonly unservedPartitions?: readonly string[];
  /** How many replicas of the node have to catch up; missing if none. */
  readonly laggingReplicas?: number;
  /** How many of those cannot, if their leader waits for a node that is down; missing if none. */
  readonly waitingReplicas?: number;
  /** How many partitions the node is elected for, and does not lead yet; missing if none. */
  readonly waitingLeaders?: number;
  /** How far the recovery of the logs is, while it goes on. */
  readonly recovery?: RecoveryState;
}

export interface HttpSources {
  readonly metrics: Metrics;
  readonly beforeScrape?: () => Promise<void>;
  readonly readiness: () => Readiness;
  readonly logger: Logger;
  readonly console?: HttpHandler;
  readonly tls?: TlsOptions | undefined;
  /** People on other machines use the console, so there are more connections. */
  readonly isShared?: boolean;
  /**
   * Decides whether another machine gets the metrics. If it is set, other machines get only the
   * status of a health check, without reasons or names.
   */
  readonly refusalOfScrape?:
    | ((request: IncomingMessage) => Promise<Response | undefined>)
    | undefined;
}

export interface HttpEndpoint {
  /** `host:port` with the port that was picked. */
  readonly address: string;
  /** Stops listening and ends all connections at once. Prometheus repeats a scrape that fails. */
  close(): Promise<void>;
}

/**
 * Serves metrics, health and the console:
 * - `/` and `/console/…`: the console.
 * - `/metrics`: Prometheus' text format.
 * - `/healthz`: 200 as long as the event loop turns.
 * - `/readyz`: 200 when ready, 503 with the reasons when not (a cluster without a majority is one),
 *   how far the recovery of the logs is, and which partitions are not served.
 * - `/readyz/replicas`: the same, but also 503 while replicas of the node have to catch up, or
 *   wait to lead. With `?unless-waiting`, partitions that wait for another node do not count.
 *
 * `address` is `host:port`, an IPv6 host in brackets; port 0 picks a free one. Fails with the
 * system's error when it cannot listen there.
 */
export async function serveHttp(address: string, sources: HttpSources): Promise<HttpEndpoint> {
  const serve: RequestListener = (request, response) => void handle(request, response, sources);
  const { tls, isShared } = sources;
  const server = tls === undefined ? createServer(limits, serve) : createSecureServer(tls, serve);
  const counts = new ConnectionLimits({
    maxConnections: isShared ? MAX_SHARED_CONNECTIONS : MAX_CONNECTIONS,
    maxConnectionsPerAddress: MAX_CONNECTIONS_OF_ADDRESS,
  });
  // `closeAllConnections` does not know those that are still in their TLS handshake.
  const sockets = new Set<Socket>();
  server.on('connection', (socket) => {
    const from = socket.remoteAddress;
    if (from === undefined || counts.enter(from) !== null) return void socket.destroy();
    sockets.add(socket);
    socket.once('close', () => {
      counts.left(from);
      sockets.delete(socket);
    });
  });
  server.setTimeout(IDLE_MS);
  limitIdleConnections(server, (isShared ? MAX_CONNECTIONS_OF_ADDRESS : MAX_CONNECTIONS) * 0.75);
  return { address: await bind(server, address), close: () => closeServer(server, sockets) };
}

/** Listens, and returns the address with the port that was picked. */
export async function bind(server: Server, address: string): Promise<string> {
  const { host, port } = parseAddress(address);
  await new Promise<void>((resolve, reject) => {
    server.once('error', reject);
    server.listen({ host, port }, () => {
      server.off('error', reject);
      resolve();
    });
  });
  return formatAddress({ host, port: (server.address() as AddressInfo).port });
}

/** Idle connections stay for minutes, and must not keep a health check out. The oldest goes. */
function limitIdleConnections(server: Server, max: number): void {
  const idle = new Set<Socket>();
  function forget(this: Socket): void {
    idle.delete(this);
  }
  server.on('request', ({ socket }, response) => {
    idle.delete(socket);
    response.once('finish', () => {
      idle.add(socket.off('close', forget).on('close', forget));
      if (idle.size <= max) return;
      const [oldest] = idle;
      idle.delete(oldest!.destroy());
    });
  });
}

function createSecureServer(tls: TlsOptions, serve: RequestListener): Server {
  const context = () => ({ cert: Buffer.from(tls.cert!), key: Buffer.from(tls.key!) });
  const server = process
    .getBuiltinModule('node:https')
    .createServer({ ...limits, ...context(), handshakeTimeout: HANDSHAKE_MS }, serve);
  tls.whenRenewed?.(() => server.setSecureContext(context()));
  return server;
}

/** This is enough for scraping. Each connection takes a file descriptor that segments need. */
const MAX_CONNECTIONS = 64;
/** A browser keeps up to six. */
const MAX_SHARED_CONNECTIONS = 512;
const MAX_CONNECTIONS_OF_ADDRESS = 128;
const HANDSHAKE_MS = 5_000;
/** The server closes a connection that is silent for this long during a request. */
const IDLE_MS = 30_000;
/** A gateway that logs people in adds its cookies and tokens. */
export const MAX_HEADER_BYTES: number = 64 * 1024;

const limits: ServerOptions = {
  maxHeaderSize: MAX_HEADER_BYTES,
  // A gateway answers 502 if it reuses a connection just as the node closes it. So the gateway
  // must close first. Google's waits longest: 600 s.
  keepAliveTimeout: 620_000,
  headersTimeout: 5_000,
  requestTimeout: 10_000,
  connectionsCheckingInterval: 1_000,
};

async function handle(
  request: IncomingMessage,
  response: ServerResponse,
  sources: HttpSources,
): Promise<void> {
  let result: Response;
  try {
    result = await route(request, response, sources);
  } catch (err) {
    sources.logger.error({ err, path: pathOf(request) }, 'an HTTP request failed');
    result = json(500, { error: 'the request failed, the log says why' });
  }
  const { status, type, body, headers } = result;
  response.writeHead(status, {
    'content-type': type,
    'content-length': Buffer.byteLength(body),
    'cache-control': 'no-store',
    ...(status === 405 ? { allow: 'GET, HEAD' } : {}),
    ...headers,
  });
  response.end(body);
}

/** Without the query, which may hold the code of a login. */
const pathOf = ({ url = '' }: IncomingMessage): string => url.split('?', 1)[0]!;

async function route(
  request: IncomingMessage,
  response: ServerResponse,
  sources: HttpSources,
): Promise<Response> {
  const path = pathOf(request);
  if (sources.console !== undefined && (path === '/' || path.startsWith('/console/'))) {
    const gone = new AbortController();
    response.once('close', () => gone.abort());
    return sources.console.respond(request, path, gone.signal);
  }
  const page = pages.get(path);
  if (page === undefined) {
    return json(404, { error: `there is no such page, there are ${[...pages.keys()].join(', ')}` });
  }
  if (request.method !== 'GET' && request.method !== 'HEAD') {
    return json(405, { error: 'this page can only be read, use GET' });
  }
  const show = () => page(sources, new URLSearchParams(request.url!.slice(path.length)));
  if (sources.refusalOfScrape === undefined || isFromOwnMachine(request.socket)) return show();
  if (page === exposeMetrics) return (await sources.refusalOfScrape(request)) ?? show();
  const { status } = await show();
  return json(status, { [path === '/healthz' ? 'healthy' : 'ready']: status === 200 });
}

type Page = (sources: HttpSources, query: URLSearchParams) => Response | Promise<Response>;

const pages: ReadonlyMap<string, Page> = new Map<string, Page>([
  ['/metrics', exposeMetrics],
  ['/healthz', () => json(200, { healthy: true })],
  ['/readyz', reportReadiness],
  ['/readyz/replicas', reportReplicas],
]);

async function exposeMetrics({ metrics, beforeScrape }: HttpSources): Promise<Response> {
  await beforeScrape?.();
  return { status: 200, type: metrics.contentType, body: await metrics.expose() };
}

function reportReadiness({ readiness }: HttpSources): Response {
  const state = readiness();
  return json(state.ready ? 200 : 503, state);
}

/**
 * A rolling restart waits for this before it stops the next node. An orchestrator also unroutes or
 * restarts a node that fails its probe. While a partition waits, that could hit all running nodes,
 * and nobody could end the wait. So it asks with `unless-waiting`, and the node that is down holds
 * its updates back.
 */
function reportReplicas({ readiness }: HttpSources, query: URLSearchParams): Response {
  const state = readiness();
  const { laggingReplicas = 0, waitingReplicas = 0, waitingLeaders = 0 } = state;
  const countsWaits = !query.has('unless-waiting');
  const reasons = [...state.reasons];
  if (laggingReplicas > (countsWaits ? 0 : waitingReplicas))
    reasons.push('replicas have to catch up');
  if (countsWaits && waitingLeaders > 0) reasons.push('partitions wait for other replicas');
  const ready = reasons.length === 0;
  return json(ready ? 200 : 503, { ...state, ready, reasons });
}

export const json = (status: number, body: unknown): Response => ({
  status,
  type: 'application/json; charset=utf-8',
  body: `${JSON.stringify(body)}\n`,
});

function closeServer(server: Server, sockets: ReadonlySet<Socket>): Promise<void> {
  return new Promise((resolve) => {
    server.close(() => resolve());
    for (const socket of sockets) socket.destroy();
  });
}
