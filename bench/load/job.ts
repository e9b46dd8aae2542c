import type { EventScenario, GroupScenario, Mode, TransactionScenario } from '../scenario.ts';

/** What a load process can do, in every language. */
export type Work =
  | 'produce'
  | 'fill'
  | 'fetch'
  | 'latency'
  | 'first'
  | 'queue'
  | 'service'
  | 'commits'
  | GroupScenario['work']
  | EventScenario['work']
  | TransactionScenario['work'];

/**
 * What a load process is told, as JSON in its first argument; a work does not look at the fields it
 * has no use for. Those that write make the topic if it is not there.
 *
 * - `produce` keeps `outstandingRecords` unacknowledged and counts what is acknowledged in the
 *   timed part; `fill` sends `records`. Both answer `records` and `seconds`.
 * - `fetch` reads the topic's `records` again and again; it answers the same, of all clients.
 * - `latency` sends `ratePerSecond` to one partition and answers `ack` and `endToEnd`.
 * - `first` says `waiting`, asks for the server until it is there, and sends one record.
 * - `member` starts six new groups in turn, each on a new connection, and answers `firstRecordMs`
 *   of each. Then `clients` groups commit after every record and wait for it; it answers those as
 *   `records` and `seconds`.
 * - `assignment` starts `clients` members of one group. It answers the `seconds` until each has its
 *   even share.
 * - `replay` reads the topic's `records` once, and answers them and the `seconds`.
 * - `append`, `handle`, `send` and `load` run `clients` callers, and answer an `EventResult`. A
 *   call of `append` appends an event with an expected version, and one of `handle` loads the
 *   stream first. `send` sends a plain record. `load` reads the events of one of the topic's
 *   `keys`.
 * - `queue` starts `clients` workers. It sends batches of `batchRecords` jobs, `outstandingRecords`
 *   ahead of the workers, and then single ones at `ratePerSecond`. It answers a `QueueResult`.
 * - `service` starts a group of `clients` members, and sends like `queue`. Its second part runs at
 *   half the rate of the first, and at `ratePerSecond` at most. It answers a `ServiceResult`.
 * - `commits` sends `batchRecords` with each call, `ratePerSecond` calls or one after the other, to
 *   `clients` readers. It says `timed` when the timed part begins, and answers a `CommitResult`.
 * - In `single-transactions` each of the `clients` commits one record to each partition, again and
 *   again. `transaction-failover` also names the `coordinator` when the timed part begins.
 *   `timed-transactions` produces in transactions of 100 ms and without, in turns. They answer a
 *   `TransactionResult`, and only the Java load has them.
 */
export interface LoadJob {
  readonly work: Work;
  /** HOST:PORT */
  readonly server: string;
  /** What the topic promises with an acknowledgement; `default`: what its system does by itself. */
  readonly mode: Mode;
  readonly recordBytes: number;
  readonly partitions: number;
  /** Of each partition. */
  readonly replicas: number;
  readonly clients: number;
  readonly outstandingRecords: number;
  readonly records: number;
  readonly keys?: number;
  readonly batchBytes?: number;
  readonly batchRecords?: number;
  readonly isTransactional?: boolean;
  readonly keyIndex?: 'events';
  readonly by: 'record' | 'batch';
  readonly lendValues?: boolean;
  readonly compression?: 'zstd';
  readonly curveRates?: readonly number[];
  /** The PEM text of the authority, if the servers have TLS. */
  readonly ca?: string | undefined;
  readonly ratePerSecond: number;
  readonly warmupSeconds: number;
  readonly seconds: number;
}
