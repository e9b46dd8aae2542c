import type { BrokerApi } from '../../api/broker-api.ts';
import type { KafkaConfig } from '../../api/kafka/kafka-config.ts';
import { KafkaConnections } from '../../api/kafka/kafka-connections.ts';
import { KafkaListener, type ListenerTls } from '../../api/kafka/kafka-listener.ts';
import { endpointsOf } from '../../api/kafka/listener-endpoints.ts';
import type { Env } from '../../base/env/ports.ts';
import { nodeCaller } from '../../base/model/caller.ts';
import type { TlsConnections } from '../../base/rpc/tls/tls-connections.ts';
import type { BrokerListener } from '../../core/metadata/metadata-records.ts';
import type { KafkaListenerPlan } from './kafka-listeners.ts';
import { listening } from './listening.ts';

export interface KafkaServerDeps {
  readonly env: Env;
  readonly broker: BrokerApi;
  readonly config: KafkaConfig;
  readonly tlsConnections?: TlsConnections;
  onRefused(reason: string, peer: string, detail?: string): void;
}

/**
 * The Kafka API with all its listeners. They open before the broker registers, as the registration
 * holds their addresses. Clients wait until `begin`, when the broker knows the metadata.
 */
export class KafkaServer {
  readonly #deps: KafkaServerDeps;
  readonly #connections: KafkaConnections;
  readonly #listeners: KafkaListener[] = [];
  readonly #advertised: BrokerListener[] = [];
  readonly #begun = Promise.withResolvers<void>();

  private constructor(deps: KafkaServerDeps) {
    this.#deps = deps;
    this.#connections = new KafkaConnections({ ...deps.env, onRefused: deps.onRefused });
  }

  /** Opens all listeners, or closes them again and rejects. */
  static async open(
    plans: readonly KafkaListenerPlan[],
    tls: ListenerTls | undefined,
    deps: KafkaServerDeps,
  ): Promise<KafkaServer> {
    const server = new KafkaServer(deps);
    try {
      for (const plan of plans) await server.#listen(plan, tls);
    } catch (error) {
      await server.close(0);
      throw error;
    }
    return server;
  }

  /** `HOST:PORT` of every listener, in the order of the settings. */
  get addresses(): string[] {
    return this.#listeners.map(({ text }) => text);
  }

  /** Where clients find this broker, for its registration. */
  get advertised(): readonly BrokerListener[] {
    return this.#advertised;
  }

  get connectionCount(): number {
    return this.#listeners.reduce((sum, { connectionCount }) => sum + connectionCount, 0);
  }

  /** Starts to serve clients. */
  begin(): void {
    this.#begun.resolve();
  }

  /** Resolves when all requests are answered, or after `timeoutMs`. */
  async close(timeoutMs: number): Promise<void> {
    this.#connections.stop();
    const closed = Promise.all(this.#listeners.map((listener) => listener.close()));
    const destroy = (): void => {
      for (const listener of this.#listeners) listener.destroy();
    };
    const timer = timeoutMs > 0 ? this.#deps.env.timers.after(timeoutMs, destroy) : null;
    if (timer === null) destroy();
    await closed;
    timer?.cancel();
  }

  async #listen(plan: KafkaListenerPlan, tls: ListenerTls | undefined): Promise<void> {
    const { broker, config, tlsConnections, onRefused } = this.#deps;
    const { name, isTls, isSasl } = plan;
    const { describeCluster } = broker.as(nodeCaller);
    const begun = this.#begun.promise;
    const opening = KafkaListener.listen(
      plan.address,
      this.#connections,
      {
        broker,
        config,
        needsSasl: isSasl,
        endpoints: (departed) => endpointsOf(describeCluster().brokers, name, departed),
      },
      { onRefused, begun, tlsConnections, ...(isTls && tls !== undefined ? { tls } : {}) },
    );
    const listener = await listening('kafka.listeners', plan.address, opening);
    this.#listeners.push(listener);
    const address = plan.advertised ?? listener.address;
    const securityProtocol = (isSasl ? 'SASL_' : '') + (isTls ? 'SSL' : 'PLAINTEXT');
    this.#advertised.push({ name, ...address, securityProtocol });
  }
}
