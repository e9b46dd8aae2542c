import { expect, test } from 'vitest';
import { leaderEpoch, offset } from '../../../../src/base/model/ids.ts';
import { LeaderEpochs } from '../../../../src/core/log/format/leader-epochs.ts';
import {
  divergence,
  endOf,
  truncationOffset,
} from '../../../../src/core/replication/divergence.ts';

/** A log of leader epochs, each with where it begins: `log(10, [1, 0], [3, 6])` ends at 10. */
const log = (end: number, ...epochs: [epoch: number, start: number][]) => ({
  leaderEpochs: new LeaderEpochs(
    epochs.map(([epoch, start]) => ({ epoch: leaderEpoch(epoch), startOffset: offset(start) })),
  ),
  logStartOffset: offset(epochs[0]?.[1] ?? end),
  logEndOffset: offset(end),
});

type EpochLog = ReturnType<typeof log>;

/** Where a follower ends after it has asked as often as it takes, and how often that was. */
function settle(leader: EpochLog, follower: EpochLog): { end: number | 'anew'; requests: number } {
  let own = follower;
  for (let requests = 1; ; requests++) {
    const parting = divergence(leader, endOf(own));
    if (parting === undefined) return { end: own.logEndOffset, requests };
    const cut = truncationOffset(own, parting);
    if (cut === undefined) return { end: 'anew', requests };
    expect(cut, 'each answer takes something away').toBeLessThan(own.logEndOffset);
    const left = own.leaderEpochs.entries.filter(({ startOffset }) => startOffset < cut);
    own = { ...own, leaderEpochs: new LeaderEpochs(left), logEndOffset: cut };
  }
}

test.for([
  ['is behind in the same epoch', log(10, [1, 0]), log(6, [1, 0]), 6],
  ['is behind by an epoch', log(10, [1, 0], [2, 6]), log(6, [1, 0]), 6],
  ['is ahead in the same epoch', log(6, [1, 0], [2, 6]), log(9, [1, 0]), 6],
  ['is ahead by a later epoch', log(6, [1, 0], [3, 6]), log(9, [1, 0], [2, 5]), 5],
  ['has gone on under another leader', log(9, [1, 0], [3, 5]), log(9, [1, 0], [2, 5]), 5],
  [
    'has records of an epoch that wrote elsewhere',
    log(9, [1, 0], [4, 7]),
    log(8, [1, 0], [2, 3], [3, 6]),
    3,
  ],
  [
    'has the leader epoch, and too much of it',
    log(9, [1, 0], [2, 4], [4, 6]),
    log(9, [1, 0], [2, 4]),
    6,
  ],
] as const)(
  'a follower that %s keeps what it shares with the leader',
  ([, leader, follower, end]) => {
    expect(settle(leader, follower).end).toBe(end);
  },
);

test('logs that share no epoch share nothing', () => {
  expect(settle(log(9, [5, 0]), log(9, [2, 0], [4, 3])).end).toBe(0);
});

test('a follower begins anew where the leader starts if its log ends before that', () => {
  const leader = log(90, [1, 50]);
  expect(divergence(leader, endOf(log(40, [1, 0])))).toEqual({ epoch: -1, endOffset: 50 });
  expect(divergence(leader, endOf(log(50, [1, 0])))).toBeUndefined();
});

test('an empty follower goes on where it is, unless the leader ends before that', () => {
  const leader = log(9, [1, 2]);
  expect(divergence(leader, endOf(log(5)))).toBeUndefined();
  expect(divergence(leader, endOf(log(10)))).toEqual({ epoch: -1, endOffset: 2 });
});

test('one question a leader epoch is enough, however many there were', () => {
  const epochs = (first: number) =>
    Array.from({ length: 10 }, (_, at) => [first + 2 * at, 10 + 5 * at] as [number, number]);
  const leader = log(100, [1, 0], ...epochs(2), [30, 100]);
  const follower = log(100, [1, 0], ...epochs(3));
  const { end, requests } = settle(leader, follower);
  expect(end).toBe(10);
  expect(requests).toBeLessThan(13);
});

test('the end of a log has the epoch of its last record, not of a leader that wrote nothing', () => {
  expect(endOf(log(6, [1, 0], [2, 6]))).toEqual({ nextOffset: 6, lastEpoch: 1 });
  expect(endOf(log(6))).toEqual({ nextOffset: 6, lastEpoch: -1 });
});
