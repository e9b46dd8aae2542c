import { isUtf8 } from 'node:buffer';
import { CorruptError } from '../../base/codec/reader.ts';
import { JsonReader } from './json-reader.ts';
import {
  BASE64_SUFFIX,
  type Field,
  type Format,
  type Message,
  type Schema,
} from './json-schema.ts';

/** The most entries in all lists of a request together: records, their headers, and so on. */
export const MAX_ENTRIES = 100_000;
/** The memory of a decoded entry beside its bytes. */
const ENTRY_HEAP_BYTES = 384;
/** A step ends with the entry or member that passes this. */
const STEP_BYTES = 32 * 1024;

/** Work that pauses after each step, and says how much memory the step has taken. */
type Steps<T> = Generator<number, T, void>;

/** Reads a request from JSON. Each step may throw `CorruptError`. */
export function* parseRequest(schema: Schema, body: Buffer, format: Format): Steps<Message> {
  if (!isUtf8(body)) throw new CorruptError('the JSON is not in UTF-8');
  // Some Windows tools write a byte order mark.
  const hasMark = body[0] === 0xef && body[1] === 0xbb && body[2] === 0xbf;
  const reader = new JsonReader(hasMark ? body.subarray(3) : body);
  const message = yield* new RequestParser(reader, format).message(schema, '');
  reader.end();
  return message;
}

/** The JSON of a request whose fields stand in a query. */
export function jsonOfQuery(schema: Schema, query: URLSearchParams): Buffer {
  const members = Array.from(query, ([name, text]) => {
    const isBoolean = schema.byName.get(name)?.type === 'bool' && /^(true|false)$/.test(text);
    return `${JSON.stringify(name)}:${isBoolean ? text : JSON.stringify(text)}`;
  });
  return Buffer.from(`{${members.join(',')}}`);
}

class RequestParser {
  readonly #reader: JsonReader;
  readonly #format: Format;
  #entries = 0;
  #stepStart = { position: 0, entries: 0 };

  constructor(reader: JsonReader, format: Format) {
    this.#reader = reader;
    this.#format = format;
  }

  *message(schema: Schema, path: string): Steps<Message> {
    const reader = this.#reader;
    if (!reader.take('{')) throw mustBe(path || 'the request', 'a JSON object');
    const message = { ...schema.defaults };
    if (reader.take('}')) return message;
    const seen: Field[] = [];
    let hasNullValue = false;
    do {
      const name = reader.string();
      const field = schema.byName.get(name);
      if (field === undefined) throw unknownField(schema, path, name);
      const place = path === '' ? name : `${path}.${name}`;
      if (seen.includes(field)) throw new CorruptError(`${place} sets ${field.name} a second time`);
      seen.push(field);
      reader.expect(':');
      const format = name.endsWith(BASE64_SUFFIX) ? 'base64' : this.#format;
      const isNull = reader.isAt('n');
      const storesNull = isNull && format === 'json' && field.isValue && !field.isRepeated;
      hasNullValue ||= storesNull;
      // JSON writes NaN as null, and in a table no version means no check.
      if (isNull && field.name === 'expectedVersion')
        throw mustBe(place, 'a version: -1 for a key without one, or -2 for any');
      if (isNull && !storesNull) yield* reader.source(STEP_BYTES);
      else if (field.isRepeated) message[field.name] = yield* this.#list(field, format, place);
      else message[field.name] = yield* this.#value(field, format, place);
    } while (reader.take(','));
    reader.expect('}');
    // Such a record is stored as an append, so event stores and tables take it.
    if (hasNullValue && typeof message['deduplicationId'] === 'string')
      throw nullAppended(`${path}.value`);
    return message;
  }

  *#list(field: Field, format: Format, path: string): Steps<unknown[]> {
    const reader = this.#reader;
    if (!reader.take('[')) throw mustBe(path, 'an array');
    const list: unknown[] = [];
    if (reader.take(']')) return list;
    do {
      if (++this.#entries > MAX_ENTRIES)
        throw new CorruptError(`its lists have more than ${MAX_ENTRIES} entries together`);
      const place = `${path}[${list.length}]`;
      // Only an append has a list of values.
      if (field.isValue && format === 'json' && reader.isAt('n')) throw nullAppended(place);
      list.push(yield* this.#value(field, format, place));
      if (reader.position - this.#stepStart.position > STEP_BYTES) {
        yield (this.#entries - this.#stepStart.entries) * ENTRY_HEAP_BYTES;
        this.#stepStart = { position: reader.position, entries: this.#entries };
      }
    } while (reader.take(','));
    reader.expect(']');
    return list;
  }

  *#value({ type, isValue }: Field, format: Format, path: string): Steps<unknown> {
    const reader = this.#reader;
    if (typeof type === 'object') return yield* this.message(type, path);
    if (isValue && format === 'json') return yield* reader.source(STEP_BYTES);
    if (type === 'int32' || type === 'int64')
      return integerOf(
        reader.isAt('"') ? reader.string() : `${yield* reader.source(STEP_BYTES)}`,
        type,
        path,
      );
    if (type === 'bool') {
      if (!reader.isAt('t') && !reader.isAt('f')) throw mustBe(path, 'true or false');
      return `${yield* reader.source(STEP_BYTES)}` === 'true';
    }
    if (!reader.isAt('"'))
      throw mustBe(path, isValue ? 'a string; with ?format=json it may be any JSON' : 'a string');
    if (type === 'string') return reader.string();
    return format === 'base64' ? fromBase64(reader.string(), path) : Buffer.from(reader.string());
  }
}

const RANGES = {
  int32: [-(2 ** 31), 2 ** 31 - 1],
  int64: [Number.MIN_SAFE_INTEGER, Number.MAX_SAFE_INTEGER],
} as const;

function integerOf(text: string, type: keyof typeof RANGES, path: string): number {
  const [min, max] = RANGES[type];
  const number = /^-?\d{1,20}(\.\d{1,20})?(e[+-]?\d{1,2})?$/i.test(text)
    ? Number(text)
    : Number.NaN;
  // Adding 0 turns -0 into 0.
  if (Number.isInteger(number) && number >= min && number <= max) return number + 0;
  throw mustBe(path, `a whole number from ${min} to ${max}`);
}

/** Takes both alphabets, with or without padding. Node alone would skip what is not base64. */
function fromBase64(text: string, path: string): Buffer {
  const digits = text.length % 4 === 0 ? text.replace(/==?$/, '') : text;
  if (digits.length % 4 === 1 || /[^\w+/-]/.test(digits)) throw mustBe(path, 'base64');
  return Buffer.from(digits, 'base64');
}

const mustBe = (path: string, what: string): CorruptError =>
  new CorruptError(`${path} must be ${what}`);

/** Readers would take it for an erasure or a deletion. */
const nullAppended = (path: string): CorruptError =>
  new CorruptError(`${path} must not be null; to remove a key, use erase or delete of Append`);

function unknownField({ fields }: Schema, path: string, name: string): CorruptError {
  const known = fields.map((field) => field.name).join(', ');
  return new CorruptError(
    `${path || 'the request'} has no field ${JSON.stringify(name.slice(0, 64))}; it has ${known}`,
  );
}
