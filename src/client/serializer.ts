import type {
  AsyncSerializer,
  JsonOptions,
  Serialization,
  Serializer,
} from './api/serialization.ts';
import type { StandardSchemaV1 } from './api/standard-schema.ts';
import { differences } from './differences.ts';
import { argumentError, VarveError } from './errors.ts';
import { asBuffer } from './handed-bytes.ts';
import { handled, isPromise } from './is-promise.ts';
import { dropsFields, failure, jsonText, schemaEncoder, wrongType } from './json-encoders.ts';
import { halfSurrogate, oneOf, onlyKnown } from './options.ts';
import { describeIssues } from './standard-schema.ts';

/** This symbol marks the schemas that `json` returns, also for another copy of this package. */
const STORE = Symbol.for('varve.json.store');

const serializeJson = (value: unknown): Uint8Array => encodeUtf8(jsonText(value, 'value'));

/**
 * Like `'json'`, for values of a type that the application vouches for. A Standard Schema checks
 * them, too.
 */
export function json<T>(): Serializer<T>;
/** JSON that a Standard Schema checks, with a choice of what is stored. */
export function json<Input, Output>(
  schema: StandardSchemaV1<Input, Output>,
  options: JsonOptions,
): StandardSchemaV1<Input, Output>;
export function json(schema?: StandardSchemaV1, options?: JsonOptions): Serialization {
  if (schema === undefined) return { serialize: serializeJson, deserialize: decodeJson };
  const standard = schema?.['~standard'];
  if (standard === undefined)
    throw argumentError('`json` takes a Standard Schema, such as one of Valibot or Zod');
  onlyKnown('`json`', options ?? ({} as JsonOptions), { store: true });
  const store = oneOf('option `store` of `json`', options?.store as string, ['output', 'input']);
  return Object.assign({ '~standard': standard }, { [STORE]: store });
}

/** The serialization of a pipeline's input, for its output. It must not drop a result's fields. */
export function inherited(serialization: Serialization): Serialization {
  if (typeof serialization === 'string' || isPlainJson(serialization)) return serialization;
  if (isSerializer(Object(serialization)))
    return readingBack(serialization as AsyncSerializer<unknown>);
  return isSchema(serialization) && Object(serialization)[STORE] === undefined
    ? Object.assign({ '~standard': serialization['~standard'] }, { [STORE]: 'inherited' })
    : serialization;
}

function readingBack(serializer: AsyncSerializer<unknown>): AsyncSerializer<unknown> {
  const then = <T, R>(value: T | Promise<T>, next: (value: T) => R | Promise<R>): R | Promise<R> =>
    isPromise(value) ? Promise.resolve(value as Promise<T>).then(next) : next(value as T);
  const checked = (value: unknown, bytes: Uint8Array, read: unknown): Uint8Array => {
    const dropped = differences(value, read).find(({ is }) => is === undefined);
    if (dropped === undefined) return bytes;
    throw failure(
      `the serializer of the pipeline's input drops value${dropped.place}; give \`output.value\``,
    );
  };
  return {
    deserialize: (bytes) => serializer.deserialize(bytes),
    serialize: (value) =>
      then(serializer.serialize(value), (bytes) =>
        bytes instanceof Uint8Array
          ? then(serializer.deserialize(asBuffer(bytes)), (read) => checked(value, bytes, read))
          : bytes,
      ),
  };
}

export const isPlainJson = (serialization: Serialization): boolean =>
  serialization === 'json' || Object(serialization).serialize === serializeJson;

export const isSchema = (serialization: Serialization): serialization is StandardSchemaV1 =>
  '~standard' in Object(serialization) && !isSerializer(serialization as object);

/** Whether what it decodes is sure to have no view of the bytes. A serializer's result may. */
export const keepsNoBytes = (serialization: Serialization): boolean =>
  serialization === 'string' ||
  serialization === 'json' ||
  Object(serialization).deserialize === decodeJson ||
  isSchema(serialization);

/** Whether a schema has left out a field of stored JSON when it made `decoded` of it. */
export const hasDropped = (
  serialization: Serialization,
  bytes: Uint8Array,
  decoded: unknown,
  drops: typeof dropsFields = dropsFields,
): boolean => isSchema(serialization) && drops(decodeJson(bytes), decoded);

export type Encoder = (value: unknown) => Uint8Array | Promise<Uint8Array>;
export type Decoder = (bytes: Uint8Array) => unknown;

/** @param what `key` or `value`, for messages */
export function encoderOf(serialization: Serialization, what: string): Encoder {
  if (serialization === 'bytes' || serialization === 'string') {
    const wanted = serialization === 'bytes' ? 'a Uint8Array or a string' : 'a string';
    return (value) => {
      if (serialization === 'bytes' && value instanceof Uint8Array) return unfreed(value, what);
      if (typeof value !== 'string') throw wrongType(what, wanted, value);
      if (!value.isWellFormed()) throw failure(halfSurrogate(`the ${what}`));
      return encodeUtf8(value);
    };
  }
  if (serialization === 'json' || isPlainJson(serialization))
    return (value) => encodeUtf8(jsonText(value, what));
  if (isSerializer(serialization))
    return (value) => serialization.serialize(unshared(unfreed(value, what)));
  const textOf = schemaEncoder(schemaOf(serialization, what), Object(serialization)[STORE], what);
  return (value) => encodeUtf8(textOf(value));
}

