import { isUtf8 } from 'node:buffer';
import type { RecordHeader } from '../../core/records/record.ts';
import { parseTime } from '../arguments/start-position.ts';
import { LineError } from './keyed-line.ts';

/** A record without the place where it goes. */
interface PlacelessRecord {
  readonly key: Uint8Array | null;
  readonly value: Uint8Array | null;
  readonly headers: readonly RecordHeader[];
  readonly timestampMs: number | undefined;
}

/** `partition` and `offset` say where the record was read, and do not decide where it goes. */
const RECORD_FIELDS = new Set(
  'partition offset timestamp key keyBase64 value valueBase64 headers'.split(' '),
);
const PLACES = new Set(['partition', 'offset', 'version', 'timestamp']);
const BASE64_FIELDS = { key: 'keyBase64', value: 'valueBase64', id: 'idBase64' } as const;
const HEADER_FIELDS = new Set(['key', 'value', 'valueBase64']);

/**
 * Reads a record as `recordFields` writes it for `varve consume --format json`. Only `value` must
 * be there; `null` is a tombstone. It also takes what people type: any JSON as a key or value,
 * headers as an object, and a time as text. Throws `LineError` for everything that would be lost or
 * changed on the way.
 */
export function parseJsonRecord(line: Uint8Array): PlacelessRecord {
  const fields = objectOf(parseJson(line), RECORD_FIELDS);
  const { timestamp, headers = [] } = fields;
  const value = bytesOf(fields, 'value');
  if (value === undefined) throw new LineError('has no value; null deletes the key');
  return {
    key: bytesOf(fields, 'key') ?? null,
    value,
    headers: headersOf(headers),
    timestampMs: timestamp === undefined ? undefined : timeOf(timestamp),
  };
}

export function parseJson(line: Uint8Array): unknown {
  if (!isUtf8(line)) throw new LineError('is not UTF-8');
  const whole = Buffer.from(line.buffer, line.byteOffset, line.length).toString();
  // Each of several files that were joined may begin with a byte order mark.
  const text = whole.startsWith('\ufeff') ? whole.slice(1) : whole;
  try {
    const json = JSON.parse(text);
    // The second way takes several times as long.
    return isExact(json, true) || keepsDigits(text) ? json : JSON.parse(text, keepDigits);
  } catch (error) {
    throw new LineError(`is not JSON: ${(error as Error).message}`, { cause: error });
  }
}

/** Whether no number can have lost digits: there is none where bytes are made from it. */
function isExact(json: unknown, isOutermost = false): boolean {
  if (typeof json !== 'object' || json === null) return typeof json !== 'number';
  if (Array.isArray(json)) return json.every((item) => isExact(item));
  for (const name in json) {
    const value = (json as Fields)[name];
    if (typeof value === 'string') continue;
    const isPlace = isOutermost && PLACES.has(name) && Number.isSafeInteger(value);
    if (!isPlace && !isExact(value)) return false;
  }
  return true;
}

/** Whether each number would be written as it stands. Digits in a string may count as a number. */
function keepsDigits(text: string): boolean {
  return (text.match(DOUBTFUL_NUMBER) ?? []).every((digits) => `${Number(digits)}` === digits);
}

/** A number that is no plain integer of at most 15 digits. */
const DOUBTFUL_NUMBER = /(?<=[\s:,[])(?=-0|-?\d+[.eE]|-?\d{16})[\d.eE+-]+(?=[\s,}\]])/g;

/** Keeps each number as it was written. */
function keepDigits(_key: string, value: unknown, context?: { readonly source: string }): unknown {
  const isChanged = typeof value === 'number' && `${value}` !== context!.source;
  return isChanged ? Reflect.get(JSON, 'rawJSON')(context!.source) : value;
}

export function timeOf(json: unknown): number {
  if (Number.isSafeInteger(json) && (json as number) >= 0) return json as number;
  const timestampMs =
    typeof json === 'string'
      ? parseTime(json.length === 10 ? `${json}T00:00:00Z` : json)?.timestampMs
      : JSON.parse(JSON.stringify(json));
  if (Number.isSafeInteger(timestampMs) && timestampMs >= 0) return timestampMs;
  throw new LineError(
    `has a timestamp that is not a whole number of ms since 1970, and no time with a zone such as "2026-01-31T12:00:00Z": ${JSON.stringify(json).slice(0, 50)}`,
  );
}

export function headersOf(json: unknown): RecordHeader[] {
  if (Array.isArray(json)) return json.map(headerOf);
  if (typeof json !== 'object' || json === null || Object.getPrototypeOf(json) === null) {
    throw new LineError('has headers that are not an object such as {"h":"v"}, and no list');
  }
  return Object.entries(json).map(([key, value]) => headerOf({ key, value }));
}

type Fields = Readonly<Record<string, unknown>>;

export function objectOf(json: unknown, known: ReadonlySet<string>): Fields {
  if (typeof json !== 'object' || json === null || Array.isArray(json)) {
    throw new LineError('is not a JSON object such as {"key":"k","value":"v"}');
  }
  const unknown = Object.keys(json).find((name) => !known.has(name));
  if (unknown === undefined) return json as Fields;
  const names = [...known].join(', ');
  throw new LineError(
    `has the unknown field ${JSON.stringify(unknown)}; known are ${names}${known === RECORD_FIELDS ? '; without --format json each line is a value' : ''}`,
  );
}

function headerOf(json: unknown): RecordHeader {
  const fields = objectOf(json, HEADER_FIELDS);
  const { key } = fields;
  const value = bytesOf(fields, 'value');
  if (typeof key === 'string' && key.isWellFormed() && value !== undefined) return { key, value };
  throw new LineError('has a header that is not like {"key":"h","value":"v"}');
}

/** The bytes of a string, of other JSON, or of the `…Base64` field; `undefined` if absent. */
export function bytesOf(
  fields: Fields,
  name: 'key' | 'value' | 'id',
): Uint8Array | null | undefined {
  const text = fields[name];
  const base64 = fields[BASE64_FIELDS[name]];
  if (base64 === undefined) {
    if (text === undefined || text === null) return text;
    if (typeof text !== 'string') return Buffer.from(JSON.stringify(text));
    if (text.isWellFormed()) return Buffer.from(text);
    throw new LineError(`has a ${name} with half of a surrogate pair, which UTF-8 cannot express`);
  }
  if (text !== undefined) throw new LineError(`has both ${name} and ${name}Base64`);
  const bytes = typeof base64 === 'string' ? Buffer.from(base64, 'base64') : undefined;
  if (bytes?.toString('base64') === base64) return bytes;
  throw new LineError(`has a ${name}Base64 that is not base64`);
}
