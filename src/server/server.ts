import { checkUnknown, type GivenSettings, parseSettings } from '../base/config/parse-settings.ts';
import { lazySettingValues } from '../base/config/setting-values.ts';
import { withoutUnitKeys } from '../base/config/unit-keys.ts';
import { delay, withTimeout } from '../base/env/abortable.ts';
import { PauseWatch } from '../base/env/pause-watch.ts';
import type { Env } from '../base/env/ports.ts';
import { randomId } from '../base/env/random-id.ts';
import { nodeCaller } from '../base/model/caller.ts';
import { supportedFeatures } from '../base/model/features.ts';
import { nodeId } from '../base/model/ids.ts';
import type { Problem } from '../base/model/problems.ts';
import type { Store } from '../base/object-store/store.ts';
import { parseAddress } from '../base/rpc/address.ts';
import type { OnRefused, Transport } from '../base/rpc/transport.ts';
import { makeBackground } from '../base/telemetry/background.ts';
import type { Logger } from '../base/telemetry/logger.ts';
import type { Metrics } from '../base/telemetry/metrics.ts';
import { accessSettings } from '../core/access/access-config.ts';
import { brokerSettings } from '../core/broker/broker-config.ts';
import { groupSettings } from '../core/broker/groups/group-config.ts';
import { registerStateMetrics } from '../core/broker/monitoring/state-memory.ts';
import { controllerSettings } from '../core/controller/controller-config.ts';
import { logSettings } from '../core/log/log-config.ts';
import type { LogDirectoryOwner } from '../core/log/log-directory.ts';
import type { RecoveryState } from '../core/log/recovery/recovery-progress.ts';
import { topicLogDefaultSettings } from '../core/log/topic-config.ts';
import { emptyImage, type MetadataImage } from '../core/metadata/image.ts';
import { quorumSettings } from '../core/quorum/quorum-config.ts';
import { tierSettings } from '../features/tiers/tier-config.ts';
import { allSettings } from './all-settings.ts';
import { ClusterSettings } from './cluster-settings.ts';
import { HealthMetric } from './health-metric.ts';
import { chargeConnections } from './listeners/connection-memory.ts';
import type { ServingNode } from './listeners/console-client.ts';
import type { Readiness } from './listeners/http.ts';
import { type ListenerPlan, planListeners } from './listeners/listener-plan.ts';
import { Listeners } from './listeners/listeners.ts';
import { MetadataNode } from './metadata-node.ts';
import type { NodeRoutes } from './peers/node-routes.ts';
import { PeerRefusals } from './peers/peer-refusals.ts';
import type { PeerServer } from './peers/peer-server.ts';
import { replicaReadiness } from './replica-readiness.ts';
import type { CheckedAccess } from './security/access-file.ts';
import { CertificateWatch } from './security/certificate-watch.ts';
import { NodeAccess } from './security/node-access.ts';
import { type ServerConfig, serverSettings } from './server-config.ts';
import {
  registerBrokerMetrics,
  registerNodeMetrics,
  registerQuorumMetrics,
} from './server-metrics.ts';
import { checkTogether, sharedSettings } from './setting-rules.ts';
import { DataDirectory } from './storage/data-directory.ts';
import { describeLog } from './storage/describe-log.ts';
import { checkMetadataAge } from './storage/metadata-age.ts';
import { openBucket } from './storage/remote-store.ts';
import { whyReplicasDoNotFit } from './storage/replica-room.ts';
import { NodeBroker } from './wiring/node-broker.ts';

export interface ServerOptions {
  /** The folder for all data of the node, as an absolute path. It is made if it is missing. */
  readonly dataDir: string;
  readonly settings: GivenSettings;
  /** The first users and rights, in place of `access.file`. */
  readonly firstAccess?: CheckedAccess | undefined;
  /** Threads of the pool that does file I/O; the flusher never takes the last two. */
  readonly ioThreads?: number;
  /** Aborts a start that waits for other nodes. The start rejects with the signal's reason. */
  readonly signal?: AbortSignal;
  /**
   * For a node that shares its process with others: closes its listeners at once, and hands nothing
   * over. The caller stops the timers, the disk and the transport that it gave to the node.
   */
  readonly killed?: AbortSignal;
  readonly onStarting?: ((server: Pick<Server, 'renewCertificates'>) => void) | undefined;
}

/** The components of a server beside its settings. Tests and simulations give their own. */
export interface ServerDeps {
  readonly env: Env;
  readonly transport: Transport;
  readonly logger: Logger;
  readonly metrics: Metrics;
  /** The bucket of tiered storage, in place of `remote.storage.url`. */
  readonly remoteStore?: Store | undefined;
  /**
   * Called once, when the disk has failed and its content is unknown. The node serves nothing any
   * more, and the process must end.
   */
  onFatal(error: unknown): void;
}

