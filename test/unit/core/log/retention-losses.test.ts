import { expect, test } from 'vitest';
import { retentionLoss } from '../../../../src/core/log/retention-losses.ts';
import { promisesOf } from '../../../../src/tools/operations/impact.ts';

const keptWith = (configs: object) => promisesOf(new Map(Object.entries(configs)));
const lossOf = (before: object, after: object) =>
  retentionLoss(keptWith(before), keptWith({ ...before, ...after }));
const COMPACT = { 'cleanup.policy': 'compact' };
const IGNORED = 'retention.ignored.queues';

test.each([
  [{}, { 'retention.ms': '7' }, 'will keep records for 7 milliseconds instead of 7 days'],
  [{ 'retention.ms': '-1' }, { 'retention.ms': '36h' }, 'for 1.5 days instead of for ever'],
  [COMPACT, { 'cleanup.policy': 'delete' }, '7 days instead of for ever'],
  [{}, { 'retention.bytes': '1MiB' }, '1 MiB of each partition instead of any size'],
  [{}, COMPACT, 'only the newest record of each key'],
  [
    { ...COMPACT, 'min.compaction.lag.ms': '30d' },
    { 'min.compaction.lag.ms': '0' },
    'replaced records for 0 milliseconds instead of 30 days',
  ],
  [{ [IGNORED]: 'a' }, { [IGNORED]: 'a,b' }, 'unfinished jobs of queue b'],
])('from %j to %j keeps fewer records', (before, after, text) => {
  expect(lossOf(before, after)).toContain(text);
});

test.each([
  [{}, { 'retention.ms': '30d' }],
  [{}, { 'retention.ms': '-1' }],
  [{ 'retention.ms': '-1' }, { 'retention.ms': '9223372036854775807' }],
  [COMPACT, { 'retention.ms': '7' }],
  [{ ...COMPACT, 'retention.ms': '-1' }, { 'cleanup.policy': 'delete' }],
  [{ [IGNORED]: '*' }, { [IGNORED]: 'a' }],
])('from %j to %j keeps all', (before, after) => {
  expect(lossOf(before, after)).toBeUndefined();
});
