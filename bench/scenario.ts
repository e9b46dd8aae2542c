import type { InterfaceWork } from './interfaces/scenarios.ts';

/**
 * A suffix names the client or interface through which Kafka or Varve is loaded. `kafkajs` and
 * `platformatic` are Kafka with these clients.
 */
export type SystemName =
  | 'limit'
  | 'varve'
  | 'varve-before'
  | 'varve-kafka'
  | 'varve-perf'
  | 'varve-librdkafka'
  | 'varve-kafkajs'
  | 'varve-command'
  | 'varve-grpc'
  | 'varve-http'
  | 'bare-grpc'
  | 'kafka'
  | 'kafka-defaults'
  | 'kafka-modern'
  | 'kafka-perf'
  | 'kafka-librdkafka'
  | 'kafkajs'
  | 'platformatic'
  | 'nats'
  | 'nats-fsync'
  | 'postgres'
  | 'rabbitmq'
  | 'bullmq';

/**
 * - `fsync`: an acknowledged record has been fsynced. - `no-fsync`: it is in the page cache.
 * - `default`: the question does not arise, each system runs as it comes.
 */
export type Mode = 'fsync' | 'no-fsync' | 'default';

interface ScenarioBase {
  readonly name: string;
  /** What is run and charted together. */
  readonly group: string;
  /** One line for `--list` and for the heading of the table. */
  readonly title: string;
  readonly modes: readonly Mode[];
  /** In the order of the measurements. */
  readonly systems: readonly SystemName[];
  /** Which are measured in one of the modes alone. */
  readonly modeOf?: Readonly<Partial<Record<SystemName, Mode>>>;
  /** Servers that form a cluster, with a replica of every partition on each; 1 if not given. */
  readonly nodes?: number;
  /** To whose figures those of a system stand in a ratio; to the machine's limit if not given. */
  readonly against?: Readonly<Partial<Record<SystemName, SystemName>>>;
  /** The metrics shown in the table, most important first; rows carry all of them. */
  readonly columns: readonly string[];
  /** How many of the columns have bars of their own in the chart; 1 if not given. */
  readonly chartedColumns?: number;
}

/** What is sent: values of random bytes, to one topic on one broker, not compressed. */
interface Records {
  readonly recordBytes: number;
  /** With more than one, each record has a key of its own, so that all get equally many. */
  readonly partitions: number;
  /** Connections with a producer or consumer each, in one process. */
  readonly clients: number;
  /** The records take so many keys in turn. */
  readonly keys?: number;
  /** Varve's topic has this `key.index`. */
  readonly keyIndex?: 'events';
}

/** As many records as the system takes, with a bounded number waiting for their acknowledgement. */
export interface ProduceScenario extends ScenarioBase, Records {
  readonly kind: 'produce';
  /** Of all clients together. */
  readonly outstandingRecords: number;
  /** `batch`: Varve's client gets many records with each call. */
  readonly by?: 'record' | 'batch';
  /** Of Varve's client; none if not given. */
  readonly compression?: 'zstd';
}

/**
 * Reads back `records` records from the page cache, again and again until the time is up, decodes
 * each and touches its value. With several clients each reads all of them.
 */
export interface FetchScenario extends ScenarioBase, Records {
  readonly kind: 'fetch';
  readonly records: number;
  /** Which iterator of Varve's client; others have but one. */
  readonly by: 'record' | 'batch';
  /** As the option of Varve's client. */
  readonly lendValues?: boolean;
}

/** Single records at a fixed rate, each timed from the moment it was due to be sent. */
export interface LatencyScenario extends ScenarioBase {
  readonly kind: 'latency';
  readonly recordBytes: number;
  readonly ratePerSecond: number;
  /** So much is written to the server's disk and deleted again, just before the load begins. */
  readonly churnedBytes?: number;
}

/** The same, while another process reads back `records` older records as fast as it can. */
export interface CatchUpScenario extends ScenarioBase {
  readonly kind: 'catch-up';
  readonly recordBytes: number;
  readonly ratePerSecond: number;
  readonly records: number;
}

/** From the start of the server's process, on an empty folder, to the first acknowledged record. */
export interface StartupScenario extends ScenarioBase {
  readonly kind: 'startup';
  readonly repetitions: number;
}

