import type { StandardSchemaV1 } from './standard-schema.ts';

/** Turns values into bytes and back. What it throws becomes the cause of a SERIALIZATION_FAILED. */
export interface Serializer<T> {
  /** Makes the bytes to store. It never gets `null`. */
  serialize(value: T): Uint8Array;
  /** Reads stored bytes. Throw if they are not valid. */
  deserialize(bytes: Uint8Array): T;
}

/**
 * A serializer whose functions may return promises, such as one that uses a schema registry. Only
 * the keys of event stores, tables and `findByKey` must be serialized synchronously.
 */
export interface AsyncSerializer<T> {
  /**
   * Makes the bytes to store. It never gets `null`. Records keep the order of their sends, whichever
   * promise resolves first.
   */
  serialize(value: T): Uint8Array | Promise<Uint8Array>;
  /**
   * Reads stored bytes. Consumers retry a rejected promise for `decodeRetryMs`, and for a job it is
   * a failed attempt. For bytes that can never be read, throw synchronously, or reject with an error
   * that has `retriable: false`.
   */
  deserialize(bytes: Uint8Array): T | Promise<T>;
}

/** Options of `json` with a schema. */
export interface JsonOptions {
  /**
   * `output` stores what the schema returns: with its defaults, and without the fields that it
   * drops. A value is refused unless the schema reads it back unchanged. `input` stores what was
   * given, even with fields that the schema drops, and without its defaults.
   */
  readonly store: 'output' | 'input';
}

/**
 * How keys or values are written:
 * - `bytes` (the default): as they are; when sending, a string is taken as UTF-8.
 * - `string`: UTF-8. Other bytes are unreadable.
 * - `json`: JSON in UTF-8. What JSON would lose, such as a Map or NaN, is refused.
 * - a Standard Schema: JSON, checked on both sides. What is stored is the schema's output. If that
 *   does not read back, as with most transforms, it is the input, unless the schema drops or fills
 *   in a field. A schema that checks asynchronously is awaited when reading and refused when
 *   sending.
 * - a pair of functions of your own, which may be asynchronous.
 *
 * `null` is never passed to any of them: it stands for no key, or for a tombstone.
 */
export type Serialization =
  | 'bytes'
  | 'string'
  | 'json'
  | Serializer<unknown>
  | AsyncSerializer<unknown>
  | StandardSchemaV1<unknown, unknown>;

/** The type of value that a serialization takes. */
export type InputOf<S extends Serialization> =
  S extends StandardSchemaV1<infer Input, unknown>
    ? Input
    : S extends AsyncSerializer<infer T>
      ? T
      : S extends 'string'
        ? string
        : S extends 'json'
          ? unknown
          : Uint8Array | string;

/** The type of value that a serialization gives to readers. */
export type OutputOf<S extends Serialization> =
  S extends StandardSchemaV1<unknown, infer Output>
    ? Output
    : S extends AsyncSerializer<infer T>
      ? T
      : S extends 'string'
        ? string
        : S extends 'json'
          ? unknown
          : Uint8Array;
