import type { KeyRecord } from '../../rpc/generated/varve/v1/key.ts';
import type { KeyedOptions } from '../api/keys.ts';
import type { Serialization } from '../api/serialization.ts';
import { argumentError, VarveError } from '../errors.ts';
import { isPromise } from '../is-promise.ts';
import {
  type Decoder,
  decoderOf,
  type Encoder,
  encoderOf,
  serializationError,
} from '../serializer.ts';

/** A key of one call. */
export interface Key {
  /** As the program gave it. */
  readonly given: unknown;
  readonly bytes: Uint8Array;
  /** The topic and the bytes, for maps. */
  readonly name: string;
}

/** Turns the keys and values of one topic into bytes and back. */
export class KeyCodec {
  readonly decodeKey: Decoder;
  readonly decodeValue: Decoder;
  readonly #topic: string;
  readonly #encodeKey: Encoder;
  readonly #encodeValue: Encoder;

  constructor(topic: string, options: KeyedOptions<Serialization, Serialization>) {
    const { key = 'string', value = 'bytes' } = options;
    this.#topic = topic;
    this.#encodeKey = encoderOf(key, 'key');
    this.#encodeValue = encoderOf(value, 'value');
    this.decodeKey = decoderOf(key, 'key');
    this.decodeValue = decoderOf(value, 'value');
  }

  key(given: unknown): Key {
    // UTF-8 has one replacement for all lone surrogates, so such keys would share a history.
    if (typeof given === 'string' && !given.isWellFormed())
      throw argumentError(`key ${JSON.stringify(given)} for ${this.#topic} is not valid Unicode`);
    const bytes = this.#encode(this.#encodeKey, given, 'key');
    return { given, bytes, name: this.nameOf(bytes) };
  }

  nameOf(key: Uint8Array): string {
    return `${this.#topic}/${Buffer.from(key.buffer, key.byteOffset, key.length).toString('latin1')}`;
  }

  value(given: unknown): Uint8Array {
    return this.#encode(this.#encodeValue, given, 'value');
  }

  /** The value of a record, `null` if it has none. A promise if a schema checks asynchronously. */
  valueOf({ value, offset }: Pick<KeyRecord, 'value' | 'offset'>, partition: number): unknown {
    const fail = (cause: unknown): never => {
      const topic = this.#topic;
      const subject = `the record at offset ${offset} of ${topic}-${partition} cannot be read`;
      const { code, message } = serializationError(cause, subject);
      throw new VarveError(code, message, { cause, record: { topic, partition, offset } });
    };
    try {
      const decoded = value === undefined ? null : this.decodeValue(value);
      return isPromise(decoded) ? decoded.catch(fail) : decoded;
    } catch (cause) {
      return fail(cause);
    }
  }

  #encode(encode: Encoder, given: unknown, what: string): Uint8Array {
    // JSON would turn a promise into {}, and NaN into null.
    if (given === null || given === undefined || Number.isNaN(given))
      throw argumentError(`a ${what} for ${this.#topic} must not be ${given}`);
    if (isPromise(given))
      throw argumentError(`a ${what} for ${this.#topic} is a promise; await it first`);
    try {
      // The bytes leave later, and the program may reuse its buffer meanwhile.
      return Buffer.from(encode(given));
    } catch (cause) {
      throw serializationError(cause, `a ${what} for ${this.#topic} cannot be written`);
    }
  }
}

/** A key as error messages show it. */
export const shownKey = ({ bytes }: Key): string =>
  JSON.stringify(Buffer.from(bytes.subarray(0, 100)).toString());
