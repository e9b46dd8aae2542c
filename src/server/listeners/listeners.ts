import { gatewaySettings } from '../../api/gateway/gateway-config.ts';
import { GrpcApi } from '../../api/grpc/grpc-api.ts';
import { grpcSettings } from '../../api/grpc/grpc-config.ts';
import { LoginGate } from '../../api/grpc/login-gate.ts';
import { httpApiSettings } from '../../api/http/http-config.ts';
import { kafkaSettings } from '../../api/kafka/kafka-config.ts';
import { type GivenSettings, parseSettings } from '../../base/config/parse-settings.ts';
import type { Env } from '../../base/env/ports.ts';
import { checkIdentity } from '../../base/rpc/identity.ts';
import type { NodeChannels } from '../../base/rpc/node-channels.ts';
import { TlsConnections } from '../../base/rpc/tls/tls-connections.ts';
import type {
  CallLimits,
  Listener,
  ListenOptions,
  OnRefused,
  ServerHandlers,
  Transport,
} from '../../base/rpc/transport.ts';
import type { Logger } from '../../base/telemetry/logger.ts';
import type { Metrics } from '../../base/telemetry/metrics.ts';
import { topicLogDefaultSettings } from '../../core/log/topic-config.ts';
import type { LoginConfig } from '../../core/login/login-config.ts';
import { consoleSettings } from '../../tools/console/console-config.ts';
import { Forwarder } from '../peers/forwarder.ts';
import { NodeRoutes } from '../peers/node-routes.ts';
import type { ServerConfig } from '../server-config.ts';
import { SERVER_VERSION } from '../version.ts';
import type { NodeBroker } from '../wiring/node-broker.ts';
import { streamAccountsOf } from './connection-memory.ts';
import type { ServingNode } from './console-client.ts';
import { ConsoleHandler } from './console-handler.ts';
import { type HttpEndpoint, type Readiness, serveHttp } from './http.ts';
import type { HttpApiListener } from './http-api-listener.ts';
import type { KafkaServer } from './kafka-server.ts';
import type { ListenerPlan } from './listener-plan.ts';
import { mustKnowCallers } from './listener-policy.ts';
import { listening } from './listening.ts';
import { RecordCalls } from './record-calls.ts';
import { refusalOfScrape } from './scrape-login.ts';

export interface ListenersDeps {
  readonly env: Env;
  readonly transport: Transport;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly onRefused: OnRefused;
  /** Asked only while the gRPC listener is open. */
  identity(): { readonly clusterId: string; readonly nodeId: number };
  beforeScrape(): Promise<void>;
  readiness(): Readiness;
  /** The node if it serves, and otherwise why it does not. */
  serving(): ServingNode | string;
  /** Called after each `await` of a start. */
  throwIfEnding(): void;
}

/** A node's listeners for clients and operators. `Server` says when each step is due. */
export class Listeners {
  http: HttpEndpoint | undefined;
  console: ConsoleHandler | undefined;
  grpc: Listener | undefined;
  httpApi: HttpApiListener | undefined;
  kafka: KafkaServer | undefined;
  /** The relay serves its handlers, too, within these limits. */
  grpcApi: GrpcApi | undefined;
  grpcLimits: CallLimits | undefined;
  routes: NodeRoutes | undefined;
  readonly #config: ServerConfig;
  readonly #settings: GivenSettings;
  readonly #deps: ListenersDeps;
  #recordCalls: RecordCalls | undefined;
  #forwarder: Forwarder | undefined;

  constructor(config: ServerConfig, settings: GivenSettings, deps: ListenersDeps) {
    this.#config = config;
    this.#settings = settings;
    this.#deps = deps;
  }

  /** Of all listeners for records. */
  get connectionCount(): number {
    const all = [this.grpc, this.httpApi, this.kafka];
    return all.reduce((sum, each) => sum + (each?.connectionCount ?? 0), 0);
  }

