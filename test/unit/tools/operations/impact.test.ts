import { expect, test } from 'vitest';
import {
  impactsOfMoves,
  impactsOfPurge,
  impactsOfSettings,
} from '../../../../src/tools/operations/impact.ts';

const MIB = 1024 ** 2;
const log = { records: 1_000, bytes: 4 * MIB };

const harms = (before: object, after: object) =>
  impactsOfSettings([
    {
      name: 't',
      before: new Map(Object.entries(before)),
      after: new Map(Object.entries({ ...before, ...after })),
    },
  ]);

test.each([
  [{ 'cleanup.policy': 'compact' }, { 'delete.retention.ms': '1' }, 'misses deletions'],
  [{}, { durability: 'replicated' }, 'before they are on disk'],
  [{}, { 'unclean.leader.election.enable': 'true' }, 'that is behind'],
])('from %j to %j is a harm', (before, after, text) => {
  expect(harms(before, after)).toEqual([{ text: expect.stringContaining(text), deletes: false }]);
});

test.each([
  [{}, { 'delete.retention.ms': '1', 'min.insync.replicas': '3' }],
  [{}, { 'min.insync.replicas': '1', 'max.message.bytes': '1000' }],
  [{ durability: 'replicated' }, { durability: 'durable' }],
])('from %j to %j is none', (before, after) => {
  expect(harms(before, after)).toEqual([]);
});

test('a count that lacks partitions says so, and never passes for harmless', () => {
  expect(impactsOfPurge(['t'], [{ records: 0, bytes: 0 }, undefined])).toEqual([
    {
      text: expect.stringContaining('leaves out 1 partition that could not be counted'),
      deletes: true,
    },
  ]);
  expect(impactsOfPurge(['t'], [undefined])[0].text).toContain('could not be counted');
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
