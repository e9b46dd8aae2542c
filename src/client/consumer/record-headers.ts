import type { RecordHeader } from '../../records/record.ts';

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
