import { expect, test } from 'vitest';
import { History } from '../../../../../src/tools/console/views/history.ts';

test('keeps a quarter of an hour in rising order, for a limited number of names', () => {
  const history = new History();
  for (const minute of [0, 10, 5, 20]) history.add('a', minute * 60_000, minute);
  expect(history.of('a')[1]).toEqual([10, 20]);
  for (let n = 1; n <= 5_000; n++) history.add(`${n}`, 0, n);
  expect([history.of('4999')[1], history.of('5000')[1]]).toEqual([[4999], []]);
  history.keepOnly(new Set(['1']));
  expect(history.of('a')[1]).toEqual([]);
});
