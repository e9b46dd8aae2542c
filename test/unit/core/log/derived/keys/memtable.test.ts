import { expect, test } from 'vitest';
import { offset } from '../../../../../../src/base/model/ids.ts';
import { Memtable } from '../../../../../../src/core/log/derived/keys/memtable.ts';

test('hashes that begin alike are kept apart, and sorted with their pointers in order', () => {
  const memtable = new Memtable(offset(0));
  const hashes = [
    [7, 3, 0, 1],
    [7, 3, 0, 0],
    [2 ** 32 - 1, 0, 0, 0],
    [7, 1, 9, 9],
    [0, 3, 0, 0],
  ].map((words) => new Uint32Array(words));
  for (let pointer = 0; pointer < 100; pointer++) memtable.add(hashes[pointer % 5], pointer);
  expect(memtable.hashCount).toBe(5);
  expect(hashes.map((hash) => memtable.newest(hash))).toEqual([95, 96, 97, 98, 99]);
  expect(memtable.newest(new Uint32Array([7, 3, 0, 2]))).toBe(-1);
  const sorted = memtable.sorted();
  const expected = [4, 3, 1, 0, 2].flatMap((first) =>
    Array.from({ length: 20 }, (_, at) => first + 5 * at),
  );
  expect(expected.map((_, at) => sorted.pointer(at))).toEqual(expected);
});
