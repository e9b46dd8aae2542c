import { expect, test } from 'vitest';
import { ByteWriter } from '../../../../../src/base/codec/writer.ts';
import { LiveRecords } from '../../../../../src/features/schedules/rules/live-records.ts';
import { bytesOf, writeEntry } from '../../../../../src/features/schedules/rules/stored-records.ts';

const entryOf = (body: string) => writeEntry(new ByteWriter(), 1, 'a'.repeat(20), body);
const keysOf = (count: number) => Array.from({ length: count }, (_, n) => bytesOf(`t/${n}`));
const value = entryOf('body');

test('the live records of a log are the newest of their keys, also beyond offset 2^32', () => {
  const live = new LiveRecords([1, 2]);
  const keys = keysOf(3_000);
  for (const [n, key] of keys.entries()) live.apply(key, value, n);
  for (const [n, key] of keys.slice(1_000).entries())
    live.apply(key, n < 1_000 ? null : value, 2 ** 47 + 1_000 + n);
  live.apply(bytesOf('t/other'), Uint8Array.of(9), 2 ** 47 + 3_000);
  expect(keys.filter((key, n) => live.has(key, n))).toEqual(keys.slice(0, 1_000));
  expect(keys.filter((key, n) => live.has(key, 2 ** 47 + n))).toEqual(keys.slice(2_000));
  expect([live.totals, live.unreadable]).toEqual([{ count: 2_000, weight: 2_000 * 512 }, 1]);
});

test.each([600, 65_534, 65_535, 65_536, 4_000_000])('a weight of %i is given back', (weight) => {
  const live = new LiveRecords([1, 2]);
  const key = bytesOf('t/a');
  expect(live.apply(key, entryOf('x'.repeat(weight - key.length)), 7)).toBeUndefined();
  expect(live.apply(key, null, 8)).toEqual({ offset: 7, weight });
  expect(live.totals).toEqual({ count: 0, weight: 0 });
});

test('the memory follows the number of live keys, up and down', () => {
  const live = new LiveRecords([1, 2]);
  const keys = keysOf(100_000);
  for (const [n, key] of keys.entries()) live.apply(key, value, n);
  expect(live.bytes).toBeLessThan(23 * 100_000);
  for (const [n, key] of keys.entries()) if (n % 10 !== 0) live.apply(key, null, 100_000 + n);
  expect(live.bytes).toBeLessThan(40 * 10_000);
  expect(keys.every((key, n) => live.offsetOf(key) === (n % 10 === 0 ? n : undefined))).toBe(true);
});
