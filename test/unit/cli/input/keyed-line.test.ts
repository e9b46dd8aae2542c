import { expect, test } from 'vitest';
import { LineError, splitKey } from '../../../../src/cli/input/keyed-line.ts';

const split = (line: string, separator: string): string[] => {
  // Not at the start of its memory, as lines of a chunk are.
  const chunk = Buffer.from(`xx${line}yy`);
  const found = splitKey(chunk.subarray(2, -2), Buffer.from(separator));
  return [found.key, found.value].map((part) => Buffer.from(part!).toString());
};

test('a line is split at the first separator', () => {
  expect(split('k:v', ':')).toEqual(['k', 'v']);
  expect(split('k:v:w', ':')).toEqual(['k', 'v:w']);
  expect(split('k::v', '::')).toEqual(['k', 'v']);
  expect(split('é→v', '→')).toEqual(['é', 'v']);
});

test('key and value may be empty', () => {
  expect(split(':v', ':')).toEqual(['', 'v']);
  expect(split('k:', ':')).toEqual(['k', '']);
});

test('a line without the separator is refused', () => {
  expect(() => split('kv', ':')).toThrow('has no separator ":" between key and value');
  expect(() => split('k:v', '::')).toThrow(LineError);
  // Those around it in the same memory do not count.
  expect(() => split('kv', 'yy')).toThrow(LineError);
});
