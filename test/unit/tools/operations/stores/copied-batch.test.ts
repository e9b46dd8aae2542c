import { expect, test } from 'vitest';
import { BatchView } from '../../../../../src/core/records/batch-view.ts';
import type { SourceEvent } from '../../../../../src/tools/operations/stores/appends.ts';
import {
  Batches,
  copiedBatch,
  positionOf,
} from '../../../../../src/tools/operations/stores/copied-batch.ts';

const event = (offset: number, bytes = 1, id?: string): SourceEvent => ({
  key: Buffer.from('k'),
  value: new Uint8Array(bytes),
  headers: id === undefined ? [] : [{ key: 'varve-id', value: Buffer.from(id) }],
  timestampMs: offset % 1000,
  offset,
});

test.each([0, 2 ** 31 - 2, 2 ** 31 - 1, 2 ** 45])(
  'a batch tells that its source goes on after offset %d, and names no producer',
  (offset) => {
    const batch = new BatchView(copiedBatch(0, [event(offset)]).bytes, 0);
    expect([positionOf(batch), batch.hasProducer]).toEqual([offset + 1, false]);
  },
);

test('appends share a batch, unless it grows large, has another source, or would lend its id', () => {
  const batches = new Batches();
  batches.add(0, [event(0)]);
  batches.add(0, [event(1, 1, 'a'), event(2)]);
  batches.add(0, [event(3, 1, 'b')]);
  batches.add(0, [event(4)]);
  batches.add(0, [event(5, 3000, 'c'), event(6, 3000)]);
  batches.add(0, [event(7, 1, 'd')]);
  batches.add(1, [event(8, 1, 'e')]);
  const offsets = batches.take().map((batch) => batch.offsets);
  expect(offsets).toEqual([[0, 1, 2, 3], [4], [5, 6], [7], [8]]);
});