  /** Health, metrics and the console answer while the node starts. */
  async openHttp({ tls }: ListenerPlan, loginConfig: LoginConfig): Promise<void> {
    const { httpListener, insecure, httpInsecure } = this.#config;
    if (httpListener === '') return;
    const { env, metrics, logger, beforeScrape, readiness, serving } = this.#deps;
    this.console = new ConsoleHandler(
      { ...this.#config, ...parseSettings(consoleSettings, this.#settings) },
      { env, logger, serving },
    );
    const isOpen = insecure || httpInsecure;
    await this.console.open(loginConfig);
    const endpoint = serveHttp(httpListener, {
      metrics,
      beforeScrape,
      readiness,
      logger,
      console: this.console,
      tls: tls.http,
      isShared: this.console.hasTls,
      refusalOfScrape: isOpen ? undefined : (request) => refusalOfScrape(request, serving()),
    });
    this.http = await listening('http.listener', httpListener, endpoint);
  }

  /** Opens the listeners for records. Their calls wait until `begin`. */
  async open(
    plan: ListenerPlan,
    broker: NodeBroker,
    peers: NodeChannels | undefined,
  ): Promise<void> {
    const { env, onRefused } = this.#deps;
    const tlsConnections = new TlsConnections(
      broker.services.stateBudget.tls,
      env.timers,
      onRefused,
    );
    const options = await this.#openGrpc(plan, broker, peers, tlsConnections);
    await this.#openHttpApi(options, broker);
    await this.#openKafka(plan, broker, tlsConnections);
  }

  begin(): void {
    this.grpcApi?.begin();
    this.kafka?.begin();
    this.grpc?.setServing(true);
  }

  /** Ends the members and workers of the gateway. With `drains` their callers may finish first. */
  async closeGateway(drains: boolean): Promise<void> {
    await this.#recordCalls?.close({ drains });
  }

  /** Refuses new gRPC calls, and ends each stream when what it has sent is answered. */
  stop(): void {
    this.grpc?.setServing(false);
    this.grpcApi?.stop();
    this.#forwarder?.stop();
  }

  /** Closes what `open` has opened. */
  async close(maxWaitMs: number): Promise<void> {
    await Promise.all([this.kafka, this.grpc, this.httpApi].map((each) => each?.close(maxWaitMs)));
  }

  async #openGrpc(
    { tls: { grpc: tls }, proxies }: ListenerPlan,
    broker: NodeBroker,
    peers: NodeChannels | undefined,
    tlsConnections: TlsConnections,
  ): Promise<ListenOptions> {
    const { env, transport, logger, onRefused } = this.#deps;
    const { grpcListener, insecure, tlsMode, tlsClientAuth } = this.#config;
    const grpc = parseSettings(grpcSettings, this.#settings);
    const { memory } = broker.api;
    const facts = {
      serverVersion: SERVER_VERSION,
      demandsLogin: mustKnowCallers(grpcListener, insecure),
    };
    const api = new GrpcApi(grpc, env, broker.api, facts, onRefused);
    const routes = new NodeRoutes({
      env,
      logger,
      broker,
      handlers: api.handlers,
      maxMessageBytes: grpc.maxMessageBytes,
      peers,
    });
    this.grpcApi = api;
    const streams = streamAccountsOf(broker.services.stateBudget);
    this.grpcLimits = { ...grpc, memory, streams, onRefused };
    this.routes = routes;
    this.#recordCalls = new RecordCalls(api, parseSettings(gatewaySettings, this.#settings), {
      env,
      logger,
      routes,
      broker,
      topicDefaults: parseSettings(topicLogDefaultSettings, this.#settings),
    });
    this.#forwarder = new Forwarder({ nodeId: broker.nodeId, routes, timers: env.timers, memory });
    const handlers: ServerHandlers = {
      ...this.#forwarder.around(api.handlers),
      admit: (call) => {
        checkIdentity(this.#deps.identity(), call, onRefused);
        return api.handlers.admit?.(proxies.callerOf(call));
      },
    };
    const options: ListenOptions = {
      ...grpc,
      ...this.grpcLimits,
      proxies,
      tlsConnections,
      takesPlain: tlsMode === 'optional',
      isCertificateOptional: tlsClientAuth === 'requested',
      reflection: grpc.reflectionEnabled,
      ...(tls === undefined ? {} : { tls }),
    };
    const listener = transport.listen(grpcListener, handlers, options);
    this.grpc = await listening('grpc.listener', grpcListener, listener);
    return options;
  }

  async #openHttpApi(options: ListenOptions, broker: NodeBroker): Promise<void> {
    const config = parseSettings(httpApiSettings, this.#settings);
    if (config.listener === '') return;
    const { openHttpApi } = await import('./http-api-listener.ts');
    const { env, logger, onRefused, throwIfEnding } = this.#deps;
    throwIfEnding();
    const { grpcListener, insecure } = this.#config;
    const { logins, quotas } = broker.api;
    // On loopback, too, it lets in nobody whom the gRPC listener would refuse.
    const gate = new LoginGate(
      [grpcListener, config.listener].some((each) => mustKnowCallers(each, insecure)),
      { ...env, logins, quotas, onRefused, listener: 'http' },
    );
    this.httpApi = await openHttpApi(config, options, {
      ...env,
      logger,
      handlers: this.grpcApi!.handlers.unary,
      admit: (call) => gate.admit(call),
    });
  }

  async #openKafka(
    { kafka: plans, tls }: ListenerPlan,
    broker: NodeBroker,
    tlsConnections: TlsConnections,
  ): Promise<void> {
    if (plans.length === 0) return;
    const { env, onRefused } = this.#deps;
    const { KafkaServer } = await import('./kafka-server.ts');
    const config = parseSettings(kafkaSettings, this.#settings);
    this.kafka = await KafkaServer.open(plans, tls.kafka, {
      env,
      broker: broker.api,
      config,
      tlsConnections,
      onRefused,
    });
  }
}
