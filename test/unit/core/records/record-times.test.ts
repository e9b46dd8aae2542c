import { describe, expect, test } from 'vitest';
import { Compression } from '../../../../src/base/codec/compression.ts';
import { CorruptError } from '../../../../src/base/codec/reader.ts';
import { BatchBuilder } from '../../../../src/core/records/batch-builder.ts';
import {
  BATCH_HEADER_BYTES,
  BatchField,
  BatchView,
} from '../../../../src/core/records/batch-view.ts';
import type { NewRecord } from '../../../../src/core/records/record.ts';
import { RecordCursor } from '../../../../src/core/records/record-cursor.ts';
import { type RecordTimes, readRecordTimes } from '../../../../src/core/records/record-times.ts';

const record = (timestampMs: number, given: Partial<NewRecord> = {}): NewRecord => ({
  key: null,
  value: Uint8Array.of(1, 2, 3),
  timestampMs,
  ...given,
});

function build(records: readonly NewRecord[], compression: Compression = 0): BatchView {
  const builder = new BatchBuilder({ compression });
  for (const each of records) builder.append(each);
  return new BatchView(builder.build().slice(), 0);
}

const header = { key: 'trace', value: null };
const large = new Uint8Array(10_000);
const batches: readonly (readonly [string, readonly NewRecord[]])[] = [
  ['one record', [record(5)]],
  ['times in any order', [record(70), record(5), record(100), record(99)]],
  ['records without a time', [record(-1), record(70), record(-1), record(60)]],
  ['no time at all', [record(-1), record(-1)]],
  ['keys, empty and missing values', [record(8, { key: large.subarray(0, 90), value: null })]],
  ['times far apart', [record(1e12), record(0), record(2e12)]],
  ['headers', [record(3), record(4, { headers: [header, header] }), record(2)]],
  ['a large value', [record(3), record(4, { value: large }), record(2)]],
  ['many records', Array.from({ length: 300 }, (_, i) => record(1000 + (i % 7)))],
];

const expected = (records: readonly NewRecord[]): RecordTimes => {
  const times = records.map(({ timestampMs }) => timestampMs).filter((time) => time >= 0);
  return times.length === 0
    ? { earliestMs: -1, latestMs: -1 }
    : { earliestMs: Math.min(...times), latestMs: Math.max(...times) };
};

describe.each(batches)('the times of %s', (_, records) => {
  test.each(Object.values(Compression))('are those of the records, codec %i', (compression) => {
    expect(readRecordTimes(build(records, compression))).toEqual(expected(records));
  });

  test('are what a reader finds, or corrupt for it, too, with any byte changed', () => {
    const { bytes } = build(records);
    const outcome = (read: () => RecordTimes): RecordTimes | 'corrupt' => {
      try {
        return read();
      } catch (error) {
        expect(error).toBeInstanceOf(CorruptError);
        return 'corrupt';
      }
    };
    const outcomes = new Set<string>();
    for (let at = BATCH_HEADER_BYTES; at < Math.min(bytes.length, 400); at++) {
      for (const mask of [1, 2, 0x41, 0x80, 0xff]) {
        bytes[at]! ^= mask;
        const view = new BatchView(bytes, 0);
        const found = outcome(() => readRecordTimes(view));
        expect(found).toEqual(outcome(() => readPlainly(view)));
        outcomes.add(typeof found);
        bytes[at]! ^= mask;
      }
    }
    expect(outcomes.size).toBe(2);
  });
});

function readPlainly(batch: BatchView): RecordTimes {
  const times: number[] = [];
  const cursor = new RecordCursor(batch, { maxDecompressedBytes: 1e6 });
  while (cursor.advance()) times.push(cursor.timestamp);
  const known = times.filter((time) => time !== -1);
  return {
    earliestMs: known.length === 0 ? -1 : Math.min(...known),
    latestMs: Math.max(-1, ...known),
  };
}

test('records have the time of their append if the log gave them one', () => {
  const batch = build([record(5), record(6)]);
  batch.setLogAppendTime(100);
  expect(readRecordTimes(batch)).toEqual({ earliestMs: 100, latestMs: 100 });
});

test('a batch that compaction has emptied has no time', () => {
  const { bytes } = build([record(5)]);
  const emptied = bytes.slice(0, BATCH_HEADER_BYTES);
  const view = new DataView(emptied.buffer);
  view.setInt32(BatchField.batchLength, BATCH_HEADER_BYTES - 12);
  view.setInt32(BatchField.recordCount, 0);
  expect(readRecordTimes(new BatchView(emptied, 0))).toEqual({ earliestMs: -1, latestMs: -1 });
});
