import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { ByteWriter } from '../../../../src/base/codec/writer.ts';
import { ProducerBatch } from '../../../../src/client/producer/producer-batch.ts';
import { RecordCopies } from '../../../../src/client/producer/record-copies.ts';
import { headersOf } from '../../../../src/client/producer/record-encoder.ts';
import { writeRecord } from '../../../../src/core/records/record.ts';
import { RecordCursor } from '../../../../src/core/records/record-cursor.ts';

test.each([
  ['an object', { kind: 'a' }],
  ['a Map', new Map([['kind', 'a']])],
  ['the Headers of a request', new Headers({ kind: 'a' })],
  ['a list of pairs', [['kind', 'a']]],
  ['a list of headers', [{ key: 'kind', value: 'a' }]],
])('headers may be %s', (_, given) => {
  expect(headersOf(given)).toEqual([{ key: 'kind', value: 'a' }]);
});

test.each([false, '', 0, null])('%s is no headers', (given) => {
  expect(headersOf(given)).toEqual([]);
});

test.each(['kind', 7])('%s is refused as headers', (given) => {
  expect(() => headersOf(given)).toThrow('must be an object, a Map or a list');
});

test('names and text values are stored as their UTF-8, within the bound of the record', async () => {
  const letter = fc.oneof(
    { arbitrary: fc.constantFrom('a', '\0', '\x7f'), weight: 30 },
    fc.constantFrom('\x80', 'é', '€', '😀', '\ud800'),
  );
  const text = fc.string({ unit: letter, maxLength: 80, size: 'max' });
  const batch = { baseOffset: 0, lastOffset: 0, baseTimestamp: 0, recordCount: 1 };
  const isStored = (pairs) => {
    const record = { key: null, value: null, headers: headersOf(pairs), timestampMs: 0 };
    const writer = new ByteWriter();
    writeRecord(writer, record, { offsetDelta: 0, timestampDelta: 0 });
    const cursor = new RecordCursor(batch, { records: writer.toBytes(), givesBuffers: true });
    cursor.advance();
    expect(cursor.headers).toEqual(
      pairs.map(([key, value]) => ({ key: key.toWellFormed(), value: Buffer.from(value) })),
    );
    expect(writer.length).toBeLessThanOrEqual(ProducerBatch.boundOf(record));
  };
  await fc.assert(fc.property(fc.array(fc.tuple(text, text)), isStored));
});

test('a copy has bytes for each text, also for an empty one', () => {
  const record = { key: null, value: null, headers: headersOf({ a: 'b', empty: '', none: null }) };
  const values = new RecordCopies().of(record).headers.map(({ value }) => value);
  expect(values).toEqual([Buffer.from('b'), Buffer.alloc(0), null]);
});
