import type { Logger } from '../../base/telemetry/logger.ts';
import type { Admin } from './admin.ts';
import type { CloseOptions, Running } from './calls.ts';
import type { Consumer, ConsumerOptions } from './consumer.ts';
import type { EventStore } from './event-store.ts';
import type { GroupConsumer, GroupConsumerOptions } from './group.ts';
import type { FindOptions, KeyedOptions, StoreOptions } from './keys.ts';
import type { Pipeline, PipelineHandler, PipelineOptions } from './pipeline.ts';
import type { Producer, ProducerOptions } from './producer.ts';
import type {
  DatabaseProjection,
  NamedProjectionOptions,
  Projection,
  ProjectionOptions,
  RewindOptions,
  RewoundPartition,
} from './projection.ts';
import type { Queue, QueueOptions } from './queue.ts';
import type { ConsumerRecord } from './records.ts';
import type { Replay, ReplayOptions } from './replay.ts';
import type { Requester, RequesterOptions } from './requester.ts';
import type { InputOf, OutputOf, Serialization } from './serialization.ts';
import type { Table } from './table.ts';
import type { TransactionalProducer, TransactionalProducerOptions } from './transaction.ts';

/** A connection to a cluster, from which producers, consumers and the admin are made. */
export interface Client extends AsyncDisposable {
  /** Makes a producer that writes in transactions, one at a time. */
  producer<K extends Serialization = 'bytes', V extends Serialization = 'bytes'>(
    options: TransactionalProducerOptions<K, V>,
  ): TransactionalProducer<K, V>;
  /** Makes a producer; one for a whole application is best, since batches are shared. */
  producer<K extends Serialization = 'bytes', V extends Serialization = 'bytes'>(
    options?: ProducerOptions<K, V>,
  ): Producer<K, V>;

  /**
   * Reads topics as a member of a group, and writes what the handler sends, exactly once. The
   * result is a promise that resolves after `stop` or `close`, and rejects with the first error
   * that the handler throws.
   */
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
  ): Pipeline;

  /**
   * For an `async` function that returns the pipeline, such as the factory of a service: it would
   * wait for the promise of `pipeline` until the pipeline ends. This result is no promise. Await its
   * `done`: otherwise a failure is an unhandled rejection.
   */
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
  ): Running;

  /**
   * Makes a consumer that shares the partitions of its topics with the other members of its group.
   */
  consumer<K extends Serialization = 'bytes', V extends Serialization = 'bytes'>(
    options: GroupConsumerOptions<K, V>,
  ): GroupConsumer<K, V>;
  /** Makes a consumer without a group, which reads all partitions or the given ones. */
  consumer<K extends Serialization = 'bytes', V extends Serialization = 'bytes'>(
    options: ConsumerOptions<K, V>,
  ): Consumer<K, V>;

  /**
   * Makes a worker's view of a queue, whose jobs it shares with any number of others.
   * `admin.createQueue` makes the queue.
   */
  queue<
    K extends Serialization = 'bytes',
    V extends Serialization = 'bytes',
    R extends Serialization = 'json',
  >(name: string, options?: QueueOptions<K, V, R>): Queue<K, V, R>;

  /** Sends jobs to a queue, and waits for what their handlers return. */
  requester<
    K extends Serialization = 'bytes',
    V extends Serialization = 'bytes',
    R extends Serialization = 'json',
  >(queue: string, options?: RequesterOptions<K, V, R>): Requester<K, V, R>;

  /**
   * Reads the history of a topic or of several, and continues with live records when it has caught
   * up.
   */
  replay<K extends Serialization = 'bytes', V extends Serialization = 'bytes'>(
    topic: string | readonly string[],
    options?: ReplayOptions<K, V>,
  ): Replay<OutputOf<K>, OutputOf<V>>;

  /** Builds a state from the records of a topic or of several, and resumes it after a restart. */
  projection<State, K extends Serialization = 'bytes', V extends Serialization = 'bytes'>(
    topic: string | readonly string[],
    options: ProjectionOptions<State, K, V>,
  ): Projection<State>;

  /**
   * A projection into the application's database, which keeps rows and checkpoint in one
   * transaction. Among the instances with the same `name`, one writes and the others stand by.
   */
  databaseProjection<Tx, K extends Serialization = 'bytes', V extends Serialization = 'bytes'>(
    topic: string | readonly string[],
    options: NamedProjectionOptions<Tx, K, V>,
  ): DatabaseProjection;

  /**
   * Moves a database projection back, so that it writes the records from there on again. `undo` and
   * the move are one transaction. Instances may run meanwhile, and a repeat does no harm. Fails with
   * INCOMPLETE_REPLAY, and changes nothing, if the log no longer has those records.
   */
  rewindProjection<Tx>(options: RewindOptions<Tx>): Promise<RewoundPartition[]>;

  /**
   * Appends events to keys with an expected version, and reads single keys. The topic needs
   * `key.index=events`.
   */
  eventStore<V extends Serialization = 'bytes', K extends Serialization = 'string'>(
    topic: string,
    options?: StoreOptions<V, K>,
  ): EventStore<V, K>;

  /** Gets and puts the values of keys, with compare-and-set. The topic needs `key.index=table`. */
  table<V extends Serialization = 'bytes', K extends Serialization = 'string'>(
    topic: string,
    options?: KeyedOptions<V, K>,
  ): Table<V, K>;

  /** The records of one key, by the index of a topic with `key.index`. The newest come first. */
  findByKey<V extends Serialization = 'bytes', K extends Serialization = 'string'>(
    topic: string,
    key: InputOf<K>,
    options?: FindOptions<V, K>,
  ): Promise<ConsumerRecord<OutputOf<K>, OutputOf<V>>[]>;

  /** The calls that inspect and change the cluster. Throws CLOSED once the client is closed. */
  admin(): Admin;

  /**
   * Closes members of groups, pipelines, queues and projections first, because their handlers may
   * still send records. Then it closes the other readers, and the producers, which may need their
   * delivery timeout to send what they hold.
   */
  close(options?: CloseOptions): Promise<void>;
}

