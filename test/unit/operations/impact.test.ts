import { expect, test } from 'vitest';
import {
  impactsOfMode,
  impactsOfMoves,
  impactsOfSettings,
} from '../../../src/operations/impact.ts';

const MIB = 1024 ** 2;
const log = { records: 1_000, bytes: 4 * MIB, expired: 250 };

const harms = (before: object, after: object, logs = [log]) =>
  impactsOfSettings([
    {
      name: 't',
      logs,
      before: new Map(Object.entries(before)),
      after: new Map(Object.entries({ ...before, ...after })),
    },
  ]);

test.each([
  [
    {},
    { 'retention.ms': '7' },
    't will keep records for 7 milliseconds instead of 7 days. The next check of retention deletes up to 250 of 1,000 records (about 1 MiB) for good',
    true,
  ],
  [{ 'retention.ms': '-1' }, { 'retention.ms': '36h' }, 'for 1.5 days instead of for ever', true],
  [
    { 'cleanup.policy': 'compact' },
    { 'cleanup.policy': 'delete' },
    '7 days instead of for ever',
    true,
  ],
  [{}, { 'retention.bytes': '1MiB' }, 'up to 750 of 1,000 records (about 3 MiB)', true],
  [{}, { 'retention.bytes': '1GiB' }, 'deletes none of the present 1,000 records', false],
  [{}, { 'cleanup.policy': 'compact' }, 'only the newest record of each key', true],
  [{ 'cleanup.policy': 'compact' }, { 'delete.retention.ms': '1' }, 'misses deletions', false],
  [
    { 'cleanup.policy': 'compact', 'min.compaction.lag.ms': '30d' },
    { 'min.compaction.lag.ms': '0' },
    'replaced records for 0 milliseconds instead of 30 days. Compaction deletes up to',
    true,
  ],
  [{}, { 'min.insync.replicas': '1' }, 'only 1 copy, instead of at least 2', false],
  [{}, { durability: 'replicated' }, 'before they are on disk', false],
  [{}, { 'unclean.leader.election.enable': 'true' }, 'that is behind', false],
])('from %j to %j is a harm', (before, after, text, deletes) => {
  expect(harms(before, after)).toEqual([{ text: expect.stringContaining(text), deletes }]);
});

test.each([
  [{}, { 'retention.ms': '30d' }],
  [{}, { 'retention.ms': '-1' }],
  [{ 'retention.ms': '-1' }, { 'retention.ms': '9223372036854775807' }],
  [{ 'cleanup.policy': 'compact' }, { 'retention.ms': '7' }],
  [{}, { 'delete.retention.ms': '1', 'min.insync.replicas': '3' }],
  [{ durability: 'replicated' }, { durability: 'durable' }],
])('from %j to %j is none', (before, after) => {
  expect(harms(before, after)).toEqual([]);
});

test('a count that lacks partitions says so, and never passes for harmless', () => {
  const young = { ...log, expired: 0 };
  expect(harms({}, { 'retention.ms': '1d' }, [young, undefined])).toEqual([
    {
      text: expect.stringContaining('leaves out 1 partition that could not be counted'),
      deletes: true,
    },
  ]);
  expect(harms({}, { 'retention.ms': '1d' }, [undefined])[0].text).toContain(
    'could not be counted',
  );
});

test('moves that lose copies or racks are named together, and others not at all', () => {
  const move = (partition: number, after: string) => ({
    topic: 't',
    partition,
    log,
    before: ['a', 'b', 'c'],
    after: [...after],
  });
  const found = impactsOfMoves([move(0, 'a'), move(1, 'b'), move(2, 'aab'), move(3, 'cbd')]);
  expect(found.map(({ text }) => text)).toEqual([
    expect.stringContaining(
      't-0, t-1 (2,000 records, 8 MiB) will have 1 copy instead of 3. One lost disk',
    ),
    't-2 (1,000 records, 4 MiB) will lie in 2 racks instead of 3',
  ]);
});

test('only leaving the mode enforce is a harm', () => {
  expect(impactsOfMode('enforce', 'audit')).toHaveLength(1);
  expect([...impactsOfMode('audit', 'off'), ...impactsOfMode('off', 'enforce')]).toEqual([]);
});
