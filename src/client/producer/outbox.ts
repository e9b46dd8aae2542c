import type { ScheduleEntry } from '../../base/rpc/generated/varve/v1/schedule.ts';
import type { NewRecord } from '../../core/records/record.ts';
import type { Scheduled } from '../api/producer.ts';
import type { RecordMetadata } from '../api/records.ts';
import type { ClientEnv } from '../client-env.ts';
import type { ClusterDeps } from '../cluster/broker-streams.ts';
import { closedError, type VarveError } from '../errors.ts';
import { every } from '../every.ts';
import { andThen } from '../is-promise.ts';
import { KeyRouter } from '../keys/key-router.ts';
import { observed, sendOf } from '../opentelemetry.ts';
import { topicName } from '../options.ts';
import { Admission, WHOLE_BATCH } from './admission.ts';
import { DeduplicatedRecord, deduplicationIdOf } from './deduplicated-record.ts';
import { ProducerBatch, type ProducerIdentity } from './producer-batch.ts';
import type { ProducerLimits, ProducerSettings } from './producer-options.ts';
import { type Admitted, Receipts } from './receipts.ts';
import { RecordAccumulator } from './record-accumulator.ts';
import { RecordCopies } from './record-copies.ts';
import {
  type AnyOutgoing,
  RecordEncoder,
  type Serializers,
  wantedPartition,
} from './record-encoder.ts';
import { ScheduleSender } from './schedule-sender.ts';
import { Sender } from './sender.ts';
import { plainWrite, TopicLine, type TopicLineDeps, type Write } from './topic-line.ts';
import { WaitingCalls } from './waiting-calls.ts';

/** A topic without a call for one to two such intervals is idle. */
const IDLE_MS = 15_000;

/** The client of a producer, which holds it only while it has topics in use. */
export interface ProducerHost {
  /** Throws if the client is closed. */
  onWake(): void;
  /** Nothing is unsettled. The host may call `rest`, which ends the streams if that still holds. */
  onIdle(rest: () => void): void;
  onRest(rest: () => void): void;
}

/** The dependencies that a producer shares with its client. */
export interface ProducerDeps extends ClusterDeps {
  readonly limits: ProducerLimits;
  readonly host?: ProducerHost;
  readonly onClosed: () => void;
}

/** A record that is checked and encoded, to be sent later. */
export interface EncodedRecord {
  readonly topic: string;
  readonly record: NewRecord;
  /** -1 to have one picked. */
  readonly partition: number;
}

/** Delivers records to their partitions, for a plain producer or a transactional one. */
export class Outbox {
  /** While it is set, new records are refused. */
  isClosing = false;
  readonly encoder: RecordEncoder;
  readonly schedules: ScheduleSender;
  readonly #parts: TopicLineDeps;
  readonly #sender: Sender;
  readonly #host: ProducerHost | undefined;
  readonly #maxBatchBytes: number;
  /** The topics in use. */
  readonly #topics = new Map<string, TopicLine>();
  /** Undefined while the producer rests: the client then has no reference to it. */
  #stops: readonly (() => void)[] | undefined;

  constructor(
    options: Serializers,
    settings: ProducerSettings,
    env: ClientEnv,
    deps: Omit<ProducerDeps, 'onClosed'>,
  ) {
    const { maxBatchBytes } = deps.limits;
    const copies = new RecordCopies();
    const maxRecordBytes = Math.min(maxBatchBytes, settings.bufferBytes);
    this.encoder = new RecordEncoder(options, maxRecordBytes, env, copies);
    this.schedules = new ScheduleSender(settings, env, deps);
    const onEmpty = (): void => this.#noteIdle();
    const calls = new WaitingCalls(settings.deliveryTimeoutMs, env, onEmpty);
    const accumulator = new RecordAccumulator(settings, env);
    this.#sender = new Sender(settings, env, { ...deps, accumulator, onEmpty });
    this.#host = deps.host;
    this.#maxBatchBytes = maxBatchBytes;
    this.#parts = {
      env,
      settings,
      metadata: deps.metadata,
      calls,
      accumulator,
      copies,
      admission: new Admission(accumulator, this.#sender, calls),
      router: new KeyRouter(env, deps, maxBatchBytes),
      schedules: this.schedules,
      partitioner: settings.partitioner,
    };
  }

