import { orAbort } from '../../env/abortable.ts';
import type { NewRecord, RecordHeader } from '../../records/record.ts';
import type { Logger } from '../../telemetry/logger.ts';
import type { ProducerOptions } from '../api/producer.ts';
import type { OutgoingHeader, ProducerRecord, RecordMetadata } from '../api/records.ts';
import type { Serialization } from '../api/serialization.ts';
import type { ClientEnv, Tracing } from '../client-env.ts';
import type { BrokerChannels } from '../cluster/broker-channels.ts';
import type { ClusterMetadata } from '../cluster/cluster-metadata.ts';
import { argumentError, closedError, VarveError } from '../errors.ts';
import { andThen, handled, isPromise } from '../is-promise.ts';
import { partitionIndex, topicName, type UnknownOptions, wholeNumber } from '../options.ts';
import { type Encoder, encoderOf, promisedBytes, serializationError } from '../serializer.ts';
import { TurnClock } from '../turn-clock.ts';
import { readBackWarnings } from '../warnings.ts';
import { Admission, type Admitted, promiseOf } from './admission.ts';
import { DeduplicatingSender } from './deduplicating-sender.ts';
import { ProducerBatch, type ProducerIdentity } from './producer-batch.ts';
import type { ProducerLimits, ProducerSettings } from './producer-options.ts';
import { Receipts } from './receipts.ts';
import { RecordAccumulator } from './record-accumulator.ts';
import { Sender } from './sender.ts';
import { SerializerQueue } from './serializer-queue.ts';

/** The dependencies that a producer shares with its client. */
export interface ProducerDeps {
  readonly channels: BrokerChannels;
  readonly metadata: ClusterMetadata;
  readonly logger: Logger;
  readonly limits: ProducerLimits;
  readonly unknown: UnknownOptions;
  readonly onClosed: () => void;
}

export type AnyOutgoing = ProducerRecord<unknown, unknown>;

/** A record that is checked and encoded, to be sent later. */
export interface EncodedRecord {
  readonly topic: string;
  readonly record: NewRecord;
  /** -1 to have one picked. */
  readonly partition: number;
}

type Bytes = Uint8Array | Promise<Uint8Array>;

/** A record whose serializers may still run. */
interface PendingRecord extends Omit<NewRecord, 'key' | 'value'> {
  readonly key: Bytes | null;
  readonly value: Bytes | null;
}

const NO_HEADERS: readonly RecordHeader[] = [];

/**
 * Encodes records and delivers them to their partitions, for a plain producer or a transactional
 * one.
 */
export class Outbox {
  /** While it is set, new records are refused. */
  isClosing = false;
  /** Whatever is made of `recordOf` is sent through this queue, to keep its order. */
  readonly serializing: SerializerQueue;
  readonly #clock: TurnClock;
  readonly #tracing: Tracing | undefined;
  readonly #unknown: UnknownOptions;
  readonly #encodeKey: Encoder;
  readonly #encodeValue: Encoder;
  readonly #maxRecordBytes: number;
  readonly #accumulator: RecordAccumulator;
  readonly #admission: Admission;
  readonly #sender: Sender;
  readonly #deduplicating: DeduplicatingSender;
  readonly #stops: readonly (() => void)[];

