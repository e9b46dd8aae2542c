import type { TlsOptions, Transport } from '../base/rpc/transport.ts';
import { silentLogger } from '../base/telemetry/logger.ts';
import { createAdmin } from './admin/admin.ts';
import { AdminCalls } from './admin/admin-calls.ts';
import { QueueAdmin } from './admin/queue-admin.ts';
import type { Admin } from './api/admin.ts';
import type { CloseOptions, Running } from './api/calls.ts';
import type * as api from './api/client.ts';
import type { ClientOptions } from './api/client.ts';
import type { ConsumerOptions } from './api/consumer.ts';
import type { GroupConsumerOptions } from './api/group.ts';
import type { FindOptions, KeyedOptions, StoreOptions } from './api/keys.ts';
import type { Pipeline, PipelineHandler, PipelineOptions } from './api/pipeline.ts';
import type { ProducerOptions } from './api/producer.ts';
import type {
  NamedProjectionOptions,
  ProjectionOptions,
  RewindOptions,
  RewoundPartition,
} from './api/projection.ts';
import type { QueueOptions } from './api/queue.ts';
import type { ConsumerRecord } from './api/records.ts';
import type { ReplayOptions } from './api/replay.ts';
import type { RequesterOptions } from './api/requester.ts';
import type { InputOf, OutputOf, Serialization } from './api/serialization.ts';
import type { TransactionalProducerOptions } from './api/transaction.ts';
import type { AnyRecord, ClientEnv } from './client-env.ts';
import { Closing } from './closing.ts';
import { BrokerChannels } from './cluster/broker-channels.ts';
import type { HostNode } from './cluster/broker-routes.ts';
import { withLogin } from './cluster/client-login.ts';
import { ClusterMetadata } from './cluster/cluster-metadata.ts';
import { LeaderCalls } from './cluster/leader-calls.ts';
import { Consumer, type ConsumerDeps } from './consumer/consumer.ts';
import { EventLoopYielder } from './consumer/event-loop-yielder.ts';
import { OffsetLookup } from './consumer/offset-lookup.ts';
import { argumentError, closedError } from './errors.ts';
import { Election } from './group/election.ts';
import { GroupConsumer } from './group/group-consumer.ts';
import type { GroupDeps } from './group/group-start.ts';
import { EventStore } from './keys/event-store.ts';
import { findByKey, findNames } from './keys/find-by-key.ts';
import { KeyClient } from './keys/key-client.ts';
import { KeyedTopic, type KeyIndex } from './keys/keyed-topic.ts';
import { Table } from './keys/table.ts';
import { closeWith, milliseconds, onlyKnown } from './options.ts';
import type { ProducerDeps } from './producer/outbox.ts';
import { Producer } from './producer/producer.ts';
import { ProducerHosts } from './producer/producer-hosts.ts';
import type { ProducerLimits } from './producer/producer-options.ts';
import { Queue } from './queue/queue.ts';
import { DatabaseProjection } from './replay/database-projection.ts';
import type { NamedOptions } from './replay/elected-writer.ts';
import { applyAppend, Projection, type ProjectionDeps } from './replay/projection.ts';
import { Replay, type ReplayDeps } from './replay/replay.ts';
import { rewindProjection } from './replay/rewind.ts';
import { Requester } from './request/requester.ts';
import { RunningPipeline } from './transaction/pipeline.ts';
import type { AnyPipelineOptions } from './transaction/pipeline-options.ts';
import { isInTransactionOf, TransactionalProducer } from './transaction/transactional-producer.ts';
import type { ClientLogger } from './warnings.ts';

/** The environment and the transport that a client runs on. */
export interface ClientPorts {
  readonly env: ClientEnv;
  readonly transport: Pick<Transport, 'connect'>;
  readonly tls?: TlsOptions | undefined;
  readonly host?: HostNode;
  readonly takesAnyCluster?: boolean | undefined;
}

const METADATA_MAX_AGE_MS = 60_000;
const FIRST_CALL_TIMEOUT_MS = 10_000;
/** The size of a message without its batch. */
const MESSAGE_OVERHEAD_BYTES = 4096;

type Reading = Pick<ConsumerDeps, 'isMerged' | 'group'>;

/** Producers and consumers. */
interface Closable {
  close(options?: CloseOptions): Promise<void>;
}

