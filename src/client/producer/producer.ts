import { ruleWarnings } from '../../codec/schedule-input.ts';
import { orAbort } from '../../env/abortable.ts';
import type { Clock } from '../../env/ports.ts';
import type { ScheduleEntry } from '../../rpc/generated/varve/v1/schedule.ts';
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
import type { ClientEnv, Tracing } from '../client-env.ts';
import { Closing } from '../closing.ts';
import { argumentError, closedError } from '../errors.ts';
import { onlyKnown, topicName, type UnknownOptions } from '../options.ts';
import { readBackWarnings } from '../warnings.ts';
import { Outbox, type ProducerDeps } from './outbox.ts';
import { producerSettings } from './producer-options.ts';
import { ScheduleSender } from './schedule-sender.ts';
import { cancellationOf, entryOf } from './scheduled-record.ts';

/** Serializes records, and sends them in batches to the partition leaders. */
export class Producer<K extends Serialization = 'bytes', V extends Serialization = 'bytes'>
  implements api.Producer<K, V>
{
  readonly #tracing: Tracing | undefined;
  readonly #unknown: UnknownOptions;
  readonly #clock: Clock;
  readonly #warn: (text: string, topic: string) => void;
  readonly #outbox: Outbox;
  readonly #schedules: ScheduleSender;
  readonly #stops: readonly (() => void)[];
  readonly #closing = new Closing();

  constructor(options: ProducerOptions<K, V>, env: ClientEnv, deps: ProducerDeps) {
    const settings = producerSettings(options, deps.limits);
    this.#tracing = env.tracing;
    this.#clock = env.clock;
    this.#warn = readBackWarnings(deps.logger);
    this.#unknown = deps.unknown;
    this.#outbox = new Outbox(options, settings, env, deps);
    this.#schedules = new ScheduleSender(settings, env, deps);
    this.#stops = [deps.metadata.keepFresh(() => this.#schedules.topics()), deps.onClosed];
  }

  send(
    record: ProducerRecord<InputOf<K>, InputOf<V>>,
    options?: SendOptions,
  ): Promise<RecordMetadata> {
    return this.#outbox.send(record, this.#signalOf('`send`', options));
  }

  sendBatch(
    records: readonly ProducerRecord<InputOf<K>, InputOf<V>>[],
    options?: SendOptions,
  ): Promise<RecordMetadata[]> {
    return this.#outbox.sendBatch(records, this.#signalOf('`sendBatch`', options));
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
          () => this.#schedules.newId(),
          (plain) => this.#outbox.recordOf(topic, plain),
        ),
      );
    return this.#tracing?.send([record], schedule) ?? schedule();
  }

  async cancel(scheduled: Scheduled, options?: SendOptions): Promise<void> {
    await this.#change('`cancel`', scheduled, options, () => cancellationOf(scheduled));
  }

  transaction(_work: never): Promise<never> {
    return Promise.reject(
      argumentError(
        'this producer has no transactions; make one with `client.producer({ transactionalId })`',
      ),
    );
  }

  async flush(options?: SendOptions): Promise<void> {
    this.#signalOf('`flush`', options)?.throwIfAborted();
    await orAbort(this.#flush(), options?.signal);
  }

  close(options?: SendOptions): Promise<void> {
    return this.#closing.run(this.#signalOf('`close`', options), (signal) => this.#close(signal));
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
    entryFor: (topic: string) => ScheduleEntry | Promise<ScheduleEntry>,
  ): Promise<Scheduled> {
    try {
      if (this.#closing.hasBegun) throw closedError('producer');
      if (typeof options === 'object') onlyKnown(call, options, { signal: true });
      const signal = options?.signal;
      signal?.throwIfAborted();
      const topic = topicName(given?.topic);
      const send = (entry: ScheduleEntry) => this.#sendEntry(topic, entry, signal);
      return orAbort(this.#outbox.serializing.add(entryFor(topic), signal, send), signal);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  #sendEntry(
    topic: string,
    entry: ScheduleEntry,
    signal: AbortSignal | undefined,
  ): Promise<Scheduled> {
    const stored = this.#schedules.send(topic, entry, signal);
    const warnings = entry.repeat === undefined ? [] : [...ruleWarnings(entry.repeat)];
    if (warnings.length === 0) return stored;
    return stored.then((scheduled) => {
      for (const warning of warnings) this.#warn(warning, topic);
      return scheduled;
    });
  }

  async #flush(): Promise<void> {
    await Promise.all([
      this.#outbox.flush(),
      this.#outbox.serializing.flush(() => this.#schedules.flush()),
    ]);
  }

  async #close(signal: AbortSignal): Promise<void> {
    this.#outbox.isClosing = true;
    // Only an abort rejects this. Records that are still pending then fail below.
    await orAbort(this.#flush(), signal).catch(() => {});
    for (const stop of this.#stops) stop();
    this.#schedules.close();
    await this.#outbox.close();
  }
}
