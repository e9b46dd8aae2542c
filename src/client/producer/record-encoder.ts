import {
  headerValueOf,
  type NewHeader,
  type NewRecord,
  type RecordHeader,
} from '../../core/records/record.ts';
import type { ProducerOptions } from '../api/producer.ts';
import type { OutgoingHeader, ProducerRecord } from '../api/records.ts';
import type { Serialization } from '../api/serialization.ts';
import type { ClientEnv, Tracing } from '../client-env.ts';
import { argumentError, VarveError } from '../errors.ts';
import { handled, isPromise } from '../is-promise.ts';
import { onlyKnown, partitionIndex, wholeNumber } from '../options.ts';
import { originOf } from '../record-origin.ts';
import {
  type Encoder,
  encoderOf,
  promisedBytes,
  serializationError,
  unfreed,
} from '../serializer.ts';
import { TurnClock } from '../turn-clock.ts';
import { ProducerBatch } from './producer-batch.ts';
import { copyHeaders, type RecordCopies } from './record-copies.ts';

export type AnyOutgoing = ProducerRecord<unknown, unknown>;
export type Serializers = Pick<ProducerOptions<Serialization, Serialization>, 'key' | 'value'>;

type Bytes = Uint8Array | Promise<Uint8Array>;

/** A record whose serializers may still run. */
interface PendingRecord extends Omit<NewRecord, 'key' | 'value'> {
  readonly key: Bytes | null;
  readonly value: Bytes | null;
}

const NO_HEADERS: readonly NewHeader[] = [];

/** Checks the records of a producer, and runs their serializers. */
export class RecordEncoder {
  readonly #clock: TurnClock;
  readonly #tracing: Tracing | undefined;
  readonly #copies: RecordCopies;
  readonly #encodeKey: Encoder;
  readonly #encodeValue: Encoder;
  /** A serializer may write the value into the buffer that it has returned for the key. */
  readonly #copiesKeys: boolean;
  readonly #maxRecordBytes: number;

  constructor(options: Serializers, maxRecordBytes: number, env: ClientEnv, copies: RecordCopies) {
    this.#clock = new TurnClock(env);
    this.#tracing = env.tracing;
    this.#copies = copies;
    this.#encodeKey = encoderOf(options.key ?? 'bytes', 'key');
    this.#encodeValue = encoderOf(options.value ?? 'bytes', 'value');
    this.#copiesKeys = typeof options.key === 'object';
    this.#maxRecordBytes = maxRecordBytes;
  }

  // Hot path: it allocates only the record as it will be written.
  recordOf(topic: string, given: AnyOutgoing): NewRecord | Promise<NewRecord> {
    const { key, value, headers, timestampMs } = given;
    if ('timestamp' in given) {
      throw argumentError('a record has no `timestamp`; give its time as `timestampMs`');
    }
    for (const name in given) {
      if (!isRecordField(name))
        onlyKnown<object>('a record', given, 'diedAtMs' in given ? deadLetterFields : recordFields);
    }
    // For no time, a record that was read has -1, and a dead letter has null.
    const hasTime =
      timestampMs !== undefined &&
      timestampMs !== null &&
      !(timestampMs === -1 && 'offset' in given);
    const record = {
      key: key === undefined || key === null ? null : this.#encode('key', topic, key),
      value: value === null ? null : this.#encode('value', topic, value),
      headers: headers === undefined ? NO_HEADERS : headersOf(headers),
      timestampMs: hasTime ? timeOf(timestampMs) : this.#clock.wallMs(),
    };
    if (this.#tracing !== undefined) record.headers = this.#tracing.withContext(record.headers);
    return record.key instanceof Promise || record.value instanceof Promise
      ? handled(this.#whenEncoded(topic, this.#copies.of(record)))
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
      bytes = what === 'key' ? this.#encodeKey(value) : this.#encodeValue(value);
    } catch (error) {
      throw serializationError(error, cannotWrite(what, topic));
    }
    if (bytes instanceof Uint8Array)
      return this.#copiesKeys && what === 'key' ? Buffer.from(bytes) : bytes;
    if (isPromise(bytes)) return promisedBytes(bytes, cannotWrite(what, topic));
    throw new VarveError(
      'SERIALIZATION_FAILED',
      `the serializer of the ${what} gave ${typeof bytes} for ${topic}; it must give a Uint8Array`,
    );
  }
}

/**
 * The partition that a record asks for, or -1. One that was read names the partition that it came
 * from, and its key may belong in another one.
 *
 * If the caller has changed that partition, the record is refused. Obeying would fail silently for
 * the records that happen to come from the chosen partition.
 */
export function wantedPartition(
  given: Pick<AnyOutgoing, 'partition' | 'headers'> & { readonly offset?: unknown },
  topic: string,
): number {
  const { partition } = given;
  if (partition === undefined) return -1;
  if (given.offset === undefined) return partitionIndex(partition, topic);
  if ((originOf(given.headers) ?? partition) === partition) return -1;
  throw argumentError(
    `a record with an \`offset\` goes to the partition of its key; to send it to partition ${partition} of ${topic}, leave \`offset\` out`,
  );
}

const cannotWrite = (what: string, topic: string): string =>
  `cannot write the ${what} of a record for ${topic}`;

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

const deadLetterFields = {
  ...recordFields,
  id: true,
  attempts: true,
  error: true,
  stack: true,
  diedAtMs: true,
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
): NewHeader[] {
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

/** For a write that goes on after its call has returned, when the caller may reuse its bytes. */
export const copiedHeaders = (given: Parameters<typeof headersOf>[0]): RecordHeader[] =>
  copyHeaders(headersOf(given));

function headerOf(key: unknown, value: unknown): NewHeader {
  if (typeof key === 'string') {
    if (typeof value === 'string') return { key, value: headerValueOf(value) };
    if (value === null || value instanceof Uint8Array)
      return { key, value: unfreed(value, 'header') };
  }
  throw argumentError(
    `header ${JSON.stringify(key)} must have a text as its name and a Uint8Array, a string or null as its value`,
  );
}
