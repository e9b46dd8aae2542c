import type { ProducerId, TopicId } from '../../base/model/ids.ts';
import { PersistentMap } from '../../base/model/persistent-map.ts';

/** Kafka's names, in the order of its numbers. */
export const STATUSES = [
  'Empty',
  'Ongoing',
  'PrepareCommit',
  'PrepareAbort',
  'CompleteCommit',
  'CompleteAbort',
] as const;

export type TransactionStatus = (typeof STATUSES)[number];

/** The id and epoch in the batches of a producer. */
export interface ProducerEpoch {
  readonly producerId: ProducerId;
  readonly producerEpoch: number;
}

/** The partitions of one topic in a transaction. */
export interface EnlistedTopic {
  readonly topic: string;
  readonly topicId: TopicId;
  readonly partitions: readonly number[];
}

/**
 * A transactional id, with its current or last transaction. While that is ending, its markers have
 * this epoch.
 */
export interface Transaction extends ProducerEpoch {
  readonly status: TransactionStatus;
  readonly timeoutMs: number;
  /** Empty once the transaction is complete. */
  readonly topics: readonly EnlistedTopic[];
  /** Wall clock times; -1 if no transaction has begun. */
  readonly startedMs: number;
  readonly updatedMs: number;
  /**
   * What the owner had before the epoch was raised. It may not have heard of that. Null once it
   * has, or is fenced.
   */
  readonly previous: ProducerEpoch | null;
  /** The id that takes over when the transaction is complete, because the epochs are used up. */
  readonly nextProducerId: ProducerId | null;
  /** The coordinator's last unclean election when the producer was initialized; see `isOutdated`. */
  readonly uncleanEpoch?: number | undefined;
}

export interface StoredTransaction extends Transaction {
  /** The offset of its record in the log of the coordinator. */
  readonly offset: number;
}

/** A record in the log of a coordinator. Null deletes the id. */
export interface TransactionRecord {
  readonly transactionalId: string;
  readonly transaction: Transaction | null;
}

/** All transactional ids of one partition of `__transaction_state`. */
export type Transactions = PersistentMap<string, StoredTransaction>;

export const noTransactions: Transactions = new PersistentMap();

export const replayTransaction = (
  state: Transactions,
  { transactionalId, transaction }: TransactionRecord,
  offset: number,
): Transactions =>
  transaction === null
    ? state.delete(transactionalId)
    : state.set(transactionalId, { ...transaction, offset });

/** Whether the outcome is decided, and markers are still to be written. */
export const isEnding = (transaction: Transaction | undefined): boolean =>
  transaction?.status === 'PrepareCommit' || transaction?.status === 'PrepareAbort';

export const isOpen = (transaction: Transaction): boolean =>
  transaction.status === 'Ongoing' || isEnding(transaction);
