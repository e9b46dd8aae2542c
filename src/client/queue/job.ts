import type { RecordHeader } from '../../records/record.ts';
import { AcknowledgeType, MAX_DELAY_MS } from '../../rpc/api/queue-service.ts';
import type * as api from '../api/queue.ts';
import type { RetryOptions } from '../api/queue.ts';
import { argumentError, VarveError } from '../errors.ts';
import { onlyKnown, wholeNumber } from '../options.ts';
import type { Delivery } from './delivery.ts';

export class Job<K = Uint8Array, V = Uint8Array> implements api.Job<K, V> {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
  readonly timestampMs: number;
  readonly key: K | null;
  readonly value: V | null;
  readonly headers: readonly RecordHeader[];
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

  accept(): Promise<void> {
    return this.#acknowledge(AcknowledgeType.accept, '', undefined);
  }

  retry(options: RetryOptions = {}): Promise<void> {
    onlyKnown('`retry`', options, { delayMs: true, reason: true });
    const { delayMs, reason = 'the worker has asked for a retry' } = options;
    const waitMs = delayMs === undefined ? undefined : checkedDelay(delayMs);
    return this.#acknowledge(AcknowledgeType.retry, reason, waitMs);
  }

  postpone(options: { readonly delayMs: number }): Promise<void> {
    onlyKnown('`postpone`', options, { delayMs: true });
    if (this.#delivery.holder?.canPostpone === false)
      throw new VarveError(
        'UNSUPPORTED_VERSION',
        'the broker is too old for `postpone`; update all nodes',
      );
    return this.#acknowledge(AcknowledgeType.postpone, '', checkedDelay(options.delayMs));
  }

  reject(reason: unknown = 'the worker has rejected the job'): Promise<void> {
    return this.#acknowledge(AcknowledgeType.reject, reason, undefined);
  }

  #acknowledge(type: number, reason: unknown, delayMs: number | undefined): Promise<void> {
    const delivery = this.#delivery;
    delivery.acknowledge(type, reason, delayMs);
    if (delivery.type === type || delivery.isAborted) return delivery.confirmation(type);
    throw argumentError(
      `${delivery.name} has another outcome already; call only one of \`accept\`, \`retry\`, \`postpone\` and \`reject\`, before its handler returns`,
    );
  }
}

const checkedDelay = (delayMs: number): number =>
  wholeNumber('delayMs', Number.isFinite(delayMs) ? Math.ceil(delayMs) : delayMs, {
    min: 0,
    max: MAX_DELAY_MS,
  });