  constructor(
    options: Pick<ProducerOptions<Serialization, Serialization>, 'key' | 'value'>,
    settings: ProducerSettings,
    env: ClientEnv,
    deps: Omit<ProducerDeps, 'onClosed'>,
  ) {
    const { channels, metadata, logger } = deps;
    this.#clock = new TurnClock(env);
    this.#tracing = env.tracing;
    this.#unknown = deps.unknown;
    const readBack = { isStrict: false, warn: readBackWarnings(logger) };
    this.#encodeKey = encoderOf(options.key ?? 'bytes', 'key', readBack);
    this.#encodeValue = encoderOf(options.value ?? 'bytes', 'value', readBack);
    this.#maxRecordBytes = Math.min(deps.limits.maxBatchBytes, settings.bufferBytes);
    this.serializing = new SerializerQueue(settings.deliveryTimeoutMs, env);
    const accumulator = new RecordAccumulator(settings, env);
    const sender = new Sender(settings, env, { channels, metadata, accumulator, logger });
    this.#accumulator = accumulator;
    this.#sender = sender;
    this.#admission = new Admission(settings, env, {
      metadata,
      accumulator,
      sender,
    });
    this.#deduplicating = new DeduplicatingSender(settings, env, {
      ...deps,
      admission: this.#admission,
    });
    this.#stops = [
      metadata.onChange(() => this.#admission.refresh()),
      metadata.keepFresh(() => this.#admission.topics()),
    ];
  }

  send(record: AnyOutgoing, signal: AbortSignal | undefined): Promise<RecordMetadata> {
    if (this.#tracing === undefined) return this.#send(record, signal);
    // With `bind`, since a closure would make every call allocate its variables.
    return this.#tracing.send([record], this.#send.bind(this, record, signal));
  }

  sendBatch(
    records: readonly AnyOutgoing[],
    signal: AbortSignal | undefined,
  ): Promise<RecordMetadata[]> {
    const send = (): Promise<RecordMetadata[]> => {
      const receipts = new Receipts();
      for (const record of records) receipts.add(this.#admit(record, signal));
      return orAbort(receipts.all(), signal);
    };
    return this.#tracing?.send(records, send) ?? send();
  }

  /** The result shares no bytes with the application, which may use its own again. */
  encode(given: AnyOutgoing): EncodedRecord | Promise<EncodedRecord> {
    const topic = topicName(given?.topic);
    const encoded = this.recordOf(topic, given);
    const partition = given.partition === undefined ? -1 : partitionIndex(given.partition, topic);
    return andThen(encoded, (record) => ({ topic, record: copyOf(record), partition }));
  }

  /** Throws the errors that are known at once. */
  sendEncoded({ topic, record, partition }: EncodedRecord): Promise<RecordMetadata> {
    return promiseOf(this.#admission.send(topic, record, partition, undefined));
  }

  /** Resolves when every record sent before is stored or has failed; nothing lingers meanwhile. */
  async flush(): Promise<void> {
    await this.serializing.flush(async () => {
      const pending = this.#deduplicating.pending();
      // Plain records may be among these, and they reach their batches only afterwards.
      if (pending.length > 0) await Promise.allSettled([...pending, this.#flushBatches()]);
      await this.#flushBatches();
    });
  }

  async #flushBatches(): Promise<void> {
    const waiting = this.#admission.waiting();
    this.#sender.wake();
    await Promise.all([this.#accumulator.flush(), Promise.allSettled(waiting)]);
  }

  /** The records from now on belong to the transaction of this epoch. The outbox must be empty. */
  beginTransaction(identity: ProducerIdentity): void {
    this.#sender.beginTransaction(identity);
  }

  /** Fails all records that are not settled. Responses that still come are ignored. */
  discard(error: VarveError): void {
    this.serializing.failAll(error);
    this.#admission.failAll(error);
    for (const queue of this.#accumulator.active) queue.failAll(error);
  }

  /** Fails what is not settled, and ends the streams. */
  async close(): Promise<void> {
    for (const stop of this.#stops) stop();
    const error = closedError('producer');
    this.serializing.failAll(error);
    this.#admission.failAll(error);
    this.#deduplicating.close(error);
    await this.#sender.close(error);
  }

  #send(record: AnyOutgoing, signal: AbortSignal | undefined): Promise<RecordMetadata> {
    const sent = promiseOf(this.#admit(record, signal));
    return signal === undefined ? sent : orAbort(sent, signal);
  }

  #admit(given: AnyOutgoing, signal: AbortSignal | undefined): Admitted {
    try {
      if (this.isClosing) throw closedError('producer');
      signal?.throwIfAborted();
      const topic = topicName(given.topic);
      const record = this.recordOf(topic, given);
      const wanted = given.partition === undefined ? -1 : partitionIndex(given.partition, topic);
      const id = this.#deduplicating.idOf(given);
      return this.serializing.isReady(record)
        ? this.#route(topic, record, wanted, id, signal)
        : this.#admitLater(topic, record, wanted, id, signal);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  #admitLater(
    topic: string,
    encoded: NewRecord | Promise<NewRecord>,
    wanted: number,
    id: string | undefined,
    signal: AbortSignal | undefined,
  ): Promise<RecordMetadata> {
    return this.serializing.add(encoded, signal, (record) =>
      promiseOf(this.#route(topic, record, wanted, id, signal)),
    );
  }

  #route(
    topic: string,
    record: NewRecord,
    wanted: number,
    id: string | undefined,
    signal: AbortSignal | undefined,
  ): Admitted {
    if (id !== undefined) return this.#deduplicating.send(topic, copyOf(record), id, signal);
    return this.#deduplicating.isBusy(topic)
      ? this.#deduplicating.hold(topic, copyOf(record), wanted, signal)
      : this.#admission.send(topic, record, wanted, signal);
  }

  // Hot path: it allocates only the record as it will be written.
  recordOf(topic: string, given: AnyOutgoing): NewRecord | Promise<NewRecord> {
    const { key, value, headers, timestampMs } = given;
    if ('timestamp' in given) {
      throw argumentError('a record has no `timestamp`; give its time as `timestampMs`');
    }
    for (const name in given) {
      if (!isRecordField(name)) this.#unknown.check('a record', given, recordFields);
    }
    // A record that was read has -1 for no time.
    const hasTime = timestampMs !== undefined && !(timestampMs === -1 && 'offset' in given);
    const record = {
      key: key === undefined || key === null ? null : this.#encode('key', topic, key),
      value: value === null ? null : this.#encode('value', topic, value),
      headers: headers === undefined ? NO_HEADERS : headersOf(headers),
      timestampMs: hasTime ? timeOf(timestampMs) : this.#clock.wallMs(),
    };
    if (this.#tracing !== undefined) record.headers = this.#tracing.withContext(record.headers);
    return record.key instanceof Promise || record.value instanceof Promise
      ? handled(this.#whenEncoded(topic, copyOf(record)))
      : this.#checkSize(topic, record as NewRecord);
  }

  async #whenEncoded(topic: string, record: PendingRecord): Promise<NewRecord> {
    return this.#checkSize(topic, { ...record, key: await record.key, value: await record.value });
  }

  #checkSize(topic: string, record: NewRecord): NewRecord {
    const bytes = ProducerBatch.boundOf(record);
    if (bytes > this.#maxRecordBytes) {
      throw new VarveError(
        'MESSAGE_TOO_LARGE',
        `a record for ${topic} takes ${bytes} bytes; at most ${this.#maxRecordBytes} can be sent (bufferBytes, and grpc.message.max.bytes of the broker)`,
      );
    }
    return record;
  }

  #encode(what: 'key' | 'value', topic: string, value: unknown): Bytes {
    let bytes: unknown;
    try {
      bytes = what === 'key' ? this.#encodeKey(value, topic) : this.#encodeValue(value, topic);
    } catch (error) {
      throw serializationError(error, cannotWrite(what, topic));
    }
    if (bytes instanceof Uint8Array) return bytes;
    if (isPromise(bytes)) return promisedBytes(bytes, cannotWrite(what, topic));
    throw new VarveError(
      'SERIALIZATION_FAILED',
      `the serializer of the ${what} gave ${typeof bytes} for ${topic}; it must give a Uint8Array`,
    );
  }
}

const cannotWrite = (what: string, topic: string): string =>
  `cannot write the ${what} of a record for ${topic}`;

function copyOf<R extends PendingRecord>(record: R): R {
  const { key, value, headers = NO_HEADERS } = record;
  return {
    ...record,
    key: key instanceof Uint8Array ? Buffer.from(key) : key,
    value: value instanceof Uint8Array ? Buffer.from(value) : value,
    headers: headers.map(({ key, value }) => ({ key, value: value && Buffer.from(value) })),
  };
}

/** `offset` and `attempt` are there so that a record or job that was read may be sent as it is. */
const recordFields = {
  topic: true,
  key: true,
  value: true,
  headers: true,
  partition: true,
  timestampMs: true,
  offset: true,
  attempt: true,
  deduplicationId: true,
} as const;

// Hot path: the same as `recordFields`, and faster than a look-up there.
const isRecordField = (name: string): boolean =>
  name === 'topic' ||
  name === 'value' ||
  name === 'key' ||
  name === 'partition' ||
  name === 'headers' ||
  name === 'timestampMs' ||
  name === 'offset' ||
  name === 'attempt' ||
  name === 'deduplicationId';

const timeOf = (timestampMs: number): number =>
  wholeNumber('the timestampMs of a record', timestampMs, { min: 0 });

export function headersOf(
  given: NonNullable<ProducerRecord<never, never>['headers']>,
): RecordHeader[] {
  // JavaScript applications write `headers: isTraced && { … }`.
  if (!given) return [];
  if (typeof given !== 'object')
    throw argumentError(
      `the headers of a record must be an object, a Map or a list, not a ${typeof given}`,
    );
  // A Map and the Headers of `fetch` have no keys of their own.
  if (Symbol.iterator in given) {
    const listed = [...(given as Iterable<OutgoingHeader | [unknown, unknown]>)];
    return listed.map((each) =>
      Array.isArray(each) ? headerOf(each[0], each[1]) : headerOf(each.key, each.value),
    );
  }
  // Hot path: no pair is made for a header.
  const values = given as Readonly<Record<string, unknown>>;
  return Object.keys(values).map((key) => headerOf(key, values[key]));
}

function headerOf(key: unknown, value: unknown): RecordHeader {
  const bytes = typeof value === 'string' ? Buffer.from(value, 'utf8') : value;
  const isRight = typeof key === 'string' && (bytes === null || bytes instanceof Uint8Array);
  if (isRight) return { key, value: bytes };
  throw argumentError(
    `header ${JSON.stringify(key)} must have a text as its name and a Uint8Array, a string or null as its value`,
  );
}
