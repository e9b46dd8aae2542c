import { expect, test } from 'vitest';
import { firstOutside, offsetsIn } from '../../../../src/core/metadata/settled-dead-letters.ts';

const range = (from, to, more = {}) => ({
  topicId: 'a',
  partition: 0,
  leaderEpoch: 1,
  from,
  to,
  ...more,
});

test('a range hides no letter that an unclean election has put at its offsets', () => {
  const epochs = [
    { epoch: 1, startOffset: 0 },
    { epoch: 3, startOffset: 5 },
  ];
  const ranges = [range(3, 8), range(8, 9, { leaderEpoch: 2 }), range(0, 9, { partition: 1 })];
  expect(offsetsIn(ranges, { topicId: 'a' }, 0, epochs)).toEqual([{ from: 3, to: 5 }]);
});

test('a restored topic has the ranges of its original, as far as it has its records', () => {
  const topic = { topicId: 'b', restore: { origins: [{ topicId: 'a', ends: [6] }] } };
  const ranges = [
    range(1, 2),
    range(4, 8),
    range(6, 7, { topicId: 'b' }),
    range(2, 4, { topicId: 'c' }),
  ];
  const offsets = offsetsIn(ranges, topic, 0, [{ epoch: 1, startOffset: 0 }]);
  expect([0, 1, 2, 4, 6, 7].map((at) => firstOutside(offsets, at))).toEqual([0, 2, 2, 7, 7, 7]);
});
