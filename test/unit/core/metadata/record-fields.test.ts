import { expect, test } from 'vitest';
import { ByteReader, CorruptError } from '../../../../src/base/codec/reader.ts';
import { ByteWriter } from '../../../../src/base/codec/writer.ts';
import {
  readCount,
  readLong,
  readText,
  writeText,
} from '../../../../src/core/metadata/record-fields.ts';

const int32 = (value: number): ByteReader => {
  const out = new ByteWriter();
  out.int32(value);
  return new ByteReader(out.toBytes());
};

test('numbers that no field can hold are corrupt', () => {
  expect(readCount(int32(0))).toBe(0);
  expect(() => readCount(int32(-1))).toThrow(CorruptError);
  const out = new ByteWriter();
  out.int64(-1);
  expect(() => readLong(new ByteReader(out.toBytes()))).toThrow(CorruptError);
});

test('a text comes back, and none is taken on trust for its length', () => {
  const out = new ByteWriter();
  writeText(out, 'ä');
  expect(readText(new ByteReader(out.toBytes()))).toBe('ä');
  expect(() => readText(int32(1))).toThrow(CorruptError);
  expect(() => readText(int32(-1))).toThrow(CorruptError);
});
