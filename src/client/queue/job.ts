import type { RecordHeader } from '../../records/record.ts';
import { AcknowledgeType, MAX_DELAY_MS } from '../../rpc/api/queue-service.ts';
import type { ConsumerRecord } from '../consumer/record-decoder.ts';
import { argumentError } from '../errors.ts';
import { onlyKnown, wholeNumber } from '../options.ts';
import type { Delivery } from './delivery.ts';

export interface RetryOptions {
  /** How long the job waits, up to a year; the queue's back-off by default. */
  readonly delayMs?: number;
  /** The dead letter names it if this was the last attempt. */
  readonly reason?: unknown;
}

/**
 * A record that a queue has handed to this worker. Call at most one of its methods. Each resolves
 * when the outcome is stored, and rejects with JOB_LOST if that is not known. You need not await
 * it.
 */
export class Job<K = Uint8Array, V = Uint8Array> implements ConsumerRecord<K, V> {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
  readonly timestampMs: number;
  readonly key: K | null;
  readonly value: V | null;
  readonly headers: readonly RecordHeader[];
  /** Counted from 1. */
  readonly attempt: number;
  readonly #delivery: Delivery;

  /** A queue makes jobs. */
  constructor(delivery: Delivery, key: K | null, value: V | null) {
    const { topic, partition, attempt, record } = delivery.job;
    this.topic = topic;
    this.partition = partition;
    this.offset = record.offset;
    this.timestampMs = record.timestampMs;
    this.key = key;
    this.value = value;
    this.headers = record.headers.map(({ key, value = null }) => ({ key, value }));
    this.attempt = attempt;
    this.#delivery = delivery;
  }

  /** The job is done. */
  accept(): Promise<void> {
    return this.#acknowledge(AcknowledgeType.accept, '', undefined);
  }

  /**
   * This attempt has failed. The job returns later, or becomes a dead letter if it was the last
   * attempt.
   */
  retry(options: RetryOptions = {}): Promise<void> {
    onlyKnown('`retry`', options, { delayMs: true, reason: true });
    const { delayMs, reason = 'the worker has asked for a retry' } = options;
    if (delayMs !== undefined)
      wholeNumber('delayMs', Number.isFinite(delayMs) ? Math.ceil(delayMs) : delayMs, {
        min: 0,
        max: MAX_DELAY_MS,
      });
    return this.#acknowledge(AcknowledgeType.retry, reason, delayMs && Math.ceil(delayMs));
  }

  /** Makes the job a dead letter now. */
  reject(reason: unknown = 'the worker has rejected the job'): Promise<void> {
    return this.#acknowledge(AcknowledgeType.reject, reason, undefined);
  }

  #acknowledge(type: number, reason: unknown, delayMs: number | undefined): Promise<void> {
    const delivery = this.#delivery;
    delivery.acknowledge(type, reason, delayMs);
    if (delivery.type === type || delivery.isAborted) return delivery.confirmation(type);
    throw argumentError(
      `${delivery.name} has another outcome already; call only one of \`accept\`, \`retry\` and \`reject\`, before its handler returns`,
    );
  }
}
