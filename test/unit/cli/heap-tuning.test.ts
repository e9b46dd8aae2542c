import { expect, test } from 'vitest';
import { growthPercent } from '../../../src/cli/heap-tuning.ts';

test('a small heap gets room for buffers, and a large one grows by a bounded number of bytes', () => {
  const headroomMb = (mb) => (mb * growthPercent(mb * 1e6)) / 100;
  expect([10, 100, 1000, 5000].map(headroomMb)).toEqual([85, 300, 500, 500]);
});
