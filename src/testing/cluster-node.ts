import { memoryEnv } from '../base/env/memory-env.ts';
import { GrpcTransport } from '../base/rpc/grpc/grpc-transport.ts';
import { type LogFields, type Logger, silentLogger } from '../base/telemetry/logger.ts';
import { noMetrics } from '../base/telemetry/no-metrics.ts';
import type { MetadataImage } from '../core/metadata/image.ts';
import type { CheckedAccess } from '../server/security/access-file.ts';
import { Server } from '../server/server.ts';
import type { KafkaReaders } from './kafka-readers.ts';
import { NodeLife } from './node-life.ts';
import { type PeerNetwork, peerAddress } from './peer-network.ts';
import { PortForward } from './port-forward.ts';
import type { TestClock } from './test-clock.ts';

/** What the nodes of a cluster share. */
export interface ClusterDeps {
  readonly size: number;
  readonly network: PeerNetwork;
  readonly settings: Readonly<Record<string, string>>;
  readonly firstAccess: CheckedAccess | undefined;
  readonly logger: Logger;
  readonly clock: TestClock;
  readonly readers: KafkaReaders;
  isInMajority(node: ClusterNode): boolean;
}

/** The settings that give a node its place in the cluster. */
export const PLACE_SETTINGS = [
  'node.id',
  'controller.quorum.voters',
  'peer.listener',
  'peer.advertised.listener',
  'grpc.listener',
  'grpc.advertised.listener',
  'kafka.listeners',
  'kafka.advertised.listeners',
] as const;

interface Run {
  readonly life: NodeLife;
  /** Missing until the node serves. */
  server?: Server;
  /** Why the node did not start, or could not go on. */
  failure?: unknown;
}

/** A node of a test cluster. Its disk and its addresses stay when it is killed. */
export class ClusterNode {
  readonly id: number;
  readonly grpc: PortForward;
  readonly kafka: PortForward;
  httpApi: PortForward | undefined;
  readonly #cluster: ClusterDeps;
  readonly #machine = memoryEnv();
  #run: Run | undefined;
  #unlocked = Promise.resolve();

  private constructor(id: number, cluster: ClusterDeps, grpc: PortForward, kafka: PortForward) {
    this.id = id;
    this.#cluster = cluster;
    this.grpc = grpc;
    this.kafka = kafka;
  }

  static async open(id: number, cluster: ClusterDeps): Promise<ClusterNode> {
    const node = new ClusterNode(id, cluster, await PortForward.open(), await PortForward.open());
    if (cluster.settings['http.api.listener']) node.httpApi = await PortForward.open();
    return node;
  }

  /** Also true while the node starts. */
  get isRunning(): boolean {
    return this.#run !== undefined;
  }

  /**
   * The metadata as the node knows them; undefined unless it serves. Throws if the node has failed.
   */
  get image(): MetadataImage | undefined {
    if (this.#run?.failure !== undefined) throw this.#run.failure;
    return this.#run?.server?.image;
  }

  /** The nodes for which this one waits before it leads a partition. */
  awaitedFor(topic: string, index: number): readonly number[] {
    const replicas = this.#run?.server?.broker?.services.replicas;
    const partition = replicas?.partition(topic, index);
    return partition === undefined ? [] : replicas!.awaitedBy(partition);
  }

  /** Why the node does not serve as it should. */
  get troubles(): readonly string[] {
    return this.#run?.server?.readiness.reasons ?? ['it has not started yet'];
  }

  /** Does not wait: a node starts only when it reaches a majority. */
  start(): void {
    const run: Run = { life: new NodeLife(this.#machine) };
    this.#run = run;
    this.#start(run).catch((error: unknown) => {
      run.failure = error;
    });
  }

  kill(): void {
    const life = this.#run?.life;
    this.#run = undefined;
    this.grpc.destroy();
    this.kafka.destroy();
    this.httpApi?.destroy();
    if (life === undefined) return;
    const [before, killing] = [this.#unlocked, life.kill()];
    this.#unlocked = before.then(() => killing);
  }

  async close(): Promise<void> {
    this.kill();
    await Promise.all([this.grpc.close(), this.kafka.close(), this.httpApi?.close()]);
  }

  async #start(run: Run): Promise<void> {
    const { killed } = run.life;
    await this.#unlocked;
    if (killed.aborted) return;
    const clock = this.#cluster.clock.join(() => this.#cluster.isInMajority(this), killed);
    const env = { ...run.life.env, clock };
    const logger = untilKilled(this.#cluster.logger, killed, { nodeId: this.id });
    const onUnexpectedError = (err: unknown): void => logger.error({ err }, 'unexpected error');
    // Not on the timers of the node: its listener needs timers to close.
    const sockets = new GrpcTransport({ onUnexpectedError }, this.#machine);
    const transport = this.#cluster.network.transportOf(
      this.id,
      killed,
      sockets,
      onUnexpectedError,
    );
    const settings = new Map(Object.entries({ ...this.#cluster.settings, ...this.#place() }));
    const onFatal = (error: unknown): void => {
      run.failure = error;
    };
    run.server = await Server.start(
      { dataDir: '/varve', settings, killed, firstAccess: this.#cluster.firstAccess },
      { env, transport, logger, metrics: noMetrics, onFatal },
    );
    if (killed.aborted) return;
    if (run.server.broker) run.server.broker.services.meters.observer = this.#cluster.readers;
    this.grpc.forwardTo(run.server.grpcAddress);
    this.kafka.forwardTo(run.server.kafkaAddresses[0]!);
    this.httpApi?.forwardTo(new URL(run.server.httpApiUrl).host);
  }

  #place(): Record<(typeof PLACE_SETTINGS)[number], string> {
    const ids = Array.from({ length: this.#cluster.size }, (_, at) => at + 1);
    const protocol = this.#cluster.firstAccess === undefined ? 'PLAINTEXT' : 'SASL_PLAINTEXT';
    return {
      'node.id': `${this.id}`,
      'controller.quorum.voters': ids.map((id) => `${id}@${peerAddress(id)}`).join(','),
      'peer.listener': peerAddress(this.id),
      'peer.advertised.listener': '',
      'grpc.listener': '127.0.0.1:0',
      'grpc.advertised.listener': this.grpc.address,
      'kafka.listeners': `${protocol}://127.0.0.1:0`,
      'kafka.advertised.listeners': `${protocol}://${this.kafka.address}`,
    };
  }
}

/** Adds `own` to each line, and drops all lines once the node is killed. */
function untilKilled(logger: Logger, killed: AbortSignal, own: LogFields): Logger {
  const live = (): Logger => (killed.aborted ? silentLogger : logger);
  return {
    debug: (fields, message) => live().debug({ ...own, ...fields }, message),
    info: (fields, message) => live().info({ ...own, ...fields }, message),
    warn: (fields, message) => live().warn({ ...own, ...fields }, message),
    error: (fields, message) => live().error({ ...own, ...fields }, message),
    child: (fields) => untilKilled(logger, killed, { ...own, ...fields }),
  };
}
