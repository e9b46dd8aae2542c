import { expect, test } from 'vitest';
import { leaderEpoch, offset } from '../../../../src/base/model/ids.ts';
import { BatchView } from '../../../../src/core/records/batch-view.ts';
import {
  batchesFrom,
  hasRecordFrom,
  withoutEmptyBatches,
} from '../../../../src/core/records/compacted-batches.ts';
import { emptyBatch, rebuildBatch } from '../../../../src/core/records/rebuild-batch.ts';
import { makeBatch } from '../log/log-world.ts';

/** Offsets 0 to 9 without records. */
const empty = emptyBatch({
  baseOffset: offset(0),
  lastOffset: offset(9),
  leaderEpoch: leaderEpoch(1),
});

function full(baseOffset: number): BatchView {
  const batch = new BatchView(makeBatch({ count: 3 }), 0);
  batch.assignOffset(offset(baseOffset), leaderEpoch(1));
  return batch;
}

test('records at or after an offset are found, not those before it', () => {
  const batch = full(10);
  const isKept = [true, false, false];
  const kept = { records: batch.payload, isKept, latestMs: 1000, deleteHorizonMs: -1 };
  const first = rebuildBatch(batch, kept);
  expect(hasRecordFrom([empty], 0)).toBe(false);
  expect(hasRecordFrom([empty, batch.bytes], 5)).toBe(true);
  expect(hasRecordFrom([batch.bytes], 12)).toBe(true);
  expect(hasRecordFrom([batch.bytes], 13)).toBe(false);
  expect(hasRecordFrom([first], 10)).toBe(true);
  expect(hasRecordFrom([first], 11)).toBe(false);
  expect(hasRecordFrom([Buffer.concat([first, full(13).bytes])], 11)).toBe(true);
});

test('an empty batch can begin later, one with records cannot', () => {
  const next = full(10).bytes;
  const cut = batchesFrom(Buffer.concat([empty, next]), offset(4))!;
  const first = new BatchView(cut, 0);
  expect(first.isCrcValid()).toBe(true);
  expect(first).toMatchObject({ baseOffset: 4, lastOffset: 9, leaderEpoch: 1, recordCount: 0 });
  expect(Buffer.compare(cut.subarray(first.sizeInBytes), next)).toBe(0);
  expect(batchesFrom(empty, offset(0))).toBe(undefined);
  expect(batchesFrom(empty, offset(10))).toBe(undefined);
  expect(batchesFrom(next, offset(11))).toBe(undefined);
});

test('of the empty batches only one at the end is left, wherever the pieces are cut', () => {
  const batches = { e: empty, r: full(10).bytes };
  const bytesOf = (letters: string) =>
    Buffer.concat([...letters].map((letter) => batches[letter as 'e' | 'r']));
  for (const [pieces, left] of [
    ['rr', 'rr'],
    ['eereer', 'rr'],
    ['re|e|er', 'rr'],
    ['re|ee', 're'],
    ['ee', 'e'],
  ] as const) {
    const kept = withoutEmptyBatches(pieces.split('|').map(bytesOf));
    expect(Buffer.concat(kept), pieces).toEqual(bytesOf(left));
  }
});