/** The connections of a client, for the parts of this package that have calls of their own. */
export let channelsOf: (client: api.Client) => BrokerChannels;

export type ClientDeps = GroupDeps & { readonly keys: KeyClient };

/** For a node that drives members, readers and appends itself. It must close those that it makes. */
export let partsOf: (client: api.Client) => ClientDeps;

class Client implements api.Client {
  readonly #env: ClientEnv;
  readonly #clientId: string | undefined;
  readonly #channels: BrokerChannels;
  readonly #metadata: ClusterMetadata;
  readonly #logger: ClientLogger;
  readonly #limits: ProducerLimits;
  readonly #leaders: LeaderCalls;
  readonly #admin: Admin;
  readonly #yielder: EventLoopYielder;
  readonly #producerHosts: ProducerHosts;
  /** Without the producers that rest, so that the application can drop those. */
  readonly #open = new Set<Closable>();
  #keys: KeyClient | undefined;
  #replies: Producer | undefined;
  #isClosed = false;
  readonly #closing = new Closing();

  static {
    channelsOf = (client) => (client as Client).#channels;
    partsOf = (given) => {
      const client = given as Client;
      return {
        ...client.#consumerDeps(() => {}),
        admin: client.#admin,
        keys: client.#keyClient(),
      };
    };
  }

  /** `openClient` makes clients. */
  constructor(
    limits: ProducerLimits,
    env: ClientEnv,
    deps: {
      channels: BrokerChannels;
      metadata: ClusterMetadata;
      logger: ClientLogger;
      clientId: string | undefined;
    },
  ) {
    this.#limits = limits;
    this.#env = env;
    this.#clientId = deps.clientId;
    this.#channels = deps.channels;
    this.#metadata = deps.metadata;
    this.#logger = deps.logger;
    this.#yielder = new EventLoopYielder(env);
    this.#producerHosts = new ProducerHosts(env.clock, deps.logger);
    this.#leaders = new LeaderCalls(env, deps.channels, deps.metadata);
    this.#admin = createAdmin(
      new AdminCalls(limits.requestTimeoutMs, env, deps.channels, this.#leaders, deps.logger),
      new QueueAdmin(limits.requestTimeoutMs, env, deps.channels, this, deps.logger),
    );
  }