const DEFAULT_IO_THREADS = 4;
const ROOM_POLL_MS = 1_000;
/** How long a stop waits until the controller has taken the broker out of service. */
const LEAVE_MS = 2_000;
/** A stop waits at least this long for the disk. */
const MIN_CLOSE_MS = 10_000;

/** A node: controller and broker on one data directory, and their listeners. */
export class Server {
  readonly #config: ServerConfig;
  readonly #deps: ServerDeps;
  readonly #listeners: Listeners;
  readonly #onRefused: OnRefused;
  readonly #incarnationId: string;
  readonly #stopping = new AbortController();
  readonly #pauses: PauseWatch;
  readonly #clusterSettings: ClusterSettings;
  #data: DataDirectory | undefined;
  #broker: NodeBroker | undefined;
  /** Why the node is not ready; empty when it is. */
  #notReady: readonly string[] = ['starting'];
  #recovery: RecoveryState | undefined;
  #closing: Promise<void> | undefined;
  #isFailed = false;
  /** True once the node is to stop. A start that is under way then gives up. */
  #isEnding = false;
  #failure: unknown;
  #peers: PeerServer | undefined;
  #certificates: CertificateWatch | undefined;
  #metadata: MetadataNode | undefined;
  #access: NodeAccess | undefined;

  constructor(config: ServerConfig, settings: GivenSettings, deps: ServerDeps) {
    this.#config = config;
    this.#deps = deps;
    this.#clusterSettings = new ClusterSettings(config.nodeId, settings);
    this.#incarnationId = randomId(deps.env.random);
    const { sessionTimeoutMs } = parseSettings(controllerSettings, settings);
    this.#pauses = new PauseWatch(sessionTimeoutMs, deps.env);
    const refusals = new PeerRefusals(deps.env.clock, deps.logger, deps.metrics);
    this.#onRefused = (...refused) => refusals.note(...refused);
    const health = new HealthMetric({
      ...deps,
      ...deps.env,
      isReporter: () =>
        this.#notReady.length === 0 &&
        (this.#metadata!.replica.leaderId ?? config.nodeId) === config.nodeId,
      check: () => this.#checkHealth(),
    });
    this.#listeners = new Listeners(config, settings, {
      ...deps,
      onRefused: this.#onRefused,
      identity: () => this.#data!.identity,
      beforeScrape: () => health.refresh(),
      readiness: () => this.readiness,
      serving: () => this.#serving(),
      throwIfEnding: () => this.#throwIfEnding(),
    });
    registerNodeMetrics(deps.metrics, {
      nodeId: config.nodeId,
      isReady: () => this.readiness.ready,
      connections: () => ({
        grpc: this.#listeners.grpc?.connectionCount ?? 0,
        ...(this.#listeners.httpApi && { http: this.#listeners.httpApi.connectionCount }),
        kafka: this.#listeners.kafka?.connectionCount ?? 0,
        peer: this.#peers?.connectionCount ?? 0,
      }),
    });
  }

