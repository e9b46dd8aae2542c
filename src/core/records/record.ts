import {
  type ByteWriter,
  putVarint,
  putVarlong,
  varintBytes,
  varlongBytes,
} from '../../base/codec/writer.ts';
import type { Brand } from '../../base/model/ids.ts';

/** A named value of a record. Names may repeat, and their order is kept. */
export interface RecordHeader {
  /** The name of the header. */
  readonly key: string;
  /** The header's bytes; `null` if it was sent without a value. */
  readonly value: Uint8Array | null;
}

/** Each of its characters is one byte. */
export type AsciiText = Brand<string, 'AsciiText'>;

/** A header that is not in a batch yet. */
export interface NewHeader {
  readonly key: string;
  readonly value: Uint8Array | AsciiText | null;
}

/** A loop writes a text up to this length faster than Node makes a buffer of it. */
const SHORT_TEXT = 32;

export const headerValueOf = (text: string): Uint8Array | AsciiText =>
  text.length <= SHORT_TEXT && isAscii(text) ? text : Buffer.from(text);

/** A record that is not in a batch yet. */
export interface NewRecord {
  readonly key: Uint8Array | null;
  /** `null` is a tombstone: in a compacted topic it deletes earlier records with the same key. */
  readonly value: Uint8Array | null;
  readonly headers?: readonly NewHeader[];
  /** Whole ms since 1970, from 0 on; -1 if the record has no time. */
  readonly timestampMs: number;
}

/** The position and time of a record relative to the first one of its batch. */
export interface RecordPlace {
  readonly offsetDelta: number;
  readonly timestampDelta: number;
}

const NO_HEADERS: readonly RecordHeader[] = [];

/**
 * One record, all numbers zig-zag varints (the time up to 64 bits, the others 32):
 *
 *     length of what follows, attributes i8 = 0, timestamp delta, offset delta,
 *     key length (-1 = null), key, value length (-1 = null), value,
 *     header count, then each header: name length, name in UTF-8, value length (-1 = null), value
 */
export function writeRecord(writer: ByteWriter, record: NewRecord, place: RecordPlace): void {
  // Hot path: it reserves space once for the whole record.
  const headers = record.headers ?? NO_HEADERS;
  const body = bodyBytes(record, place);
  let at = writer.reserve(varintBytes(body) + body);
  const bytes = writer.memory;
  at = putVarint(bytes, at, body);
  bytes[at++] = 0;
  at = putVarlong(bytes, at, place.timestampDelta);
  at = putVarint(bytes, at, place.offsetDelta);
  at = putNullable(bytes, at, record.key);
  at = putNullable(bytes, at, record.value);
  at = putVarint(bytes, at, headers.length);
  if (headers.length > 0) putHeaders(bytes, at, headers);
}

/** The most bytes of a record among fewer than a million, whose times are within 17 minutes. */
export function mostBytesOf(record: NewRecord): number {
  const body = bodyBytes(record, FAR_PLACE);
  return varintBytes(body) + body;
}

const FAR_PLACE: RecordPlace = { offsetDelta: 1_000_000, timestampDelta: 1_000_000 };

function bodyBytes(record: NewRecord, place: RecordPlace): number {
  const headers = record.headers ?? NO_HEADERS;
  let bytes = 1 + varlongBytes(place.timestampDelta) + varintBytes(place.offsetDelta);
  bytes += nullableBytes(record.key) + nullableBytes(record.value) + varintBytes(headers.length);
  return headers.length === 0 ? bytes : bytes + headerBytes(headers);
}

function headerBytes(headers: readonly NewHeader[]): number {
  let bytes = 0;
  for (const header of headers) {
    const keyBytes = isAscii(header.key) ? header.key.length : Buffer.byteLength(header.key);
    bytes += varintBytes(keyBytes) + keyBytes + nullableBytes(header.value);
  }
  return bytes;
}

function putHeaders(bytes: Uint8Array, from: number, headers: readonly NewHeader[]): void {
  let at = from;
  for (const { key, value } of headers) {
    at = putText(bytes, at, key);
    at = typeof value === 'string' ? putText(bytes, at, value) : putNullable(bytes, at, value);
  }
}

/** For a short text, a loop is several times as fast as a call of Node's encoder. */
function putText(bytes: Uint8Array, from: number, text: string): number {
  let at = putVarint(bytes, from, text.length);
  for (let i = 0; i < text.length; i++) {
    const code = text.charCodeAt(i);
    // Its UTF-8 is longer, so it covers what was written.
    if (code >= 0x80) return putNullable(bytes, from, Buffer.from(text));
    bytes[at++] = code;
  }
  return at;
}

function isAscii(text: string): text is AsciiText {
  for (let i = 0; i < text.length; i++) if (text.charCodeAt(i) >= 0x80) return false;
  return true;
}

function putNullable(bytes: Uint8Array, at: number, value: Uint8Array | null): number {
  if (value === null) return putVarint(bytes, at, -1);
  const start = putVarint(bytes, at, value.length);
  bytes.set(value, start);
  return start + value.length;
}

const nullableBytes = (value: NewHeader['value']): number =>
  value === null ? 1 : varintBytes(value.length) + value.length;
