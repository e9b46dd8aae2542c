import { expect, test } from 'vitest';
import { AssertionError } from '../../../../src/base/model/assert.ts';
import { LogOffsets } from '../../../../src/core/log/log-offsets.ts';

const point = (endOffset) => ({ endOffset, segmentBase: 0, position: endOffset });

/** Starts at 2, with the high watermark at 4, flushed to 6, and ends at 10. */
function opened(stored = {}) {
  const offsets = new LogOffsets({
    ...{ logStartOffset: 2, evictedTo: 0, durable: point(6), highWatermark: 4 },
    ...{ uncheckedBefore: 0, firstDirtyOffset: 5, tombstonesFrom: 5, ...stored },
  });
  offsets.appended(10, false);
  return offsets;
}

const order = (of) => [of.localStartOffset, of.highWatermark, of.flushedOffset, of.logEndOffset];

test.for([
  ['appended', 10],
  ['journaled', 11],
  ['synced', point(11)],
  ['flushed', 11],
  ['committed', 11],
  ['startChosen', 7],
  ['startChosen', 1],
  ['evicted', 7],
  ['cutAt', point(4)],
  ['restarted', 20],
])('%s(%j) breaks the order', ([transition, value]) => {
  expect(() => opened()[transition](value)).toThrow(AssertionError);
});

test('late news lowers no offset', () => {
  const offsets = opened();
  offsets.committed(3);
  expect([offsets.flushed(5), offsets.synced(point(5))]).toEqual([false, false]);
  expect(order(offsets)).toEqual([2, 4, 6, 10]);
});

test('a raised start counts only when it is durable, and takes the high watermark along', () => {
  const offsets = opened();
  offsets.startChosen(5);
  expect(order(offsets)).toEqual([2, 4, 6, 10]);
  offsets.startRaised();
  expect(order(offsets)).toEqual([5, 5, 6, 10]);
});

test('a truncation may overtake the raising of the start', () => {
  const offsets = opened();
  offsets.startChosen(6);
  offsets.truncating(4);
  expect(() => offsets.appended(11, false)).toThrow(AssertionError);
  offsets.startRaised();
  offsets.cutAt(point(3));
  offsets.truncated(true);
  expect(order(offsets)).toEqual([3, 3, 3, 3]);
  expect(offsets).toMatchObject({ firstDirtyOffset: 3, tombstonesFrom: 3, durable: point(3) });
});

test('damage on the disk fails no assertion', () => {
  const contradictory = opened({ evictedTo: 8, highWatermark: 20 });
  expect(contradictory.flushed(7)).toBe(true);
  const halfway = opened();
  halfway.truncating(3);
  halfway.truncated(false);
  expect(halfway.durable.endOffset).toBeGreaterThan(halfway.logEndOffset);
});