/** The same on a folder that holds records, after the server was stopped or killed. */
export interface RestartScenario extends ScenarioBase {
  readonly kind: 'restart';
  readonly recordBytes: number;
  readonly partitions: number;
  readonly records: number;
  readonly end: 'stop' | 'kill';
  /** Of Varve's broker, beyond its defaults. */
  readonly settings?: readonly string[];
}

/** Resident memory of the server's process: after a start, and at most under a produce load. */
export interface MemoryScenario extends ScenarioBase {
  readonly kind: 'memory';
  readonly recordBytes: number;
  readonly outstandingRecords: number;
}

/**
 * Connections of Kafka clients that have said hello and then nothing, and what they take of the
 * server's memory; others that send single records in turn, with and without those beside them.
 */
export interface ConnectionsScenario extends ScenarioBase {
  readonly kind: 'connections';
  readonly idle: number;
  readonly active: number;
  /** Of all active ones together. */
  readonly ratePerSecond: number;
  readonly recordBytes: number;
}

/**
 * Consumer groups, or a replay, on a topic that holds `records`. `bench/load/job.ts` says what each
 * work does.
 */
export interface GroupScenario extends ScenarioBase, Records {
  readonly kind: 'group';
  readonly work: 'member' | 'assignment' | 'replay';
  readonly records: number;
}

/**
 * Callers of an event store, which share one client. `bench/load/job.ts` says what each work does.
 */
export interface EventScenario extends ScenarioBase, Records {
  readonly kind: 'events';
  readonly work: 'append' | 'handle' | 'send' | 'load';
  /** The topic holds so many before the callers begin. */
  readonly records?: number;
  /** They were written in batches of at most this size. */
  readonly batchBytes?: number;
}

/** A sender and the workers of a queue. `bench/load/job.ts` says what they do. */
export interface QueueScenario extends ScenarioBase, Records {
  readonly kind: 'queue';
  readonly outstandingRecords: number;
  readonly batchRecords: number;
  readonly ratePerSecond: number;
}

/**
 * A sender of JSON events, and a group of `clients` members. `bench/load/job.ts` says what they do.
 */
export interface ServiceScenario extends ScenarioBase, Records {
  readonly kind: 'service';
  /** Measures the latency at each of these rates that the system reaches, in place of one rate. */
  readonly curveRates?: readonly number[];
  /** Gives all links TLS and this round trip. */
  readonly roundTripMs?: number;
  readonly outstandingRecords: number;
  readonly batchRecords: number;
}

/** Small calls of one sender, and `clients` readers. `bench/load/job.ts` says what they do. */
export interface CommitScenario extends ScenarioBase, Records {
  readonly kind: 'commits';
  /** Of each call. */
  readonly batchRecords: number;
  /** Of calls; 0 for a closed loop. */
  readonly ratePerSecond: number;
  readonly isTransactional?: boolean;
}

/** Producers with transactions. `bench/load/job.ts` says what each work does. */
export interface TransactionScenario extends ScenarioBase, Records {
  readonly kind: 'transactions';
  readonly work: 'single-transactions' | 'timed-transactions' | 'transaction-failover';
}

/** Brokers within a process, as tests use them. */
export interface EmbeddedScenario extends ScenarioBase {
  readonly kind: 'embedded';
  readonly brokers: number;
}

/** One work through each interface that can do it. Its systems are the interfaces. */
export interface InterfaceScenario extends ScenarioBase {
  readonly kind: 'interfaces';
  readonly work: InterfaceWork;
}

/** What the bench measures, as data. */
export type Scenario =
  | ProduceScenario
  | FetchScenario
  | LatencyScenario
  | CatchUpScenario
  | StartupScenario
  | RestartScenario
  | MemoryScenario
  | ConnectionsScenario
  | GroupScenario
  | EventScenario
  | QueueScenario
  | ServiceScenario
  | CommitScenario
  | TransactionScenario
  | EmbeddedScenario
  | InterfaceScenario;

export type ScenarioOf<Kind extends Scenario['kind']> = Extract<Scenario, { readonly kind: Kind }>;
