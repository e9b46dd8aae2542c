import { expect, test } from 'vitest';
import { offset } from '../../../../src/base/model/ids.ts';
import { nextHighWatermark } from '../../../../src/core/replication/high-watermark.ts';

const offsets = (...values: number[]) => values.map(offset);

test('the high watermark is the lowest flushed offset of the in-sync replicas', () => {
  expect(nextHighWatermark(offset(3), offsets(9, 5, 7))).toBe(5);
});

test('the high watermark never moves back', () => {
  expect(nextHighWatermark(offset(8), offsets(9, 5))).toBe(8);
  expect(nextHighWatermark(offset(3), [])).toBe(3);
});
