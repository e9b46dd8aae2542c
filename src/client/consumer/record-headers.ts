import type { RecordHeader } from '../../core/records/record.ts';
import type { RecordPlace } from '../api/records.ts';
import { argumentError } from '../errors.ts';

const utf8 = new TextDecoder('utf-8', { ignoreBOM: true });

/**
 * The value of a header as UTF-8 text. Of several headers with that name the last one counts, as in
 * Kafka. Undefined if the record has no such header, or its value is `null`.
 */
export function headerText(
  record: { readonly headers: readonly RecordHeader[] },
  name: string,
): string | undefined {
  const value = record.headers.findLast(({ key }) => key === name)?.value;
  return value === undefined || value === null ? undefined : utf8.decode(value);
}

/**
 * The headers for a write that a record or job has caused. `causation-id` is the place of that
 * record, as `TOPIC/PARTITION/OFFSET`. `correlation-id` is passed on, or else begins with that place.
 */
export function causedBy(cause: RecordPlace & { readonly headers: readonly RecordHeader[] }): {
  readonly 'correlation-id': string;
  readonly 'causation-id': string;
} {
  if (typeof cause?.topic !== 'string' || !Array.isArray(cause.headers))
    throw argumentError('`causedBy` takes a record or a job that was read, not its value');
  const place = `${cause.topic}/${cause.partition}/${cause.offset}`;
  return { 'correlation-id': headerText(cause, 'correlation-id') ?? place, 'causation-id': place };
}
