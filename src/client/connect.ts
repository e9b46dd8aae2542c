import { useNativeCrc32cSoon } from '../base/codec/crc32c.ts';
import { NodeClock } from '../base/env/node-clock.ts';
import { NodeRandom } from '../base/env/node-random.ts';
import { NodeTimers } from '../base/env/node-timers.ts';
import type { Clock, Timers } from '../base/env/ports.ts';
import { warnProcess } from '../base/env/process-warning.ts';
import { uncaughtErrors } from '../base/env/uncaught-errors.ts';
import { GrpcConnector } from '../base/rpc/grpc/grpc-connector.ts';
import { requireRunningTimers } from '../base/rpc/grpc/grpc-library.ts';
import { unfailingLogger } from '../base/telemetry/unfailing-logger.ts';
import type { Client, ConnectOptions } from './api/client.ts';
import { type ClientPorts, openClient } from './client.ts';
import { clientTls } from './cluster/client-tls.ts';
import { loadMetrics } from './metrics.ts';
import { onlyKnown } from './options.ts';
import { loadTracing } from './tracing.ts';
import { warningLogger } from './warnings.ts';

const names = {
  auth: true,
  brokers: true,
  clientId: true,
  loadBalanced: true,
  loadPassword: true,
  loadTls: true,
  logger: true,
  requestTimeoutMs: true,
  signal: true,
  tls: true,
  tracing: true,
} as const;

/**
 * Connects to a cluster over gRPC.
 *
 *     const client = await connect({ brokers: ['127.0.0.1:9095'] });
 *
 * @throws VarveError NETWORK_EXCEPTION if no broker answers, UNSUPPORTED_VERSION if the cluster's
 *   version is too old for this client, or INVALID_ARGUMENT for a wrong option
 */
export function connect(options: ConnectOptions): Promise<Client> {
  return connectWith(options, new NodeTimers({ keepProcess: true }), new NodeClock());
}

/** Like `connect`. The timers decide whether the client keeps the process alive. */
export async function connectWith(
  options: ConnectOptions,
  timers: Timers,
  clock: Clock,
  { takesAnyCluster }: Pick<ClientPorts, 'takesAnyCluster'> = {},
): Promise<Client> {
  onlyKnown('`connect`', options, names);
  await requireRunningTimers();
  // Half of a reader's time goes into checksums without it.
  useNativeCrc32cSoon();
  const logger = unfailingLogger(options.logger ?? warningLogger(warnProcess));
  const tls = await clientTls(options, timers, logger);
  const tracing = options.tracing === false ? undefined : await loadTracing();
  const metrics = await loadMetrics(clock);
  const env = { clock, timers, random: new NodeRandom(), tracing, metrics, uncaughtErrors };
  const onUnexpectedError = (err: unknown): void => logger.error({ err }, 'unexpected error');
  const transport = new GrpcConnector({ onUnexpectedError }, env);
  return openClient({ ...options, logger }, { env, transport, tls, takesAnyCluster });
}