  producer<K extends Serialization = 'bytes', V extends Serialization = 'bytes'>(
    options: TransactionalProducerOptions<K, V>,
  ): TransactionalProducer<K, V>;
  producer<K extends Serialization = 'bytes', V extends Serialization = 'bytes'>(
    options?: ProducerOptions<K, V>,
  ): Producer<K, V>;
  producer<K extends Serialization, V extends Serialization>(
    options: ProducerOptions<K, V> | TransactionalProducerOptions<K, V> = {},
  ): Producer<K, V> | TransactionalProducer<K, V> {
    if (isTransactional(options))
      return this.#track(
        (onClosed) => new TransactionalProducer(options, this.#env, this.#producerDeps(onClosed)),
      );
    if (this.#isClosed) throw closedError('client');
    const hold = (): void => {
      if (this.#isClosed) throw closedError('producer');
      this.#open.add(producer);
    };
    const drop = (): void => void this.#open.delete(producer);
    const deps = { ...this.#producerDeps(drop), host: this.#producerHosts.add(hold, drop) };
    const producer: Producer<K, V> = new Producer(options, this.#env, deps);
    return producer;
  }

  pipeline<
    K extends Serialization = 'bytes',
    V extends Serialization = 'bytes',
    OutK extends Serialization = K,
    OutV extends Serialization = V,
  >(
    options: PipelineOptions<K, V, OutK, OutV>,
    handler: PipelineHandler<
      ConsumerRecord<OutputOf<K>, OutputOf<V>>,
      InputOf<OutK>,
      InputOf<OutV>
    >,
  ): Pipeline {
    return this.#track((onClosed) => {
      const deps = {
        ...this.#consumerDeps(onClosed),
        admin: this.#admin,
        limits: this.#limits,
        logger: this.#logger.child({ component: 'pipeline' }),
      };
      const any = handler as PipelineHandler<AnyRecord, unknown, unknown>;
      return new RunningPipeline(options as AnyPipelineOptions, any, this.#env, deps);
    }).handle;
  }

  startPipeline<
    K extends Serialization = 'bytes',
    V extends Serialization = 'bytes',
    OutK extends Serialization = K,
    OutV extends Serialization = V,
  >(
    options: PipelineOptions<K, V, OutK, OutV>,
    handler: PipelineHandler<
      ConsumerRecord<OutputOf<K>, OutputOf<V>>,
      InputOf<OutK>,
      InputOf<OutV>
    >,
  ): Running {
    const { done, stop, close } = this.pipeline(options, handler);
    return { done, stop, close, [Symbol.asyncDispose]: () => close() };
  }

  consumer<K extends Serialization = 'bytes', V extends Serialization = 'bytes'>(
    options: GroupConsumerOptions<K, V>,
  ): GroupConsumer<K, V>;
  consumer<K extends Serialization = 'bytes', V extends Serialization = 'bytes'>(
    options: ConsumerOptions<K, V>,
  ): Consumer<K, V>;
  consumer<K extends Serialization, V extends Serialization>(
    options: ConsumerOptions<K, V> | GroupConsumerOptions<K, V>,
  ): Consumer<K, V> | GroupConsumer<K, V> {
    return this.#track<Consumer<K, V> | GroupConsumer<K, V>>((onClosed) => {
      const deps = this.#consumerDeps(onClosed);
      return 'group' in options
        ? new GroupConsumer(options, this.#env, { ...deps, admin: this.#admin })
        : new Consumer(options, this.#env, { ...deps, isClientClosed: () => this.#isClosed });
    });
  }

  requester<
    K extends Serialization = 'bytes',
    V extends Serialization = 'bytes',
    R extends Serialization = 'json',
  >(queue: string, options: RequesterOptions<K, V, R> = {}): Requester<K, V, R> {
    return this.#track(
      (onClosed) =>
        new Requester(queue, options, this.#env, {
          ...this.#consumerDeps(onClosed),
          logger: this.#logger.child({ component: 'requester', queue }),
          admin: this.#admin,
          limits: this.#limits,
        }),
    );
  }

  queue<
    K extends Serialization = 'bytes',
    V extends Serialization = 'bytes',
    R extends Serialization = 'json',
  >(name: string, options: QueueOptions<K, V, R> = {}): Queue<K, V, R> {
    return this.#track(
      (onClosed) =>
        new Queue(name, options, {
          env: this.#env,
          channels: this.#channels,
          logger: this.#logger.child({ component: 'queue', queue: name }),
          yielder: this.#yielder,
          replies: () => this.#replyProducer(),
          onClosed,
        }),
    );
  }

