import type { KeyRecord } from '../../base/rpc/generated/varve/v1/key.ts';
import type { NewHeader } from '../../core/records/record.ts';
import type { EventHeaders, KeyedOptions } from '../api/keys.ts';
import type { Serialization } from '../api/serialization.ts';
import { argumentError, VarveError } from '../errors.ts';
import { isPromise } from '../is-promise.ts';
import { stripsFields } from '../json-encoders.ts';
import { copiedHeaders } from '../producer/record-encoder.ts';
import {
  causeOf,
  type Decoder,
  type Encoder,
  encoderOf,
  hasDropped,
  promisedBytes,
  retriableDecoderOf,
  serializationError,
  TransientFailure,
} from '../serializer.ts';

/** A key of one call. */
export interface Key {
  /** As the application gave it. */
  readonly given: unknown;
  readonly bytes: Uint8Array;
  /** The topic and the bytes, for maps. */
  readonly name: string;
}

export type CodecOptions = KeyedOptions<Serialization, Serialization> & {
  readonly eventHeaders?: EventHeaders<never> | undefined;
};

/** A promise while an asynchronous serializer runs. */
export type PendingBytes = Uint8Array | Promise<Uint8Array>;

/** The serialized events of one key. */
export interface EncodedEvents {
  readonly values: readonly PendingBytes[];
  /** The headers of each individual value. */
  readonly headers?: readonly (readonly NewHeader[])[];
}

/** Turns the keys and values of one topic into bytes and back. */
export class KeyCodec {
  /** Pass its failures to `serializationError`. */
  readonly decodeValue: Decoder;
  /** For views, which retry. */
  readonly retriable: { readonly key: Decoder; readonly value: Decoder };
  readonly #topic: string;
  readonly #serialization: Serialization;
  readonly #decodeKey: Decoder;
  readonly #encodeKey: Encoder;
  readonly #encodeValue: Encoder;
  readonly #eventHeaders: EventHeaders<never> | undefined;
  /**
   * Readers get another thing than the application gave: a schema's output, or bytes for a text.
   */
  readonly #isConverted: boolean;

  constructor(topic: string, options: CodecOptions, watched: (decode: Decoder) => Decoder) {
    const { key = 'string', value = 'bytes' } = options;
    this.#topic = topic;
    this.#serialization = value;
    this.#isConverted = value === 'bytes' || '~standard' in Object(value);
    this.#eventHeaders = checkedEventHeaders(options.eventHeaders);
    this.#encodeKey = encoderOf(key, 'key');
    this.#encodeValue = encoderOf(value, 'value');
    this.retriable = {
      key: retriableDecoderOf(key, 'key'),
      value: retriableDecoderOf(value, 'value'),
    };
    this.#decodeKey = watched(this.retriable.key);
    this.decodeValue = watched(this.retriable.value);
  }

  key(given: unknown): Key {
    // UTF-8 has one replacement for all lone surrogates, so such keys would share a history.
    if (typeof given === 'string' && !given.isWellFormed())
      throw argumentError(`key ${JSON.stringify(given)} for ${this.#topic} is not valid Unicode`);
    const bytes = this.#encode(this.#encodeKey, given, 'key');
    // The bytes decide at once which earlier writes a call waits for.
    if (bytes instanceof Promise) {
      const message = `the key serializer for ${this.#topic} has returned a promise, but only values may be serialized asynchronously here; serialize the key first, and use \`key: 'bytes'\``;
      throw new VarveError('SERIALIZATION_FAILED', message);
    }
    return { given, bytes, name: this.nameOf(bytes) };
  }

  nameOf(key: Uint8Array): string {
    const bytes = Buffer.isBuffer(key) ? key : Buffer.from(key.buffer, key.byteOffset, key.length);
    return `${this.#topic}/${bytes.toString('latin1')}`;
  }

  value(given: unknown): PendingBytes {
    return this.#encode(this.#encodeValue, given, 'value');
  }

  /** The key as readers get it, however the application has spelled it. */
  keyOf({ bytes, given }: Key): unknown {
    try {
      const key = this.#decodeKey(Buffer.from(bytes));
      if (!isPromise(key)) return key;
    } catch {
      // An entity works with a key that cannot be read back.
    }
    return given;
  }

