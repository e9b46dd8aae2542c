import type { TopicPartition } from '../../base/model/ids.ts';
import type { VarveError } from '../errors.ts';
import type { CallOptions } from './calls.ts';

/** The transaction of a producer in one partition. */
export interface PartitionTransaction extends TopicPartition {
  /** The number that the cluster has given to the producer. */
  readonly producerId: number;
  /** A producer with a higher epoch fences those with lower ones. */
  readonly producerEpoch: number;
}

/** A transaction that has records in a partition, and no marker. */
export interface OpenTransaction extends PartitionTransaction {
  /** Readers of committed records wait here. */
  readonly firstOffset: number;
  /** The transaction has been open for at least this long. */
  readonly ageMs: number;
  /** Node id of the partition's leader. */
  readonly leaderId: number;
}

/** The result of `listOpenTransactions`. */
export interface OpenTransactionList {
  /** The oldest first. */
  readonly transactions: readonly OpenTransaction[];
  /** One for each broker that did not respond: the partitions that it leads are missing. */
  readonly errors: readonly VarveError[];
}

/** A transactional id in a list. */
export interface TransactionListing {
  /** Names its producer across restarts. */
  readonly transactionalId: string;
  /**
   * Kafka's names: `Empty`, `Ongoing`, `PrepareCommit`, `PrepareAbort`, `CompleteCommit` or
   * `CompleteAbort`.
   */
  readonly state: string;
  /** The number that the cluster has given to the producer. */
  readonly producerId: number;
  /** A producer with a higher epoch fences those with lower ones. */
  readonly producerEpoch: number;
  /** The coordinator aborts a transaction that is open for longer. */
  readonly timeoutMs: number;
  /** When its last transaction began, in ms since 1970; -1 if it has had none. */
  readonly startedMs: number;
  /** Node id of the broker that coordinates it. */
  readonly coordinatorId: number;
}

/** A transactional id with the partitions that it writes. */
export interface TransactionDescription extends TransactionListing {
  /** The partitions of the transaction, until it is complete. */
  readonly partitions: readonly TopicPartition[];
}

/** The result of `listTransactions`. */
export interface TransactionList {
  /** Sorted by id. */
  readonly transactions: readonly TransactionListing[];
  /** Why ids may be missing: a broker did not respond, or some ids have no coordinator. */
  readonly errors: readonly VarveError[];
}

/** The methods of `Admin` for transactions. */
export interface TransactionMethods {
  /**
   * The transactional ids of all brokers that answer. Fails if none does.
   *
   * @param options `onlyOpen` lists only those whose transaction is open or ending
   */
  listTransactions(
    options?: CallOptions & { readonly onlyOpen?: boolean },
  ): Promise<TransactionList>;

  /**
   * A transactional id, with the partitions of its open transaction. Fails with
   * TRANSACTIONAL_ID_NOT_FOUND if there is none.
   */
  describeTransaction(
    transactionalId: string,
    options?: CallOptions,
  ): Promise<TransactionDescription>;

  /**
   * Aborts the open transaction of an id, as its timeout would. False if it has none. Its producer
   * may begin another.
   */
  abortTransaction(transactionalId: string, options?: CallOptions): Promise<boolean>;

  /** The transactions that hold readers back, from all leaders that answer. Fails if none does. */
  listOpenTransactions(options?: CallOptions): Promise<OpenTransactionList>;

  /**
   * Aborts a transaction in one partition, if no coordinator knows it any more. Otherwise it
   * fails with POLICY_VIOLATION.
   */
  abortHangingTransaction(transaction: PartitionTransaction, options?: CallOptions): Promise<void>;
}