  #replyProducer(): Producer {
    this.#replies ??= this.producer({ deliveryTimeoutMs: this.#limits.requestTimeoutMs });
    return this.#replies;
  }

  replay<K extends Serialization = 'bytes', V extends Serialization = 'bytes'>(
    topic: string | readonly string[],
    options: ReplayOptions<K, V> = {},
  ): Replay<OutputOf<K>, OutputOf<V>> {
    return this.#replay(topic, options, { needsTombstones: false }) as Replay<
      OutputOf<K>,
      OutputOf<V>
    >;
  }

  projection<State, K extends Serialization = 'bytes', V extends Serialization = 'bytes'>(
    topic: string | readonly string[],
    options: ProjectionOptions<State, K, V>,
  ): Projection<State> {
    const any = options as ProjectionOptions<State, Serialization, Serialization>;
    // A table's view is the same in any order, so no partition need wait for another.
    const isMerged = !(applyAppend in options);
    return this.#track(
      (onClosed) => new Projection(any, this.#projectionDeps(topic, onClosed, { isMerged })),
    );
  }

  databaseProjection<Tx, K extends Serialization = 'bytes', V extends Serialization = 'bytes'>(
    topic: string | readonly string[],
    options: NamedProjectionOptions<Tx, K, V>,
  ): DatabaseProjection {
    const any = options as NamedOptions;
    const reading = { group: `${any?.name}.projection` };
    return this.#track(
      (onClosed) => new DatabaseProjection(any, this.#projectionDeps(topic, onClosed, reading)),
    );
  }

  async rewindProjection<Tx>(options: RewindOptions<Tx>): Promise<RewoundPartition[]> {
    const deps = { ...this.#consumerDeps(() => {}), admin: this.admin() };
    return await rewindProjection(options, this.#env, deps);
  }

  #projectionDeps(
    topic: string | readonly string[],
    onClosed: () => void,
    reading: Reading,
  ): ProjectionDeps {
    const logger = this.#logger.child({ component: 'projection', topic: `${topic}` });
    return {
      topics: [topic].flat(),
      replay: (options, onWaiting) =>
        this.#replay(topic, options, { needsTombstones: true, onWaiting }, reading),
      admin: this.#admin,
      election: (settings) =>
        new Election({ ...settings, name: this.#clientId }, this.#env, {
          channels: this.#channels,
          admin: this.#admin,
          logger,
        }),
      requestTimeoutMs: this.#limits.requestTimeoutMs,
      clock: this.#env.clock,
      timers: this.#env.timers,
      random: this.#env.random,
      logger,
      onClosed,
    };
  }

  eventStore<V extends Serialization = 'bytes', K extends Serialization = 'string'>(
    topic: string,
    options: StoreOptions<V, K> = {},
  ): EventStore<V, K> {
    onlyKnown('an event store', options, { key: true, value: true, eventHeaders: true });
    return new EventStore(this.#keyedTopic(topic, 'events', options));
  }

  table<V extends Serialization = 'bytes', K extends Serialization = 'string'>(
    topic: string,
    options: KeyedOptions<V, K> = {},
  ): Table<V, K> {
    onlyKnown('a table', options, { key: true, value: true });
    return new Table(this.#keyedTopic(topic, 'table', options), (projecting) => {
      const view = this.projection(topic, projecting);
      views.add(view);
      return view;
    });
  }

  async findByKey<V extends Serialization = 'bytes', K extends Serialization = 'string'>(
    topic: string,
    key: InputOf<K>,
    options: FindOptions<V, K> = {},
  ): Promise<ConsumerRecord<OutputOf<K>, OutputOf<V>>[]> {
    onlyKnown('`findByKey`', options, findNames);
    const { key: ofKeys = 'string', value = 'bytes' } = options;
    const keyed = this.#keyedTopic(topic, 'lookup', { key: ofKeys, value });
    return (await findByKey(keyed, key, options)) as ConsumerRecord<OutputOf<K>, OutputOf<V>>[];
  }

  #keyedTopic(
    name: string,
    kind: KeyIndex,
    options: KeyedOptions<Serialization, Serialization>,
  ): KeyedTopic {
    if (this.#isClosed) throw closedError('client');
    return new KeyedTopic(name, kind, options, this.#keyClient());
  }

  #keyClient(): KeyClient {
    this.#keys ??= this.#track(
      () =>
        new KeyClient({
          env: this.#env,
          channels: this.#channels,
          metadata: this.#metadata,
          logger: this.#logger.child({ component: 'keys' }),
          yielder: this.#yielder,
          limits: this.#limits,
        }),
    );
    return this.#keys;
  }

  #replay(
    topic: string | readonly string[],
    options: ReplayOptions<Serialization, Serialization>,
    hooks: Pick<ReplayDeps<unknown, unknown>, 'needsTombstones' | 'onWaiting'>,
    { isMerged = true, group }: Reading = {},
  ): Replay<unknown, unknown> {
    return new Replay(topic, options, {
      admin: this.admin(),
      logger: this.#logger.child({ component: 'replay' }),
      timers: this.#env.timers,
      ...hooks,
      consume: (consuming, events) =>
        this.#track((untrack) => {
          const onClosed = (): void => {
            untrack();
            events.onClosed();
          };
          return new Consumer(consuming, this.#env, {
            ...events,
            isReplay: true,
            isMerged,
            group,
            isClientClosed: () => this.#isClosed,
            ...this.#consumerDeps(onClosed),
          });
        }),
    });
  }

  #producerDeps(onClosed: () => void): ProducerDeps {
    return {
      channels: this.#channels,
      metadata: this.#metadata,
      logger: this.#logger.child({ component: 'producer' }),
      limits: this.#limits,
      onClosed,
    };
  }

  #consumerDeps(onClosed: () => void): ConsumerDeps {
    return {
      channels: this.#channels,
      metadata: this.#metadata,
      offsets: new OffsetLookup(this.#leaders, this.#metadata),
      logger: this.#logger.child({ component: 'consumer' }),
      yielder: this.#yielder,
      clientId: this.#clientId,
      requestTimeoutMs: this.#limits.requestTimeoutMs,
      onClosed,
    };
  }

  admin(): Admin {
    if (this.#isClosed) throw closedError('client');
    return this.#admin;
  }

  close(options?: CloseOptions): Promise<void> {
    return closeWith(options, (signal) => this.#beginClose(signal && { signal }));
  }

  #beginClose(options: CloseOptions | undefined): Promise<void> {
    // Runs on every call, so that a member knows not to wait for the handler that calls `close`.
    const closeAll = (isChosen: (one: Closable) => boolean): Outcomes | undefined => {
      const closed = [...this.#open].filter(isChosen).map((one) => one.close(options));
      return closed.length === 0 ? undefined : Promise.allSettled(closed);
    };
    // Handlers may read projections, and wait for them, to their end.
    const outcomes =
      closeAll(hasHandlers)?.then(async (first) => [
        ...first,
        ...((await closeAll(isProjection)) ?? []),
      ]) ?? closeAll(isProjection);
    // Likewise for the function of a transaction.
    for (const one of this.#open)
      if (one instanceof TransactionalProducer && isInTransactionOf(one)) void one.close(options);
    return this.#closing.run(options?.signal, (signal) => this.#close(outcomes, signal));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  #track<T extends Closable>(make: (onClosed: () => void) => T): T {
    if (this.#isClosed) throw closedError('client');
    const made = make(() => this.#open.delete(made));
    this.#open.add(made);
    return made;
  }

  /** Closes everything, also if something fails to close, and then throws the first failure. */
  async #close(ofWorkers: Outcomes | undefined, signal: AbortSignal): Promise<void> {
    const outcomes = ofWorkers === undefined ? [] : await ofWorkers;
    if (this.#keys?.hasTasks) await this.#keys.finishTasks(signal);
    this.#isClosed = true;
    // Each gets its own signal, as Node may warn of many listeners on one.
    const closed = [...this.#open].map((one) => one.close({ signal: AbortSignal.any([signal]) }));
    outcomes.push(...(await Promise.allSettled(closed)));
    this.#metadata.close();
    await this.#channels.close();
    const failed = outcomes.find((outcome) => outcome.status === 'rejected');
    if (failed !== undefined) throw failed.reason;
  }
}

const isTransactional = (options: object): options is { readonly transactionalId: string } =>
  Object(options).transactionalId !== undefined ||
  Object(options).transactionTimeoutMs !== undefined;

/** The projections behind the views of tables. Handlers and commands may use them to the end. */
const views = new WeakSet<Closable>();

type Outcomes = Promise<PromiseSettledResult<void>[]>;

const hasHandlers = (one: Closable): boolean =>
  [GroupConsumer, RunningPipeline, Queue].some((kind) => one instanceof kind);

const isProjection = (one: Closable): boolean =>
  !views.has(one) && (one instanceof Projection || one instanceof DatabaseProjection);

/** Every client begins here, so none talks to a cluster that is too old. */
export async function openClient(options: ClientOptions, ports: ClientPorts): Promise<api.Client> {
  const { signal, logger = silentLogger, requestTimeoutMs: givenMs = 30_000 } = options;
  const { env, tls, host, takesAnyCluster } = ports;
  const { loadBalanced = false } = options;
  if (typeof loadBalanced !== 'boolean')
    throw argumentError('option `loadBalanced` must be true or false');
  const transport = withLogin(ports.transport, options, { env, logger });
  const requestTimeoutMs = milliseconds('requestTimeoutMs', givenMs, 1);
  const channels = new BrokerChannels(
    { bootstrap: options.brokers, tls, host, takesAnyCluster, loadBalanced, logger },
    env,
    transport,
  );
  try {
    if (transport.open !== undefined) await transport.open();
    const timeoutMs = Math.min(requestTimeoutMs, FIRST_CALL_TIMEOUT_MS);
    const { maxMessageBytes } = await channels.greet({ timeoutMs, signal });
    const settings = { requestTimeoutMs, maxAgeMs: METADATA_MAX_AGE_MS };
    const metadata = new ClusterMetadata(settings, env, channels);
    const limits = { requestTimeoutMs, maxBatchBytes: maxMessageBytes - MESSAGE_OVERHEAD_BYTES };
    return new Client(limits, env, { channels, metadata, logger, clientId: options.clientId });
  } catch (error) {
    await channels.close();
    throw error;
  }
}
