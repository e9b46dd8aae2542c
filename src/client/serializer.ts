import type { Serialization, Serializer } from './api/serialization.ts';
import type { StandardSchemaV1 } from './api/standard-schema.ts';
import { argumentError, VarveError } from './errors.ts';
import { isPromise } from './is-promise.ts';
import { describeIssues } from './standard-schema.ts';

/**
 * Like `'json'`, for values of a type that the program vouches for. A Standard Schema checks them,
 * too.
 */
export const json = <T>(): Serializer<T> => ({
  serialize: (value) => encodeJson(value, 'value'),
  deserialize: (bytes) => decodeJson(bytes) as T,
});

export type Encoder = (value: unknown) => Uint8Array;
export type Decoder = (bytes: Uint8Array) => unknown;

/** @param what `key` or `value`, for messages */
export function encoderOf(serialization: Serialization, what: string): Encoder {
  switch (serialization) {
    case 'bytes':
      return (value) => encodeBytes(value, what);
    case 'string':
      return (value) => encodeString(value, what);
    case 'json':
      return (value) => encodeJson(value, what);
    default:
      return isSerializer(serialization)
        ? (value) => serialization.serialize(value)
        : schemaEncoder(schemaOf(serialization, what), what);
  }
}

/** The decoder answers with a promise only for a schema that checks asynchronously. */
export function decoderOf(serialization: Serialization, what: string): Decoder {
  switch (serialization) {
    case 'bytes':
      return (bytes) => bytes;
    case 'string':
      return decodeUtf8;
    case 'json':
      return decodeJson;
    default:
      return isSerializer(serialization)
        ? (bytes) => serialization.deserialize(bytes)
        : schemaDecoder(schemaOf(serialization, what));
  }
}

/** Wraps whatever a serializer threw. */
export function serializationError(cause: unknown, subject: string): VarveError {
  if (VarveError.is(cause)) return cause;
  const text = cause instanceof Error ? cause.message : String(cause);
  return new VarveError('SERIALIZATION_FAILED', `${subject}: ${text}`, { cause });
}

// `Buffer.from` takes short texts from a pool, which is several times cheaper than `TextEncoder`.
const encodeUtf8 = (text: string): Uint8Array => Buffer.from(text, 'utf8');

const utf8 = new TextDecoder('utf-8', { ignoreBOM: true });
const decodeUtf8 = (bytes: Uint8Array): string => utf8.decode(bytes);
const decodeJson = (bytes: Uint8Array): unknown => JSON.parse(utf8.decode(bytes));

function encodeBytes(value: unknown, what: string): Uint8Array {
  if (value instanceof Uint8Array) return value;
  if (typeof value === 'string') return encodeUtf8(value);
  throw wrongType(what, 'a Uint8Array or a string', value);
}

function encodeString(value: unknown, what: string): Uint8Array {
  if (typeof value === 'string') return encodeUtf8(value);
  throw wrongType(what, 'a string', value);
}

function encodeJson(value: unknown, what: string): Uint8Array {
  const text: string | undefined = JSON.stringify(value);
  if (text === undefined) throw wrongType(what, 'something that JSON can express', value);
  return encodeUtf8(text);
}

function wrongType(what: string, wanted: string, value: unknown): VarveError {
  return new VarveError(
    'SERIALIZATION_FAILED',
    `the ${what} is of type ${typeof value} and must be ${wanted}; option \`${what}\` says how it is written`,
  );
}

/** Programs that are not type-checked may give anything. */
function isSerializer(
  serialization: Serializer<unknown> | object,
): serialization is Serializer<unknown> {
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

function schemaEncoder(standard: Standard, what: string): Encoder {
  return (value) => {
    const result = standard.validate(value);
    if (isPromise(result)) {
      // The result is never awaited, so its failure would be an unhandled rejection.
      result.catch(() => {});
      throw new VarveError(
        'SERIALIZATION_FAILED',
        `the schema of the ${what} checks asynchronously; producing needs one that does not`,
      );
    }
    if (result.issues !== undefined) throw refused(what, result.issues);
    return encodeJson(value, what);
  };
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

function refused(what: string, issues: Parameters<typeof describeIssues>[0]): VarveError {
  return new VarveError(
    'SERIALIZATION_FAILED',
    `the schema refuses the ${what}: ${describeIssues(issues)}`,
  );
}
