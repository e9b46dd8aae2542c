import { expect, test } from 'vitest';
import { leaderEpoch, offset, producerId } from '../../../../../src/base/model/ids.ts';
import { BatchCleaner } from '../../../../../src/core/log/compaction/batch-cleaner.ts';
import { BatchView } from '../../../../../src/core/records/batch-view.ts';
import { keyedBatch, makeBatch, recordsIn } from '../log-world.ts';

const DAY = 86_400_000;
const NOW = 100 * DAY;

/** A cleaner that knows the newest offsets of some keys, from offset 10 to 20. */
const cleaner = (newest: Record<string, number>, rules: object = {}) =>
  new BatchCleaner({
    newestOffsets: { newest: (key) => newest[`${Buffer.from(key)}`] ?? -1 },
    firstDirtyOffset: offset(10),
    endOffset: offset(20),
    lastOffset: 29,
    nowMs: NOW,
    deleteHorizonMs: NOW + DAY,
    pinnedBatches: new Set<number>(),
    isAborted: () => false,
    ...rules,
  });

function at(baseOffset: number, bytes: Uint8Array): BatchView {
  const batch = new BatchView(bytes, 0);
  batch.assignOffset(offset(baseOffset), leaderEpoch(1));
  return batch;
}

test('a batch of which all records stay is not copied', () => {
  const batch = at(
    11,
    keyedBatch([
      ['a', '1'],
      ['b', '1'],
    ]),
  );
  expect(cleaner({ a: 11, b: 12 }).clean(batch)).toEqual({ bytes: batch.bytes, latestMs: 1000 });
  expect(cleaner({ a: 11, b: 12 }).clean(batch)!.bytes).toBe(batch.bytes);
});

test('what a newer record supersedes goes, also before the dirty part', () => {
  const batch = at(
    1,
    keyedBatch([
      ['a', '1'],
      ['b', '1'],
      ['c', '1'],
    ]),
  );
  const after = cleaner({ a: 11, c: 12 }).clean(batch)!;
  expect(recordsIn([after.bytes])).toEqual(['2:b=1']);
  expect(cleaner({ a: 11, b: 11, c: 12 }).clean(batch)).toBe(null);
});

test('records that the map does not cover stay, and those without a key', () => {
  const beyond = at(
    19,
    keyedBatch([
      ['a', '1'],
      ['a', '2'],
    ]),
  );
  expect(recordsIn([cleaner({ a: 19 }).clean(beyond)!.bytes])).toEqual(['19:a=1', '20:a=2']);
  const keyless = at(1, makeBatch({ count: 2 }));
  expect(cleaner({ '': 15 }).clean(keyless)!.bytes).toBe(keyless.bytes);
});

test('a tombstone gets its horizon when it becomes clean, and goes when that is over', () => {
  const tombstone = at(11, keyedBatch([['a', null]]));
  const first = at(11, cleaner({ a: 11 }).clean(tombstone)!.bytes);
  expect(first.deleteHorizonMs).toBe(NOW + DAY);
  const next = (nowMs: number, more: object = {}) =>
    cleaner({}, { nowMs, firstDirtyOffset: offset(12), ...more });
  expect(next(NOW + DAY - 1).clean(first)!.bytes).toBe(first.bytes);
  const last = next(NOW + DAY);
  expect(last.clean(first)).toBe(null);
  expect(last.tombstonesFrom).toBe(12);
  expect(next(-1).clean(first)!.bytes).toBe(first.bytes);
  expect(next(NOW + DAY, { lastOffset: 11 }).clean(first)!.bytes).toBe(first.bytes);
});

test('a horizon that another replica has set does not count', () => {
  const tombstone = at(11, keyedBatch([['a', null]]));
  const theirs = at(11, cleaner({ a: 11 }, { deleteHorizonMs: 5 }).clean(tombstone)!.bytes);
  const ours = cleaner({ a: 11 });
  expect(at(11, ours.clean(theirs)!.bytes).deleteHorizonMs).toBe(NOW + DAY);
  expect(ours.tombstonesFrom).toBe(0);
});

test('of a batch that its producer may repeat the header stays', () => {
  const producer = { id: producerId(3), epoch: 0, baseSequence: 8 };
  const batch = at(
    11,
    keyedBatch(
      [
        ['a', '1'],
        ['a', '2'],
      ],
      { producer },
    ),
  );
  expect(cleaner({ a: 15 }).clean(batch)).toBe(null);
  const remembered = cleaner({ a: 15 }, { pinnedBatches: new Set([12]) });
  const emptied = at(11, remembered.clean(batch)!.bytes);
  expect(emptied).toMatchObject({ recordCount: 0, producerId: 3, baseSequence: 8, lastOffset: 12 });
  expect(remembered.clean(emptied)!.bytes).toBe(emptied.bytes);
  expect(cleaner({}).clean(emptied)).toBe(null);
});
