import '../base/env/supported-node.ts';
import { readFile } from 'node:fs/promises';
import { hostname } from 'node:os';
import { resolve } from 'node:path';
import { useNativeCrc32c } from '../base/codec/crc32c.ts';
import { type GivenSettings, parseSettings } from '../base/config/parse-settings.ts';
import { nodeEnv } from '../base/env/node-env.ts';
import { requireRunningTimers } from '../base/rpc/grpc/grpc-library.ts';
import { GrpcTransport } from '../base/rpc/grpc/grpc-transport.ts';
import type { Logger } from '../base/telemetry/logger.ts';
import { pinoLogger } from '../base/telemetry/pino-logger.ts';
import { PrometheusMetrics } from '../base/telemetry/prometheus-metrics.ts';
import { unfailingLogger } from '../base/telemetry/unfailing-logger.ts';
import { logSettings } from '../core/log/log-config.ts';
import { fitMemory, fitState } from './memory-limit.ts';
import { processMemory } from './process-memory.ts';
import { Server } from './server.ts';
import { openFileLimit, writersWithin } from './storage/open-files.ts';

export type { GivenSetting, GivenSettings } from '../base/config/parse-settings.ts';
export type { LogFields, Logger } from '../base/telemetry/logger.ts';

/** Options with which a process starts a node. */
export interface StartServerOptions {
  /** The folder for all data of the node. It is made if it is missing. */
  readonly dataDir: string;
  /** Settings by key, such as `log.segment.bytes`. Others have their defaults. */
  readonly settings?: GivenSettings | { readonly [key: string]: string };
  /** The node logs JSON lines to standard error by default. A pino logger will do. */
  readonly logger?: Logger;
  /**
   * Called once, when the disk has failed and the node cannot go on. The process must then end, and
   * by default it does.
   */
  readonly onFatal?: (error: unknown) => void;
  /**
   * Aborts a start that waits for the other nodes of its cluster. The start rejects with the
   * signal's reason.
   */
  readonly signal?: AbortSignal;
  /** Is called when the start begins. A node may wait for its peers because of its certificates. */
  readonly onStarting?: (node: Pick<RunningServer, 'renewCertificates'>) => void;
}

/** A node that serves. */
export interface RunningServer extends AsyncDisposable {
  /** `HOST:PORT` of the gRPC API. */
  readonly grpcAddress: string;
  /** `HOST:PORT` of metrics and health; empty if there is none. */
  readonly httpAddress: string;
  /** The URL of the console; empty if it is off. */
  readonly consoleUrl: string;
  /** The URL of the HTTP API, without a path; empty unless `http.api.listener` is set. */
  readonly httpApiUrl: string;
  /** `HOST:PORT` of each Kafka listener, in the order of the settings. */
  readonly kafkaAddresses: readonly string[];
  /** The id that all nodes of the cluster share. */
  readonly clusterId: string;
  /** The `node.id` of the node. */
  readonly nodeId: number;
  /** Reloads the certificate files now. The node also does so every minute. */
  renewCertificates(): Promise<void>;
  /** Stops gracefully; the next start then has nothing to recover. */
  close(): Promise<void>;
}

/**
 * Starts a node in this process and resolves when it serves. For one inside a test see
 * `varve/testing`.
 *
 * @throws SettingError for a setting that is unknown or not valid
 * @throws Error that says what to do if the data directory is in use, is another node's or is
 * damaged, if a port is taken, or if a listener would be open to strangers
 */
export async function startServer(options: StartServerOptions): Promise<RunningServer> {
  await requireRunningTimers();
  useNativeCrc32c();
  const env = nodeEnv();
  const logger = unfailingLogger(
    options.logger ?? pinoLogger({ level: 'info', destination: 'stderr' }),
  );
  const onUnexpectedError = (err: unknown): void => logger.error({ err }, 'unexpected error');
  const given = isMap(options.settings)
    ? options.settings
    : new Map(Object.entries(options.settings ?? {}));
  const memory = await processMemory();
  const named = new Map([
    ['broker.machine', { text: hostname(), origin: 'the host name' }],
    ...given,
  ]);
  const fitted = fitState(fitMemory(named, memory.realBytes, logger), memory);
  const server = await Server.start(
    {
      dataDir: resolve(options.dataDir),
      settings: await fitOpenFiles(fitted, logger),
      ioThreads: ioThreads(),
      onStarting: options.onStarting,
      ...(options.signal === undefined ? {} : { signal: options.signal }),
    },
    {
      env,
      transport: new GrpcTransport({ onUnexpectedError }, env),
      logger,
      metrics: new PrometheusMetrics({ processMetrics: true }),
      onFatal: options.onFatal ?? endProcess,
    },
  );
  return {
    grpcAddress: server.grpcAddress,
    httpAddress: server.httpAddress,
    consoleUrl: server.consoleUrl,
    httpApiUrl: server.httpApiUrl,
    kafkaAddresses: server.kafkaAddresses,
    clusterId: server.clusterId,
    nodeId: server.nodeId,
    renewCertificates: () => server.renewCertificates(),
    close: () => server.close(),
    [Symbol.asyncDispose]: () => server.close(),
  };
}

const isMap = (settings: StartServerOptions['settings']): settings is GivenSettings =>
  settings instanceof Map;

/** Files of partitions that lie idle must not take the handles that clients need. */
async function fitOpenFiles(settings: GivenSettings, logger: Logger): Promise<GivenSettings> {
  // Other systems than Linux have no such file.
  const limit = openFileLimit(await readFile('/proc/self/limits', 'utf8').catch(() => ''));
  if (limit === undefined) return settings;
  const config = parseSettings(logSettings, settings);
  const writers = writersWithin(limit, config);
  if (writers === config.openWritersMax) return settings;
  logger.warn(
    { openFiles: limit, openPartitions: writers },
    'the process may open few files, so few partitions keep theirs open; allow more for many partitions or clients (ulimit -n 65536, LimitNOFILE=65536)',
  );
  return new Map([...settings, [logSettings.openWritersMax.key, `${writers}`]]);
}

/** The size of the thread pool of this process, as libuv reads it. */
function ioThreads(): number {
  const size = Number(process.env['UV_THREADPOOL_SIZE']);
  return Number.isInteger(size) && size > 0 ? size : 4;
}

/** The server has logged why. */
const endProcess = (): void => process.exit(1);