  send(record: AnyOutgoing, signal: AbortSignal | undefined): Promise<RecordMetadata> {
    const { env } = this.#parts;
    if (env.tracing === undefined && env.metrics === undefined) return this.#send(record, signal);
    // With `bind`, since a closure would make every call allocate its variables.
    return observed(env, sendOf([record]), this.#send.bind(this, record, signal));
  }

  sendBatch(
    records: readonly AnyOutgoing[],
    signal: AbortSignal | undefined,
  ): Promise<RecordMetadata[]> {
    const send = (): Promise<RecordMetadata[]> => {
      if (signal?.aborted) return Promise.reject(signal.reason);
      const receipts = new Receipts((batch) =>
        signal === undefined ? batch.outcome : this.#follow(batch, WHOLE_BATCH, signal),
      );
      for (const record of records) receipts.add(this.#admit(record, signal));
      return receipts.all();
    };
    const { env } = this.#parts;
    return (env.tracing ?? env.metrics) ? observed(env, sendOf(records), send) : send();
  }

  /** Throws the errors that are known at once. */
  schedule(
    topic: string,
    entry: ScheduleEntry | Promise<ScheduleEntry>,
    signal: AbortSignal | undefined,
  ): Promise<Scheduled> {
    const write = andThen(entry, (entry): Write => ({ kind: 'schedule', entry }));
    return this.#lineOf(topic).add(write, signal);
  }

  /** The result shares no bytes with the application, which may use its own again. */
  encode(given: AnyOutgoing): EncodedRecord | Promise<EncodedRecord> {
    const topic = topicName(given?.topic);
    const encoded = this.encoder.recordOf(topic, given);
    const partition = wantedPartition(given, topic);
    const { copies } = this.#parts;
    return andThen(encoded, (record) => ({ topic, record: copies.of(record), partition }));
  }

  /** Throws the errors that are known at once. */
  sendEncoded({ topic, record, partition }: EncodedRecord): Promise<RecordMetadata> {
    const admitted = this.#lineOf(topic).send<RecordMetadata>(record, partition, undefined);
    return admitted instanceof ProducerBatch ? admitted.promiseOfLast() : admitted;
  }

  /** Resolves when every record sent before is stored or has failed; nothing lingers meanwhile. */
  async flush(): Promise<void> {
    const { accumulator, calls } = this.#parts;
    // Records that are taken back from their batches begin again as calls.
    for (let withdrawn = -1; withdrawn !== accumulator.withdrawnCount;) {
      withdrawn = accumulator.withdrawnCount;
      this.#sender.wake();
      await Promise.all([accumulator.flush(), calls.flush()]);
    }
  }

  /** The records from now on belong to the transaction of this epoch. The outbox must be empty. */
  beginTransaction(identity: ProducerIdentity): void {
    this.#sender.beginTransaction(identity);
  }

  /** Fails all records that are not settled. Responses that still come are ignored. */
  discard(error: VarveError): void {
    this.#parts.calls.failAll(error);
    for (const queue of this.#parts.accumulator.active) queue.failAll(error);
  }

  /** Fails what is not settled, and ends the streams. */
  async close(): Promise<void> {
    this.isClosing = true;
    this.discard(closedError('producer'));
    this.schedules.close();
    const closed = this.#sender.close();
    this.#release();
    await closed;
  }

  #send(record: AnyOutgoing, signal: AbortSignal | undefined): Promise<RecordMetadata> {
    const admitted = this.#admit(record, signal);
    if (!(admitted instanceof ProducerBatch)) return admitted;
    if (signal === undefined) return admitted.promiseOfLast();
    return this.#follow(admitted, admitted.recordCount - 1, signal);
  }

  /** A promise of the batch would keep the signal and its reason for as long as the batch waits. */
  #follow<Result>(batch: ProducerBatch, index: number, signal: AbortSignal): Promise<Result> {
    const { calls, admission } = this.#parts;
    return calls.add(admission.lineOf(batch), index).promise(signal);
  }

  #admit(given: AnyOutgoing, signal: AbortSignal | undefined): Admitted {
    try {
      if (this.isClosing) throw closedError('producer');
      signal?.throwIfAborted();
      const topic = topicName(given.topic);
      const record = this.encoder.recordOf(topic, given);
      const wanted = wantedPartition(given, topic);
      const id = deduplicationIdOf(given, this.#parts.partitioner !== undefined);
      return id === undefined && !(record instanceof Promise)
        ? this.#lineOf(topic).send(record, wanted, signal)
        : this.#lineOf(topic).add(this.#writeOf(record, wanted, id), signal);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  #writeOf(
    encoded: NewRecord | Promise<NewRecord>,
    wanted: number,
    id: string | undefined,
  ): Write | Promise<Write> {
    return andThen(encoded, (record): Write => {
      if (id === undefined) return plainWrite(record, wanted);
      const own = this.#parts.copies.of(record);
      return { kind: 'with id', record: new DeduplicatedRecord(id, own, this.#maxBatchBytes) };
    });
  }

  #lineOf(topic: string): TopicLine {
    const known = this.#topics.get(topic);
    if (known !== undefined) return known;
    this.#stops ??= this.#wake();
    const line = new TopicLine(topic, this.#parts);
    this.#topics.set(topic, line);
    return line;
  }

  #wake(): (() => void)[] {
    const { metadata, env, admission } = this.#parts;
    this.#host?.onWake();
    return [
      metadata.onChange(() => {
        for (const line of this.#topics.values()) line.refresh();
        // A partition that has got a leader may use the reserve.
        admission.share();
        this.#sender.wake();
      }),
      metadata.keepFresh(() => this.#topics.keys()),
      every(env.timers, IDLE_MS, () => this.#dropIdleTopics()),
    ];
  }

  /** Their queues stay, as they have the epochs and sequences of the producer id. */
  #dropIdleTopics(): void {
    for (const [name, line] of this.#topics) {
      if (!line.wasUsed && line.isIdle) this.#topics.delete(name);
      line.wasUsed = false;
    }
    if (this.#topics.size === 0) this.#rest();
  }

  get #isIdle(): boolean {
    return this.#parts.calls.isEmpty && this.#parts.accumulator.isEmpty;
  }

  #noteIdle(): void {
    if (this.#parts.calls.isEmpty) this.#parts.copies.forget();
    if (this.#stops !== undefined && this.#isIdle) this.#host?.onIdle(this.#rest);
  }

  readonly #rest = (): void => {
    if (!this.#isIdle || this.isClosing) return;
    void this.#sender.endStreams();
    this.#parts.accumulator.dropSpareMemory();
    this.#release();
  };

  #release(): void {
    for (const stop of this.#stops ?? []) stop();
    this.#stops = undefined;
    this.#topics.clear();
    this.#parts.router.close();
    this.#host?.onRest(this.#rest);
  }
}
