import type { TopicPartition } from '../../base/model/ids.ts';
import type { ProducerOptions, SendOptions } from './producer.ts';
import type { ProducerRecord, RecordMetadata } from './records.ts';
import type { InputOf, Serialization } from './serialization.ts';

/** Options of a producer that writes in transactions. */
export interface TransactionalProducerOptions<
  K extends Serialization = 'bytes',
  V extends Serialization = 'bytes',
> extends ProducerOptions<K, V> {
  /**
   * Names this producer across restarts. With its first transaction it fences every earlier
   * producer of that name, and aborts what that one has left open. Each running process needs its
   * own.
   */
  readonly transactionalId: string;
  /** The cluster aborts a transaction this long after its first write, in ms; 60,000 by default. */
  readonly transactionTimeoutMs?: number;
  /** A transaction always waits for all in-sync replicas. */
  readonly acks?: 'all';
  /** A transaction is always idempotent. */
  readonly idempotent?: true;
}

/** How far a partition is processed. A batch of `consumer.batches()` may be passed as it is. */
export interface NextOffset extends TopicPartition {
  /** The offset of the first record that is not processed yet. */
  readonly nextOffset: number;
}

/**
 * An open transaction. Nobody has to await its writes. If one fails, the transaction is aborted.
 */
export interface Transaction<K = Uint8Array | string, V = Uint8Array | string> {
  /** Resolves when the record is stored. It counts only once the transaction is committed. */
  send(record: ProducerRecord<K, V>, options?: SendOptions): Promise<RecordMetadata>;
  /** Faster than `send` for each record. */
  sendBatch(
    records: readonly ProducerRecord<K, V>[],
    options?: SendOptions,
  ): Promise<RecordMetadata[]>;
  /**
   * Moves offsets of a group when the transaction commits. It is for a reader that chooses its own
   * partitions: a group with members refuses it. `client.pipeline` does this for members.
   */
  commitOffsets(group: string, offsets: readonly NextOffset[]): Promise<void>;
}

/** Writes records to any topics so that readers get all of them or none. */
export interface TransactionalProducer<
  K extends Serialization = 'bytes',
  V extends Serialization = 'bytes',
> extends AsyncDisposable {
  /**
   * Calls `work` once, in a transaction. Commits when it has returned and all its writes are
   * stored, and returns its result. Aborts when it throws or a write fails, and rejects with that
   * error. Only OUTCOME_UNKNOWN leaves open whether the transaction is committed. Calls that
   * overlap take turns. The signal aborts it at once, with OUTCOME_UNKNOWN if the commit has begun.
   */
  transaction<T>(
    work: (tx: Transaction<InputOf<K>, InputOf<V>>) => T,
    options?: SendOptions,
  ): Promise<Awaited<T>>;

  /**
   * Begins no more transactions, and waits for those that were asked for, or the signal. It does
   * not wait for a transaction whose function calls it: that one is aborted, and those behind it
   * fail.
   */
  close(options?: SendOptions): Promise<void>;
}
