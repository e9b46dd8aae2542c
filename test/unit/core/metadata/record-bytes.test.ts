import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { LOWEST_LEVEL } from '../../../../src/base/model/features.ts';
import {
  decodeMetadataRecord,
  encodeMetadataRecord,
  levelOf,
  NewerFormatError,
} from '../../../../src/core/metadata/metadata-record-codec.ts';

/** What released versions have stored. A line never changes. */
const samples = readFileSync(
  new URL('../../../fixtures/metadata-records.jsonl', import.meta.url),
  'utf8',
)
  .trim()
  .split('\n')
  .map((line) => JSON.parse(line));

test.for(samples)('$record.type keeps its bytes, and level $level', ({ record, bytes, level }) => {
  expect(Buffer.from(encodeMetadataRecord(record)).toString('hex')).toBe(bytes);
  expect(decodeMetadataRecord(Buffer.from(bytes, 'hex'))).toEqual(record);
  expect(levelOf(record)).toBe(Math.max(level, LOWEST_LEVEL));
});

test('every type has a sample', () => {
  const pinned = new Set(samples.map(({ bytes }) => Buffer.from(bytes, 'hex').readInt16BE()));
  for (let id = 1; id < 256; id++)
    if (!pinned.has(id))
      expect(() => decodeMetadataRecord(Uint8Array.of(0, id, 0, 1))).toThrow(NewerFormatError);
});