  /**
   * Starts a node; resolves when it serves.
   *
   * @throws SettingError for a setting that is unknown or not valid
   * @throws Error with a sentence that says what to do: the data directory is in use, belongs to
   * another node or cluster, or is damaged; a port is taken; a listener would be open to strangers
   */
  static async start(given: ServerOptions, deps: ServerDeps): Promise<Server> {
    const groups = Object.values(allSettings);
    const options = { ...given, settings: withoutUnitKeys(given.settings, groups) };
    // All settings are checked first, so that a node with a bad one leaves nothing on disk.
    checkUnknown(options.settings, groups);
    for (const group of groups) parseSettings(group, options.settings);
    const config = parseSettings(serverSettings, options.settings);
    for (const warning of checkTogether(options.settings, config.voters !== '')) {
      deps.logger.warn({ warning }, 'settings do not go together');
    }
    const server = new Server(config, options.settings, deps);
    options.onStarting?.({ renewCertificates: () => server.renewCertificates() });
    const { signal } = options;
    const end = (): void => {
      server.#endStart();
      server.#broker?.stop();
    };
    signal?.addEventListener('abort', end, { once: true });
    options.killed?.addEventListener('abort', () => server.#kill(), { once: true });
    try {
      signal?.throwIfAborted();
      await server.#start(options);
      signal?.throwIfAborted();
    } catch (error) {
      // The first error says more than those that follow from it.
      await server.close().catch(() => {});
      signal?.throwIfAborted();
      throw server.#failure ?? error;
    } finally {
      signal?.removeEventListener('abort', end);
    }
    return server;
  }

  /** `HOST:PORT` of the gRPC API. */
  get grpcAddress(): string {
    return this.#listeners.grpc?.address ?? '';
  }

  /** `HOST:PORT` of metrics and health; empty if there is none. */
  get httpAddress(): string {
    return this.#listeners.http?.address ?? '';
  }

  /** The URL of the HTTP API, without a path; empty if it is off. */
  get httpApiUrl(): string {
    return this.#listeners.httpApi?.url ?? '';
  }

  /** The URL of the console; empty if it is off. */
  get consoleUrl(): string {
    const scheme = this.#config.httpTlsCertFile === '' ? 'http' : 'https';
    return this.#listeners.console?.whyOff === '' ? `${scheme}://${this.httpAddress}/` : '';
  }

  /** `HOST:PORT` of each Kafka listener. */
  get kafkaAddresses(): readonly string[] {
    return this.#listeners.kafka?.addresses ?? [];
  }

  get clusterId(): string {
    return this.#data?.identity.clusterId ?? '';
  }

  get nodeId(): number {
    return this.#config.nodeId;
  }

  /** The metadata as this node knows them. */
  get image(): MetadataImage {
    return this.#broker?.image ?? emptyImage;
  }

  /** For simulations, which have no sockets for a Kafka listener. */
  get broker(): NodeBroker | undefined {
    return this.#broker;
  }

  /** Calls any node on behalf of a caller. Missing until the gRPC listener opens. */
  get routes(): NodeRoutes | undefined {
    return this.#listeners.routes;
  }

  /** Whether the node should get traffic, as `/readyz` tells it. */
  get readiness(): Readiness {
    const isStarted = this.#notReady.length === 0;
    const apart = this.#metadata?.apartFromCluster(isStarted) ?? [];
    const reasons = [...this.#notReady, ...apart];
    const recovery = this.#recovery;
    return {
      ready: reasons.length === 0,
      reasons,
      ...(isStarted && replicaReadiness(this.#broker!.services.replicas)),
      ...(recovery === undefined ? {} : { recovery }),
    };
  }

  /**
   * Stops in order: no new calls, open streams get their time, everything is flushed, and the data
   * directory is left so that the next start scans nothing.
   */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #start(options: ServerOptions): Promise<void> {
    const { env, logger, metrics } = this.#deps;
    const config = this.#config;
    const plan = await planListeners(config, options.settings, env.files, logger);
    const tierConfig = parseSettings(tierSettings, options.settings);
    const remoteStore =
      this.#deps.remoteStore ??
      (tierConfig.url === '' ? undefined : await openBucket(tierConfig, env, this.#deps.logger));
    const access = new NodeAccess(options.settings, this.#deps);
    this.#access = access;
    await access.open(options.firstAccess);
    const all = Object.values(plan.tls).filter((each) => each !== undefined);
    this.#certificates = new CertificateWatch(all, { ...env, logger, metrics });
    await this.#listeners.openHttp(plan, access.loginConfig);
    this.#throwIfEnding();
    this.#data = await DataDirectory.open(
      {
        path: options.dataDir,
        nodeId: nodeId(config.nodeId),
        clusterId: config.clusterId,
        hasPeers: plan.voters.size > 0,
        settings: options.settings,
        ioThreads: options.ioThreads ?? DEFAULT_IO_THREADS,
        pauseStats: this.#pauses,
      },
      env,
      logger,
      (error) => this.#fail(error),
    );
    this.#throwIfEnding();
    const { identity, stateBudget } = this.#data;
    registerStateMetrics(metrics, stateBudget);
    const metadata = await this.#openMetadata(plan, options.settings);
    this.#throwIfEnding();
    const { replica } = metadata;
    registerQuorumMetrics(metrics, replica, this.#data.quorum.storage);
    await metadata.enter(() => this.#broker, this.#pauses);
    await this.#clusterSettings.offer(metadata, this.#peers?.gate.whyNotEnforce);
    await access.applyFirst(metadata, identity);
    access.warnOfSlips(replica.image);
    await this.#awaitRoomForReplicas(metadata, stateBudget.heap.limitBytes);
    this.#throwIfEnding();
    const topicDefaults = parseSettings(topicLogDefaultSettings, options.settings);
    this.#notReady = ['recovering the logs'];
    // The metadata change while the logs are opened. The broker applies those changes when it
    // starts.
    const { image } = replica;
    const owner: LogDirectoryOwner = {
      describe: (partition, topicId) => describeLog(image, partition, topicId, topicDefaults),
      highWatermark: (log) => this.#broker?.deletableBelow(log) ?? log.logStartOffset,
      confirmedMs: () => this.#broker?.services.clusterTime.confirmedMs() ?? null,
      latestMs: () => this.#broker?.services.clusterTime.latestMs(),
      // Before the broker has the metadata, nobody knows of the queues.
      compactableBelow: (log) => this.#broker?.services.queues.compactionHolds.heldFrom(log) ?? 0,
      onFailure: (error) => this.#fail(error),
      onFlushStall: (stalledMs) => logger.warn({ stalledMs }, 'the disk does not answer'),
      onRecovery: (state) => {
        this.#recovery = state;
      },
    };
    const logs = await this.#data.openLogs(owner, metrics);
    this.#recovery = undefined;
    this.#throwIfEnding();
    checkMetadataAge(image, logs.logs());
    this.#broker = new NodeBroker(
      {
        config: parseSettings(brokerSettings, options.settings),
        nodeId: nodeId(config.nodeId),
        topicDefaults,
      },
      {
        ...env,
        controller: metadata.controller,
        quorum: metadata.controller,
        metadata: replica,
        events: metadata.events,
        unreachedPeers: () => this.#peers?.unreached ?? new Map(),
        consoleUrl: () => this.consoleUrl,
        settingProblems: () => [
          ...this.#clusterSettings.problems(replica.image),
          ...access.problems(replica.image, this.#config.nodeId),
        ],
        repairFindings: () => metadata.repairFindings(),
        logs,
        stateBudget,
        logger,
        metrics,
        accessConfig: access.accessConfig,
        loginConfig: access.loginConfig,
        audit: access.audit,
        whyNotEnforce: () => this.#peers?.gate.whyNotSwitch,
        background: makeBackground(logger, metrics),
        sessionTimeoutMs: parseSettings(controllerSettings, options.settings).sessionTimeoutMs,
        pauseStats: this.#pauses,
        tierConfig,
        remoteStore,
        groupConfig: parseSettings(groupSettings, options.settings),
        settings: lazySettingValues(Object.values(allSettings), options.settings),
        connect: (to) => this.#peers?.channels.connect(to),
        onReplaced: (error) => this.#end('another process runs under its node id', error),
      },
    );
    await this.#listeners.open(plan, this.#broker, this.#peers?.relayChannels);
    this.#throwIfEnding();
    const advertised = parseAddress(config.grpcAdvertisedListener || this.grpcAddress);
    await this.#broker.start({
      incarnationId: this.#incarnationId,
      directoryId: identity.directoryId,
      rack: config.rack,
      machine: config.machine,
      ...advertised,
      listeners: this.#listeners.kafka?.advertised ?? [],
      peerAddress: this.#peers?.advertisedAddress ?? '',
      features: supportedFeatures,
      previousBrokerEpoch: metadata.previousBrokerEpoch,
      lossyTopics: logs.lossyTopics,
      isFenced: this.#peers !== undefined,
    });
    logs.markLossReported();
    // The disk may have failed during the registration. Then the node must not report that it is
    // ready.
    this.#throwIfEnding();
    this.#listeners.begin();
    registerBrokerMetrics(metrics, this.#broker);
    const { signal } = this.#stopping;
    chargeConnections(stateBudget, () => this.#listeners.connectionCount, env.timers, signal);
    if (this.#peers !== undefined) this.#pauses.start();
    this.#notReady = [];
  }

  /** A node with too little memory for its logs still votes, so that the others can purge topics. */
  async #awaitRoomForReplicas(metadata: MetadataNode, limitBytes: number): Promise<void> {
    const { env, logger } = this.#deps;
    for (let isFirst = true; ; isFirst = false) {
      const { image } = metadata.replica;
      const lack = whyReplicasDoNotFit(image, nodeId(this.nodeId), limitBytes);
      if (lack === undefined) return;
      if (image.brokers.size <= 1) throw new Error(lack);
      const reason = `${lack}, or purge topics through another node`;
      if (isFirst) logger.error({ reason }, 'this node only votes, and does not open its logs');
      this.#notReady = [reason];
      await delay(ROOM_POLL_MS, env.timers, metadata.closing);
    }
  }

  /**
   * Makes a running start open nothing more, and stop waiting for other nodes. Its resources are
   * closed only after it has ended, as it may be opening one right now.
   */
  #endStart(): void {
    this.#isEnding = true;
    this.#metadata?.giveUp();
  }

  #kill(): void {
    this.#endStart();
    void Promise.all([this.#listeners.close(0), this.#listeners.http?.close()]);
  }

  /** A start calls this after each `await`. */
  #throwIfEnding(): void {
    if (this.#isEnding) throw new Error('the start was ended');
  }

  async #openMetadata(
    { voters, tls }: ListenerPlan,
    settings: GivenSettings,
  ): Promise<MetadataNode> {
    const { env, transport, logger } = this.#deps;
    if (voters.size > 0) {
      const {
        peerListener: listener,
        peerAdvertisedListener: advertised,
        clusterId,
      } = this.#config;
      const { heartbeatIntervalMs } = parseSettings(quorumSettings, settings);
      const { accessConfig, loginConfig } = this.#access!;
      this.#notReady = ['waiting for the other nodes'];
      // A node without peers starts faster without this module.
      const { PeerServer } = await import('./peers/peer-server.ts');
      this.#peers = new PeerServer(
        this.#data!,
        {
          voters,
          listener,
          advertised,
          clusterId,
          heartbeatIntervalMs,
          tls: tls.peer,
          gate: {
            ...this.#config,
            clientTls: [tls.grpc, tls.kafka],
            ownMode: accessConfig.mode,
            ...loginConfig,
          },
          incarnationId: this.#incarnationId,
          diskFreeMinBytes: parseSettings(logSettings, settings).diskFreeMinBytes,
          settings: sharedSettings(settings),
        },
        {
          env,
          transport,
          logger,
          onRefused: this.#onRefused,
          grpcHandlers: () => this.#listeners.grpcApi?.handlers,
          grpcLimits: () => this.#listeners.grpcLimits,
          endStart: (reason, error) => this.#end(reason, error),
        },
      );
    }
    const config = parseSettings(controllerSettings, settings);
    this.#metadata = new MetadataNode(
      this.#data!,
      {
        config: { ...config, access: parseSettings(accessSettings, settings) },
        file: this.#clusterSettings,
      },
      env,
      logger,
      this.#peers,
    );
    return this.#metadata;
  }

  #serving(): ServingNode | string {
    if (this.#notReady.length > 0) return this.readiness.reasons.join('; ');
    return { broker: this.#broker!, routes: this.#listeners.routes! };
  }

  async #checkHealth(): Promise<readonly Problem[]> {
    const signal = this.#stopping.signal;
    const client = await this.routes!.openClient(nodeCaller);
    try {
      return (await client.admin().checkHealth({ signal })).problems;
    } catch (error) {
      if (signal.aborted) return [];
      throw error;
    } finally {
      await client.close();
    }
  }

  async renewCertificates(): Promise<void> {
    await this.#certificates?.renew();
  }

  async #close(): Promise<void> {
    this.#stopping.abort();
    this.#certificates?.close();
    this.#pauses.stop();
    const wasReady = this.#notReady.length === 0;
    if (!this.#isFailed) this.#notReady = ['stopping'];
    // Only a caller that can go on at another node gains by the wait.
    await this.#listeners.closeGateway(wasReady && this.#peers !== undefined);
    if (wasReady) await this.#leaveCluster();
    this.#listeners.stop();
    await this.#listeners.close(wasReady ? this.#config.shutdownTimeoutMs : 0);
    this.#broker?.stop();
    await this.#listeners.console?.close();
    await this.#metadata?.close();
    await this.#access?.close();
    try {
      if (!(await this.#closeData())) return;
    } finally {
      await this.#listeners.http?.close();
    }
    if (wasReady) this.#deps.logger.info({}, 'stopped');
  }

  /** Hands the partitions that this node leads to others first, if there are any. */
  async #leaveCluster(): Promise<void> {
    await this.#broker?.leave(LEAVE_MS);
    await this.#metadata?.handOver();
  }

  /** Returns false if the disk does not finish in time, as an fsync can hang for ever. */
  async #closeData(): Promise<boolean> {
    const limitMs = Math.max(this.#config.shutdownTimeoutMs, MIN_CLOSE_MS);
    const close = () => Promise.resolve(this.#data?.close()).then(() => true);
    if (await withTimeout(limitMs, this.#deps.env.timers, close, false)) return true;
    this.#deps.logger.error(
      { waitedMs: limitMs },
      'stopped without the disk, which does not answer: the next start recovers the logs',
    );
    return false;
  }

  #fail(error: unknown): void {
    this.#end('the disk failed', error);
  }

  #end(reason: string, error: unknown): void {
    if (this.#isFailed) return;
    this.#isFailed = true;
    this.#failure = error;
    this.#notReady = [reason];
    this.#broker?.storageFailed();
    this.#endStart();
    this.#listeners.stop();
    this.#deps.logger.error({ err: error }, 'the node cannot go on');
    this.#deps.onFatal(error);
  }
}
