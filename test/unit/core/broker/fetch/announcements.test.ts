import { expect, test } from 'vitest';
import { Announcements } from '../../../../../src/core/broker/fetch/announcements.ts';

test('a slow read keeps its request, and its size while another is announced', () => {
  const [fast, slow] = [{}, {}];
  const announcements = new Announcements();
  announcements.pullAbove(10);
  expect([fast, slow].map((reader) => announcements.withhold(reader, 50))).toEqual([true, false]);
  expect(announcements.request()).toBe(fast);
  expect([1, 2].map(() => announcements.takeWithheld(slow))).toEqual([50, undefined]);
  for (const reader of [slow, fast]) {
    announcements.withhold(reader, 50);
    announcements.request();
  }
  expect([50, 50, 10, 1].map((bytes) => announcements.trySend(slow, bytes))).toEqual([
    true,
    false,
    true,
    false,
  ]);
});
