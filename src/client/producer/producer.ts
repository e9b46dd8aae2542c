import { orAbort } from '../../env/abortable.ts';
import type { ScheduleEntry } from '../../rpc/generated/varve/v1/schedule.ts';
import type { ClientEnv, Tracing } from '../client-env.ts';
import { argumentError, closedError } from '../errors.ts';
import { onlyKnown, topicName, type UnknownOptions } from '../options.ts';
import type { InputOf, Serialization } from '../serializer.ts';
import { Outbox, type ProducerParts } from './outbox.ts';
import type { RecordMetadata } from './producer-batch.ts';
import { type ProducerOptions, producerSettings } from './producer-options.ts';
import type { OutgoingHeader, ProducerRecord } from './producer-record.ts';
import { ScheduleSender } from './schedule-sender.ts';
import {
  cancellationOf,
  entryOf,
  type Scheduled,
  type ScheduledRecord,
} from './scheduled-record.ts';

export type { OutgoingHeader, ProducerRecord };

export interface SendOptions {
  /**
   * Gives up waiting. A record that still waits for its topic or for buffer space is not sent then;
   * one that is in a batch may be stored nonetheless.
   */
  readonly signal?: AbortSignal;
}

/**
 * Sends records, in batches. Calls to one partition are stored in the order in which they were
 * made.
 */
export class Producer<K extends Serialization = 'bytes', V extends Serialization = 'bytes'> {
  readonly #tracing: Tracing | undefined;
  readonly #unknown: UnknownOptions;
  readonly #outbox: Outbox;
  readonly #schedules: ScheduleSender;
  readonly #stops: readonly (() => void)[];
  #closing: Promise<void> | undefined;

  constructor(options: ProducerOptions<K, V>, env: ClientEnv, parts: ProducerParts) {
    const settings = producerSettings(options, parts.limits);
    const { partitioner } = options;
    this.#tracing = env.tracing;
    this.#unknown = parts.unknown;
    this.#outbox = new Outbox(options, settings, env, parts);
    this.#schedules = new ScheduleSender({ ...settings, partitioner }, env, parts);
    this.#stops = [parts.metadata.keepFresh(() => this.#schedules.topics()), parts.onClosed];
  }

  /**
   * Sends one record; the promise tells where it was stored. Waits while the buffer is full. Fails
   * with a `VarveError`, of which only OUTCOME_UNKNOWN leaves open whether the record is stored, or
   * with the reason of the signal.
   */
  send(
    record: ProducerRecord<InputOf<K>, InputOf<V>>,
    options?: SendOptions,
  ): Promise<RecordMetadata> {
    return this.#outbox.send(record, this.#signalOf('`send`', options));
  }

  /**
   * Sends records and waits for all. It is faster than `send` for each, as the records share one
   * promise. Fails with the first error; the others are sent nonetheless.
   */
  sendBatch(
    records: readonly ProducerRecord<InputOf<K>, InputOf<V>>[],
    options?: SendOptions,
  ): Promise<RecordMetadata[]> {
    return this.#outbox.sendBatch(records, this.#signalOf('`sendBatch`', options));
  }

  /**
   * Stores a record that the cluster appends to its topic when it is due: once, and never early. It
   * replaces a waiting record of that topic with the same `id`. Resolves when the record is
   * durable, and fails like `send`.
   */
  schedule(
    record: ScheduledRecord<InputOf<K>, InputOf<V>>,
    options?: SendOptions,
  ): Promise<Scheduled> {
    const schedule = (): Promise<Scheduled> =>
      this.#change('`schedule`', record, options, (topic) =>
        entryOf(
          record,
          () => this.#schedules.newId(),
          (plain) => this.#outbox.recordOf(topic, plain),
        ),
      );
    return this.#tracing?.send([record], schedule) ?? schedule();
  }

  /**
   * Removes the scheduled record with this id, if it still waits. Resolves when that is durable.
   */
  async cancel(scheduled: Scheduled, options?: SendOptions): Promise<void> {
    await this.#change('`cancel`', scheduled, options, () => cancellationOf(scheduled));
  }

  /** @deprecated Only a producer with a `transactionalId` has transactions. This one rejects. */
  transaction(_work: never): Promise<never> {
    return Promise.reject(
      argumentError(
        'this producer has no transactions; make one with `client.producer({ transactionalId })`',
      ),
    );
  }

  /** Resolves when every record sent before is stored or has failed; nothing lingers meanwhile. */
  async flush(options?: SendOptions): Promise<void> {
    this.#signalOf('`flush`', options)?.throwIfAborted();
    await orAbort(this.#flush(), options?.signal);
  }

  /**
   * Takes no more records, waits for those that are under way (or the signal), and ends the
   * streams. What has no answer by then fails.
   */
  close(options?: SendOptions): Promise<void> {
    this.#closing ??= this.#close(this.#signalOf('`close`', options));
    return this.#closing;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  #signalOf(call: string, options: SendOptions | undefined): AbortSignal | undefined {
    // `records.map(producer.send)` and its like pass an index.
    if (typeof options === 'object') this.#unknown.check(call, options, { signal: true });
    return options?.signal;
  }

  #change(
    call: string,
    given: { readonly topic: string },
    options: SendOptions | undefined,
    entryFor: (topic: string) => ScheduleEntry,
  ): Promise<Scheduled> {
    try {
      if (this.#closing !== undefined) throw closedError('producer');
      if (typeof options === 'object') onlyKnown(call, options, { signal: true });
      const signal = options?.signal;
      signal?.throwIfAborted();
      const topic = topicName(given?.topic);
      return orAbort(this.#schedules.send(topic, entryFor(topic), signal), signal);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  async #flush(): Promise<void> {
    await Promise.all([this.#outbox.flush(), this.#schedules.flush()]);
  }

  async #close(signal: AbortSignal | undefined): Promise<void> {
    this.#outbox.isClosing = true;
    // Only an abort rejects this. Records that are still pending then fail below.
    await orAbort(this.#flush(), signal).catch(() => {});
    for (const stop of this.#stops) stop();
    this.#schedules.close();
    await this.#outbox.close();
  }
}
