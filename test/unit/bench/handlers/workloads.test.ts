import { expect, test } from 'vitest';
import { Tally } from '../../../../bench/handlers/tally.ts';
import { backlogOf, idealMs, TIMED } from '../../../../bench/handlers/workloads.ts';

test('the hottest of the skewed keys has 7.5 % of the records, and the next half as many', () => {
  const records = [...backlogOf(TIMED['zipf-64']!)].flat();
  const shareOf = (name: string) =>
    records.filter(({ key }) => key === name).length / records.length;
  expect(shareOf('key-0')).toBeCloseTo(0.075, 2);
  expect(shareOf('key-1')).toBeCloseTo(0.0375, 2);
});

test('the ideal time follows from the handlers, or from the longest chain', () => {
  expect(idealMs(TIMED['distinct']!)).toBe(2_000);
  expect(idealMs({ ...TIMED['consecutive']!, concurrency: 64 })).toBe(4_000);
  expect(idealMs({ ...TIMED['partitions-12']!, concurrency: 64 })).toBe(2_000);
});

test('a tally refuses repeats, gaps, overlaps in a chain, and too many handlers', () => {
  const tally = new Tally({ ...TIMED['consecutive']!, concurrency: 2 });
  tally.begin(0);
  expect(() => tally.begin(1)).toThrow('before 0 had finished');
  tally.finish(0);
  expect(() => tally.begin(0)).toThrow('repeated');
  expect(() => tally.begin(2)).toThrow('before 1 had finished');
  tally.begin(1);
  tally.begin(200);
  expect(() => tally.begin(400)).toThrow('3 handlers');
});