  /** A promise if the decoder is asynchronous. */
  decodeKey(bytes: Uint8Array): unknown {
    const key = this.#decodeKey(bytes);
    if (!isPromise(key)) return key;
    return key.catch((failure: unknown) => {
      throw serializationError(failure, `a key of ${this.#topic} cannot be read`);
    });
  }

  events(events: readonly unknown[], ofCall: EventHeaders<never> | undefined): EncodedEvents {
    const values: PendingBytes[] = [];
    for (const event of events) values.push(this.value(event));
    const ofStore = this.#eventHeaders;
    if (checkedEventHeaders(ofCall) === undefined && ofStore === undefined) return { values };
    const headers = values.map((bytes, index) => {
      const isRead = this.#isConverted && !isPromise(bytes);
      const event = (isRead ? this.decodeValue(bytes) : events[index]) as never;
      return overridden(ownHeaders(ofStore?.(event, index)), ownHeaders(ofCall?.(event, index)));
    });
    return { values, headers };
  }

  async valuesOf(records: readonly KeyRecord[], partition: number): Promise<unknown[]> {
    const values = [];
    for (const record of records) {
      const value = this.valueOf(record, partition);
      values.push(isPromise(value) ? await value : value);
    }
    return values;
  }

  /** The value of a record, `null` if it has none. A promise if the decoder is asynchronous. */
  valueOf({ value, offset }: Pick<KeyRecord, 'value' | 'offset'>, partition: number): unknown {
    const fail = (cause: unknown): never => {
      throw this.unreadable(cause, partition, offset);
    };
    try {
      const decoded = value === undefined ? null : this.decodeValue(value);
      return isPromise(decoded) ? decoded.catch(fail) : decoded;
    } catch (cause) {
      return fail(cause);
    }
  }

  /** Whether the schema has left out a field when it made `decoded` of a record. */
  hasDropped({ value }: Pick<KeyRecord, 'value'>, decoded: unknown): boolean {
    return value !== undefined && hasDropped(this.#serialization, value, decoded);
  }

  /** The same, but only if it has not made other fields of it, as an upcast does. */
  hasStripped({ value }: Pick<KeyRecord, 'value'>, decoded: unknown): boolean {
    return value !== undefined && hasDropped(this.#serialization, value, decoded, stripsFields);
  }

  unreadable(failure: unknown, partition: number, offset: number): VarveError {
    const topic = this.#topic;
    const subject = `the record at offset ${offset} of ${topic}-${partition} cannot be read`;
    const { code, message } = serializationError(failure, subject);
    const cause = causeOf(failure);
    return new VarveError(code, message, {
      cause,
      // Not the flag of the cause: a view keeps its error until the key is written again.
      retriable: failure instanceof TransientFailure,
      record: { topic, partition, offset },
    });
  }

  #encode(encode: Encoder, given: unknown, what: string): PendingBytes {
    // JSON would turn a promise into {}, and NaN into null.
    if (given === null || given === undefined || Number.isNaN(given))
      throw argumentError(`a ${what} for ${this.#topic} must not be ${given}`);
    if (isPromise(given))
      throw argumentError(`a ${what} for ${this.#topic} is a promise; await it first`);
    try {
      const bytes = encode(given);
      if (isPromise(bytes)) return promisedBytes(bytes, this.#cannotWrite(what));
      // The bytes leave later, and the application may reuse its buffer meanwhile.
      return Buffer.from(bytes);
    } catch (cause) {
      throw serializationError(cause, this.#cannotWrite(what));
    }
  }

  #cannotWrite(what: string): string {
    return `a ${what} for ${this.#topic} cannot be written`;
  }
}

/** A key as error messages show it. */
export const shownKey = ({ bytes }: Key): string =>
  JSON.stringify(Buffer.from(bytes.subarray(0, 100)).toString());

/** `later`, after those of `earlier` whose names it does not have. */
export const overridden = <Header extends { readonly key: string }>(
  earlier: readonly Header[],
  later: readonly Header[],
): Header[] => [...earlier.filter(({ key }) => !later.some((one) => one.key === key)), ...later];

function ownHeaders(given: ReturnType<EventHeaders<never>>): NewHeader[] {
  if (isPromise(given)) throw argumentError('`eventHeaders` must not be asynchronous');
  return copiedHeaders(given ?? []);
}

function checkedEventHeaders<Given>(given: Given): Given {
  if (given === undefined || typeof given === 'function') return given;
  throw argumentError(
    'option `eventHeaders` must be a function that returns the headers of an event',
  );
}
