import { expect, test } from 'vitest';
import { growthPercent, loadWatch } from '../../../src/cli/heap-tuning.ts';

const headroomsMb = (sizes, isBusy) =>
  sizes.map((mb) => (mb * growthPercent(mb * 1e6, isBusy)) / 100);

test('a small heap gets room for buffers, and a large one grows by a bounded number of bytes', () => {
  expect(headroomsMb([10, 100, 1000, 5000], true)).toEqual([85, 300, 500, 500]);
});

test('a quiet heap gets little room, unless it is large', () => {
  expect(headroomsMb([20, 80, 200, 1000], false)).toEqual([8, 8, 240, 500]);
});

test('a process is busy while its buffers rise and fall, and quiet ten looks later', () => {
  const isBusy = loadWatch();
  const looks = (...sizesMb) => sizesMb.map((mb) => isBusy(mb * 1e6));
  expect(looks(5, 6, 7, 8, 9, 10, 11, 12, 5)).not.toContain(true);
  expect(looks(60, 30, 29, 90)).not.toContain(false);
  expect(looks(...Array(10).fill(90))).toEqual([...Array(9).fill(true), false]);
  expect(loadWatch()(60e6)).toBe(true);
});