/** How a client logs in, unless it has a certificate. Beyond this machine both ways need `tls`. */
export type ClientAuth =
  | { readonly username: string; readonly password: string }
  | {
      /**
       * Returns a token of the cluster's OpenID provider. The client calls it again before the
       * token expires.
       */
      readonly token: () => string | Promise<string>;
    };

/** Where a client connects, and as whom. */
export interface ClientOptions {
  /** `HOST:PORT` of the gRPC listener of some brokers; the others are found through them. */
  readonly brokers: readonly string[];
  /**
   * True: connects only to `brokers`, such as a load balancer, an ingress or a port-forward. The
   * node that gets a call forwards it. By default the client connects to each broker at the address
   * that the broker advertises.
   */
  readonly loadBalanced?: boolean | undefined;
  /**
   * A user name and password, or a function that gives tokens. It wins over a client certificate.
   */
  readonly auth?: ClientAuth | undefined;
  /**
   * In place of `auth`: returns the current user and password. The client calls it again when a
   * broker refuses them, and once a minute while it makes calls.
   */
  readonly loadPassword?: () =>
    | { readonly username: string; readonly password: string }
    | Promise<{ readonly username: string; readonly password: string }>;
  /**
   * The name of this application, for quotas, the audit log, and the members of groups. Nothing
   * proves it.
   */
  readonly clientId?: string | undefined;
  /** Where log lines go; without it `connect` turns warnings into warnings of the process. */
  readonly logger?: Logger;
  /** Default time limit of calls, in ms; 30,000 by default. */
  readonly requestTimeoutMs?: number;
  /** Gives up connecting. */
  readonly signal?: AbortSignal;
}

/**
 * Certificates in PEM. `{}` checks the broker against the certificate authorities of the system.
 */
export interface ClientTls {
  /** Authorities that the broker's certificate may come from. */
  readonly ca?: string | Uint8Array;
  /** The client certificate for mTLS; needs `key`. */
  readonly cert?: string | Uint8Array;
  /** The private key of `cert`. */
  readonly key?: string | Uint8Array;
}

/** Options of `connect`. */
export interface ConnectOptions extends ClientOptions {
  /** Without it or `loadTls`, the connection is not encrypted. */
  readonly tls?: ClientTls;
  /**
   * In place of `tls`: returns the current certificates. The client calls it before each new
   * connection. If it fails then, the previous ones stay in use.
   */
  readonly loadTls?: () => ClientTls | Promise<ClientTls>;
  /** False: no spans and no trace headers, even if the application has set up OpenTelemetry. */
  readonly tracing?: boolean;
}