/**
 * An asynchronous serializer may still read bytes when their owner reuses or frees them. The copy
 * of another subclass would lack its fields.
 */
function unshared(value: unknown): unknown {
  if (Buffer.isBuffer(value)) return Buffer.from(value);
  return value instanceof Uint8Array && value.constructor === Uint8Array ? value.slice() : value;
}

/** A value that was lent and is freed looks empty, and would be stored so. */
export function unfreed<T>(given: T, what: string): T {
  const isEmpty = given instanceof Uint8Array && given.length === 0;
  if (!isEmpty || !(given.buffer as ArrayBuffer).detached) return given;
  throw failure(
    `the bytes of the ${what} are freed; with \`lendValues\`, copy a value at once if you keep it`,
  );
}

/** The decoder returns a promise if the serializer or schema is asynchronous. */
export function decoderOf(serialization: Serialization, what: string): Decoder {
  switch (serialization) {
    case 'bytes':
      return asBuffer;
    case 'string':
      return decodeUtf8;
    case 'json':
      return decodeJson;
    default:
      return isSerializer(serialization)
        ? (bytes) => serialization.deserialize(asBuffer(bytes))
        : schemaDecoder(schemaOf(serialization, what));
  }
}

/** The promise of a serializer was rejected, and a later attempt may succeed. */
export class TransientFailure {
  readonly cause: unknown;

  constructor(cause: unknown) {
    this.cause = cause;
  }
}

/** The serializer's own error. */
export const causeOf = (failure: unknown): unknown =>
  failure instanceof TransientFailure ? failure.cause : failure;

/** Whether to retry after a serializer's promise was rejected with this. */
export const isTransient = (cause: unknown): boolean => Object(cause).retriable !== false;

/**
 * Like `decoderOf`, for readers that retry: its promise may reject with a `TransientFailure`. A
 * schema's failure is always final, as Zod turns even a synchronous exception into a rejection.
 */
export function retriableDecoderOf(serialization: Serialization, what: string): Decoder {
  if (typeof serialization === 'string' || !isSerializer(serialization))
    return decoderOf(serialization, what);
  return (bytes) => {
    const decoded = serialization.deserialize(asBuffer(bytes));
    return isPromise(decoded) ? handled(Promise.resolve(decoded).catch(classify)) : decoded;
  };
}

function classify(cause: unknown): never {
  throw isTransient(cause) ? new TransientFailure(cause) : cause;
}

/** Checks what a serializer's promise gives, and copies it, since the bytes are sent later. */
export function promisedBytes(promise: Promise<unknown>, subject: string): Promise<Uint8Array> {
  const copy = (bytes: unknown): Uint8Array => {
    if (bytes instanceof Uint8Array) return Buffer.from(bytes);
    const message = `${subject}: the serializer gave ${typeof bytes}; it must give a Uint8Array`;
    throw new VarveError('SERIALIZATION_FAILED', message);
  };
  const fail = (cause: unknown): never => {
    throw serializationError(cause, subject);
  };
  return handled(Promise.resolve(promise).then(copy, fail));
}

/** Wraps whatever a serializer threw. */
export function serializationError(failure: unknown, subject: string): VarveError {
  const cause = causeOf(failure);
  if (VarveError.is(cause)) return cause;
  const text = cause instanceof Error ? cause.message : String(cause);
  const retriable = failure instanceof TransientFailure;
  return new VarveError('SERIALIZATION_FAILED', `${subject}: ${text}`, { cause, retriable });
}

// `Buffer.from` takes short texts from a pool, which is several times cheaper than `TextEncoder`.
const encodeUtf8 = (text: string): Uint8Array => Buffer.from(text, 'utf8');

const utf8 = new TextDecoder('utf-8', { ignoreBOM: true, fatal: true });
const decodeUtf8 = (bytes: Uint8Array): string => utf8.decode(bytes);
/** Drops a byte order mark, which `JSON.parse` refuses. */
const unmarkedUtf8 = new TextDecoder('utf-8', { fatal: true });
const decodeJson = (bytes: Uint8Array): unknown => JSON.parse(unmarkedUtf8.decode(bytes));

/** Applications that are not type-checked may give anything. */
function isSerializer(serialization: object): serialization is AsyncSerializer<unknown> {
  const { serialize, deserialize } = serialization as Partial<Serializer<unknown>>;
  return typeof serialize === 'function' && typeof deserialize === 'function';
}

type Standard = StandardSchemaV1<unknown, unknown>['~standard'];

function schemaOf(serialization: unknown, what: string): Standard {
  // ArkType's schemas are functions.
  const holder = serialization as Partial<StandardSchemaV1<unknown, unknown>> | null;
  const standard = holder?.['~standard'];
  if (standard === undefined) {
    throw argumentError(
      `option \`${what}\` must be 'bytes', 'string', 'json', a Standard Schema or {serialize, deserialize}`,
    );
  }
  return standard;
}

function schemaDecoder(standard: Standard): Decoder {
  const accepted = (result: Awaited<ReturnType<Standard['validate']>>): unknown => {
    if (result.issues !== undefined) throw new Error(describeIssues(result.issues));
    return result.value;
  };
  return (bytes) => {
    const result = standard.validate(decodeJson(bytes));
    return isPromise(result) ? Promise.resolve(result).then(accepted) : accepted(result);
  };
}
