import type { PlainRecord } from '../../../base/rpc/generated/varve/v1/log.codec.ts';
import {
  DeadLetterHeader,
  isDeadLetterHeader,
  STACK_HEADER,
} from '../../../core/records/dead-letter-headers.ts';
import type { NewRecord } from '../../../core/records/record.ts';
import type { Job } from './job-chunks.ts';
import { jobPlaceOf, type Origin, originText, textOf } from './origin.ts';

/** A record with the place to which its producer has sent it. */
export interface SentRecord {
  readonly topic: string;
  readonly partition: number;
  readonly record: PlainRecord;
}

const MAX_ERROR_BYTES = 400;
const SHORT_ERROR_BYTES = 40;

/** Shortens an error, so that all dying jobs of a partition fit into one save. */
export function storableError(error: string): string {
  const { read } = new TextEncoder().encodeInto(error, new Uint8Array(MAX_ERROR_BYTES));
  return error.slice(0, read).toWellFormed();
}

/** The end of an error names its cause. */
export function endOfError(error: string): string {
  const bytes = Buffer.from(error);
  if (bytes.length <= SHORT_ERROR_BYTES) return error;
  return `…${bytes.subarray(3 - SHORT_ERROR_BYTES)}`.replace(/^…\uFFFD+/, '…');
}

export function deadLetterOf(
  queue: string,
  { topic, partition, record }: SentRecord,
  job: Job,
  origin: Origin,
  timestampMs: number,
): NewRecord {
  const own = record.headers.filter(({ key }) => !isDeadLetterHeader(key));
  const added = {
    [DeadLetterHeader.topic]: topic,
    [DeadLetterHeader.partition]: partition,
    [DeadLetterHeader.offset]: record.offset,
    [DeadLetterHeader.queue]: queue,
    [DeadLetterHeader.attempts]: job.failures,
    [DeadLetterHeader.error]: job.fatalError,
    [DeadLetterHeader.origin]: originText(origin),
    [DeadLetterHeader.timestamp]: record.timestampMs,
    ...(job.stack !== '' && { [STACK_HEADER]: job.stack }),
  };
  const headers = [
    ...own.map(({ key, value = null }) => ({ key, value })),
    ...Object.entries(added).map(([key, value]) => ({ key, value: Buffer.from(`${value}`) })),
  ];
  return { key: record.key ?? null, value: record.value ?? null, headers, timestampMs };
}

/** Turns a redriven dead letter into the record that it was. Any other record stays as it is. */
export function revived(sent: SentRecord): SentRecord {
  const { headers } = sent.record;
  const place = jobPlaceOf(headers);
  if (place === undefined) return sent;
  const { topic, partition, offset } = place;
  const own = headers.filter(({ key }) => !isDeadLetterHeader(key));
  const timestampMs = jobTimestampOf(headers) ?? sent.record.timestampMs;
  const record = { ...sent.record, offset, timestampMs, headers: own };
  return { topic, partition, record };
}

/** Undefined for a dead letter from below metadata.version 6. */
export function jobTimestampOf(headers: Parameters<typeof textOf>[0]): number | undefined {
  const text = textOf(headers, DeadLetterHeader.timestamp);
  return /^-?\d+$/.test(text) && Number.isSafeInteger(Number(text)) ? Number(text) : undefined;
}
