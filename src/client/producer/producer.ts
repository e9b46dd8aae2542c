import { orAbort } from '../../base/env/abortable.ts';
import type { Clock } from '../../base/env/ports.ts';
import type { ScheduleEntry } from '../../base/rpc/generated/varve/v1/schedule.ts';
import type * as api from '../api/producer.ts';
import type {
  ProducerOptions,
  RepeatingRecord,
  Scheduled,
  ScheduledRecord,
  SendOptions,
} from '../api/producer.ts';
import type { ProducerRecord, RecordMetadata } from '../api/records.ts';
import type { InputOf, Serialization } from '../api/serialization.ts';
import type { ClientEnv } from '../client-env.ts';
import { Closing } from '../closing.ts';
import { argumentError, closedError } from '../errors.ts';
import { observed, sendOf } from '../opentelemetry.ts';
import { closeWith, signalOf, topicName } from '../options.ts';
import { Outbox, type ProducerDeps } from './outbox.ts';
import { producerSettings } from './producer-options.ts';
import { cancellationOf, entryOf } from './scheduled-record.ts';

/** Serializes records, and sends them in batches to the partition leaders. */
export class Producer<K extends Serialization = 'bytes', V extends Serialization = 'bytes'>
  implements api.Producer<K, V>
{
  readonly #env: ClientEnv;
  readonly #clock: Clock;
  readonly #outbox: Outbox;
  readonly #onClosed: () => void;
  readonly #closing = new Closing();

  constructor(options: ProducerOptions<K, V>, env: ClientEnv, deps: ProducerDeps) {
    const settings = producerSettings(options, deps.limits);
    this.#env = env;
    this.#clock = env.clock;
    this.#outbox = new Outbox(options, settings, env, deps);
    this.#onClosed = deps.onClosed;
  }

  send(
    record: ProducerRecord<InputOf<K>, InputOf<V>>,
    options?: SendOptions,
  ): Promise<RecordMetadata> {
    try {
      return this.#outbox.send(record, signalOf('`send`', options));
    } catch (error) {
      return Promise.reject(error);
    }
  }

  sendBatch(
    records: readonly ProducerRecord<InputOf<K>, InputOf<V>>[],
    options?: SendOptions,
  ): Promise<RecordMetadata[]> {
    try {
      return this.#outbox.sendBatch(records, signalOf('`sendBatch`', options));
    } catch (error) {
      return Promise.reject(error);
    }
  }

  schedule(
    record: ScheduledRecord<InputOf<K>, InputOf<V>> | RepeatingRecord<InputOf<K>, InputOf<V>>,
    options?: SendOptions,
  ): Promise<Scheduled> {
    const schedule = (): Promise<Scheduled> =>
      this.#change('`schedule`', record, options, (topic) =>
        entryOf(
          record,
          this.#clock.wallMs(),
          () => this.#outbox.schedules.newId(),
          (plain) => this.#outbox.encoder.recordOf(topic, plain),
        ),
      );
    return observed(this.#env, sendOf([record]), schedule);
  }

  async cancel(scheduled: Scheduled, options?: SendOptions): Promise<void> {
    await this.#change('`cancel`', scheduled, options, () => cancellationOf(scheduled));
  }

  /** Not in the public type. It tells a JavaScript program what to do. */
  transaction(): Promise<never> {
    return Promise.reject(
      argumentError(
        'this producer has no transactions; make one with `client.producer({ transactionalId })`',
      ),
    );
  }

  async flush(options?: SendOptions): Promise<void> {
    signalOf('`flush`', options)?.throwIfAborted();
    await orAbort(this.#outbox.flush(), options?.signal);
  }

  close(options?: SendOptions): Promise<void> {
    return closeWith(options, (given) => this.#closing.run(given, (signal) => this.#close(signal)));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  #change(
    call: string,
    given: { readonly topic: string },
    options: SendOptions | undefined,
    entryFor: (topic: string) => ScheduleEntry | Promise<ScheduleEntry>,
  ): Promise<Scheduled> {
    try {
      if (this.#closing.hasBegun) throw closedError('producer');
      const signal = signalOf(call, options);
      signal?.throwIfAborted();
      const topic = topicName(given?.topic);
      return this.#outbox.schedule(topic, entryFor(topic), signal);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  async #close(signal: AbortSignal): Promise<void> {
    this.#outbox.isClosing = true;
    // Only an abort rejects this. Records that are still pending then fail below.
    await orAbort(this.#outbox.flush(), signal).catch(() => {});
    this.#onClosed();
    await this.#outbox.close();
  }
}
