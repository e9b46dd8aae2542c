import { resolve } from 'node:path';
import { memoryEnv } from '../base/env/memory-env.ts';
import { nodeEnv } from '../base/env/node-env.ts';
import type { Env } from '../base/env/ports.ts';
import { GrpcTransport } from '../base/rpc/grpc/grpc-transport.ts';
import { noMetrics } from '../base/telemetry/no-metrics.ts';
import { unfailingLogger } from '../base/telemetry/unfailing-logger.ts';
import type { Client, ConnectOptions } from '../client/api/client.ts';
import { onlyKnownIfAny } from '../client/options.ts';
import { Server } from '../server/server.ts';
import { type CaughtUpOptions, caughtUp } from './caught-up.ts';
import { KafkaReaders } from './kafka-readers.ts';
import { adminAuthOf, testAccess } from './test-access.ts';
import { TestClients } from './test-clients.ts';
import { type SkipOptions, TestClock } from './test-clock.ts';
import { testLogger } from './test-logger.ts';
import {
  type AdminAuth,
  adminTarget,
  createResources,
  settingTexts,
  type TestOptions,
  testSettings,
  topicSpecs,
} from './test-options.ts';

/** Options of `startBroker`. */
export interface TestBrokerOptions extends TestOptions {
  /** The data directory, as for a daemon. Without it the data is in memory and lost on close. */
  readonly dataDir?: string;
  /** `HOST:PORT` of the gRPC API; any free port of the loopback if left out. */
  readonly grpc?: string;
  /** `HOST:PORT` for Kafka clients, port 0 for any free one; no Kafka listener if left out. */
  readonly kafka?: string;
}

/** Not `Server`, so that the types of `varve/testing` do not need those of the whole server. */
interface RunningServer {
  readonly grpcAddress: string;
  readonly kafkaAddresses: readonly string[];
  readonly httpApiUrl: string;
  close(): Promise<void>;
}

/** A broker inside this process: the same code as the daemon, on a real port. */
export class TestBroker implements AsyncDisposable {
  readonly #server: RunningServer;
  readonly #adminAuth: AdminAuth | undefined;
  readonly #clients: TestClients;
  readonly #clock: TestClock;
  readonly #readers: KafkaReaders;
  #isClosed = false;

  /** @internal Use `startBroker`. */
  constructor(
    server: RunningServer,
    clock: TestClock,
    readers: KafkaReaders,
    adminAuth?: AdminAuth,
  ) {
    this.#clock = clock;
    this.#readers = readers;
    this.#clients = new TestClients(clock.join());
    this.#server = server;
    this.#adminAuth = adminAuth;
  }

  /** For `connect({ auth })`: a user that may do everything. Only with `users` or `grants`. */
  get adminAuth(): AdminAuth {
    return adminAuthOf(this.#adminAuth);
  }

  /** `HOST:PORT` for `connect({ brokers: [address] })`. */
  get address(): string {
    return this.#server.grpcAddress;
  }

  /** `HOST:PORT` for Kafka clients; empty if there is no such listener. */
  get kafkaAddress(): string {
    return this.#server.kafkaAddresses[0] ?? '';
  }

  /** `http://HOST:PORT` of the HTTP API; empty without the option `httpApi`. */
  get httpApiUrl(): string {
    return this.#server.httpApiUrl;
  }

  /**
   * A client of this broker, for the caller to close. It keeps the process alive only until the
   * broker is closed.
   */
  connect(options: Omit<ConnectOptions, 'brokers'> = {}): Promise<Client> {
    return this.#clients.connect({ ...options, brokers: [this.address] });
  }

  /** Resolves when a group has committed all records that its topics have now, or a queue has no job. */
  caughtUp(group: string, options: CaughtUpOptions = {}): Promise<void> {
    return caughtUp(adminTarget([this.address], this.#adminAuth), this.#readers, group, options);
  }

  /**
   * Moves the clock forward, also for the clients from `connect`. Delays, retries, cron and retention
   * become due, while sessions and locks stay. It does not wait for handlers: use `caughtUp` next.
   */
  async skip(ms: number, options?: SkipOptions): Promise<void> {
    if (this.#isClosed) throw new Error('the broker is closed');
    await this.#clock.skip(ms, options);
  }

  /** `Date.now()` plus all skips. */
  now(): number {
    return this.#clock.now();
  }

  /** Stops the broker; resolves when its port and its folder are free again. */
  close(): Promise<void> {
    this.#isClosed = true;
    this.#clock.close();
    return this.#server.close().finally(() => this.#clients.release());
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

/**
 * Starts a broker inside this process, in milliseconds: for tests.
 *
 * ```ts
 * await using broker = await startBroker({ topics: { orders: 3 } });
 * const client = await broker.connect();
 * ```
 *
 * @throws Error if the folder is in use or is not this broker's, or a setting or a topic is not
 *   valid
 */
export async function startBroker(options: TestBrokerOptions = {}): Promise<TestBroker> {
  const logger = unfailingLogger(options.logger ?? testLogger());
  onlyKnownIfAny('`startBroker`', options, {
    topics: true,
    apply: true,
    users: true,
    grants: true,
    httpApi: true,
    settings: true,
    logger: true,
    dataDir: true,
    grpc: true,
    kafka: true,
  });
  const topics = topicSpecs(options.topics);
  const access = testAccess(options);
  const { kafka = '' } = options;
  const grpc = options.grpc ?? '127.0.0.1:0';
  for (const [name, address] of Object.entries({ grpc, kafka })) {
    if (typeof address !== 'string')
      throw new Error(`\`${name}\` must be an address such as '127.0.0.1:0', not ${address}`);
  }
  const clock = new TestClock();
  const machine = options.dataDir === undefined ? memoryEnv() : nodeEnv();
  const env: Env = { ...machine, clock: clock.join() };
  const onUnexpectedError = (err: unknown): void => logger.error({ err }, 'unexpected error');
  const settings = {
    ...testSettings,
    'grpc.listener': grpc,
    'kafka.listeners': access && /^[^/]+$/.test(kafka) ? `SASL_PLAINTEXT://${kafka}` : kafka,
    ...settingTexts(options),
    ...access?.settings,
  };
  const server = await Server.start(
    {
      dataDir: resolve(options.dataDir ?? '/varve'),
      settings: new Map(Object.entries(settings)),
      // The folder may be that of an earlier start, with other passwords.
      firstAccess: access && { ...access.firstAccess, revision: 'next' },
    },
    {
      env,
      transport: new GrpcTransport({ onUnexpectedError }, env),
      logger,
      metrics: noMetrics,
      // Reported by the server itself; every call is refused from then on.
      onFatal: () => {},
    },
  );
  const readers = new KafkaReaders();
  if (server.broker) server.broker.services.meters.observer = readers;
  try {
    await createResources(adminTarget([server.grpcAddress], access?.adminAuth), topics, options);
  } catch (error) {
    await server.close();
    throw error;
  }
  return new TestBroker(server, clock, readers, access?.adminAuth);
}
