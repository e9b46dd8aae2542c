import { type ReadRecord, recordFields } from '../../base/codec/record-text.ts';
import type { ChunkedOutput } from './chunked-output.ts';

/** How a command prints records. */
export interface LineFormat {
  readonly format: 'value' | 'json';
  readonly keySeparator?: string;
}

const LINE_FEED = Buffer.from('\n');

interface ConsumedRecord extends ReadRecord {
  readonly partition: number;
}

/**
 * A record as a line of what `--format` says. Null is written as nothing, and bytes as they are.
 */
export function addLine(
  output: ChunkedOutput,
  record: ConsumedRecord,
  { format, keySeparator }: LineFormat,
): void {
  if (format === 'json') {
    output.add(JSON.stringify({ partition: record.partition, ...recordFields(record) }));
  } else {
    if (keySeparator !== undefined) {
      if (record.key !== null) output.add(record.key);
      output.add(keySeparator);
    }
    if (record.value !== null) output.add(record.value);
  }
  output.add(LINE_FEED);
}
