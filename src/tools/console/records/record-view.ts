import type { ConsumerRecord } from '../../../client/api/records.ts';
import { headerText } from '../../../client/consumer/record-headers.ts';
import { DeadLetterHeader } from '../../../core/records/dead-letter-headers.ts';
import type { DeadLetter, Message, MessageQuery, Payload } from '../api.ts';
import { fieldMatcher } from './json-field.ts';

/** How much of a record goes to the browser. */
export interface Extent {
  readonly bytes: number;
  readonly headers: number;
}

export const EXCERPT: Extent = { bytes: 256, headers: 0 };
export const WHOLE: Extent = { bytes: 1024 * 1024, headers: 100 };
const HEADER_BYTES = 4096;
/** A broker writes no longer error, and no topic has a longer name. */
const DEAD_LETTER_TEXT_LENGTH = 400;

export function messageOf(record: ConsumerRecord, { bytes, headers }: Extent): Message {
  return {
    partition: record.partition,
    offset: record.offset,
    timestampMs: record.timestampMs,
    key: payloadOf(record.key, bytes),
    value: payloadOf(record.value, bytes),
    headers: record.headers.slice(0, headers).map(({ key, value }) => ({
      key: key.slice(0, HEADER_BYTES),
      value: payloadOf(value, HEADER_BYTES),
    })),
    headerCount: record.headers.length,
    deadLetter: deadLetterOf(record),
  };
}

function deadLetterOf(record: ConsumerRecord): DeadLetter | null {
  if (headerText(record, DeadLetterHeader.queue) === undefined) return null;
  const text = (name: keyof DeadLetter): string =>
    headerText(record, DeadLetterHeader[name])?.slice(0, DEAD_LETTER_TEXT_LENGTH) ?? '';
  const number = (name: keyof DeadLetter): number =>
    /^\d{1,15}$/.test(text(name)) ? Number(text(name)) : -1;
  return {
    topic: text('topic'),
    partition: number('partition'),
    offset: number('offset'),
    attempts: number('attempts'),
    error: text('error'),
  };
}

export const payloadOf = (bytes: Uint8Array | null, max: number): Payload | null =>
  bytes && { base64: bufferOf(bytes).toString('base64', 0, max), size: bytes.length };

/** The search of a query. It compares bytes, and decodes a record only for a field. */
export function matcherOf({ key, text, field }: MessageQuery): (record: ConsumerRecord) => boolean {
  const [whole, part] = [Buffer.from(key ?? ''), Buffer.from(text ?? '')];
  const hasField = field === undefined ? undefined : fieldMatcher(field);
  const hasPart = (bytes: Uint8Array | null): boolean =>
    bytes !== null && bufferOf(bytes).includes(part);
  return (record) =>
    (key === undefined || (record.key !== null && whole.equals(record.key))) &&
    (text === undefined ||
      hasPart(record.value) ||
      hasPart(record.key) ||
      record.headers.some((header) => header.key.includes(text) || hasPart(header.value))) &&
    (hasField === undefined || (record.value !== null && hasField(bufferOf(record.value))));
}

const bufferOf = (bytes: Uint8Array): Buffer =>
  Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
