import { expect, test } from 'vitest';
import { claimOf, MAX_PRODUCERS, Speakers } from '../../../../src/api/kafka/speakers.ts';

test('only a newer connection overtakes, and only for the epoch that it has spoken for', () => {
  const speakers = new Speakers();
  const [older, newer] = [speakers.next(), speakers.next()];
  older.spoke(claimOf(7, 0));
  expect([older, newer].map((each) => each.isOvertaken(claimOf(7, 0)))).toEqual([false, false]);
  newer.spoke(claimOf(7, 0));
  // A request that was running meanwhile.
  older.spoke(claimOf(7, 0));
  expect([older, newer].map((each) => each.isOvertaken(claimOf(7, 0)))).toEqual([true, false]);
  expect(older.isOvertaken(claimOf(7, 1))).toBe(false);
  expect(older.isOvertaken(claimOf(8, 0))).toBe(false);
});

test('the oldest producers are forgotten', () => {
  const speakers = new Speakers();
  const [older, newer] = [speakers.next(), speakers.next()];
  for (let id = 0; id <= MAX_PRODUCERS; id++) newer.spoke(claimOf(id, 0));
  expect([0, 1].map((id) => older.isOvertaken(claimOf(id, 0)))).toEqual([false, true]);
});
