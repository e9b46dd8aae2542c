import { expect, test } from 'vitest';
import { historyOf, sharedEnd } from '../../../../../src/features/queues/rules/epoch-history.ts';

/** `EPOCH@START`, separated by spaces. */
const epochs = (text: string) =>
  text
    .split(' ')
    .filter(Boolean)
    .map((each) => ({
      epoch: Number(each.split('@')[0]),
      startOffset: Number(each.split('@')[1]),
    }));

test.each([
  ['a new leader has all records', '1@0 2@5', '1@0 2@5 3@20', 10],
  ['it lacks the end of the last epoch', '1@0 2@5', '1@0 2@5 3@7', 7],
  ['it lacks the last epoch, and the end of the one before', '1@0 2@5', '1@0 3@4', 4],
  ['it has records that an earlier election has dropped', '1@0 2@5 3@8', '1@0 4@20', 5],
  ['it shares no epoch', '2@0', '1@0 3@3', 0],
  ['the partition was made anew', '1@0 2@5', '3@0', 0],
  ['retention has deleted all that the state knew', '1@0 2@5', '3@15', 10],
  ['retention has deleted the first epoch', '1@0 2@5', '2@6 3@10', 10],
  ['the state was saved without a record', '2@10', '3@10', 10],
])('a state at offset 10 is cut where its log parts: %s', (_, before, now, end) => {
  expect(Math.min(10, sharedEnd(historyOf(epochs(before), 10), epochs(now), 30))).toBe(end);
});

test('a history has the 16 newest epochs with records', () => {
  const log = Array.from({ length: 40 }, (_, epoch) => ({ epoch, startOffset: epoch }));
  expect(historyOf(log, 30)).toEqual(log.slice(14, 30));
});
