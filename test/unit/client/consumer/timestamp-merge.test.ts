import { expect, test } from 'vitest';
import { TimestampMerge } from '../../../../src/client/consumer/timestamp-merge.ts';

test.each([
  [1, 12],
  [32, 12],
  [200, 48],
  [512, 48],
  [1_024, 96],
])('%i partitions use the %i MiB that the manual states', (partitions, mib) => {
  const { shareBytes } = new TimestampMerge(Array(partitions), 8 * 2 ** 20, () => {});
  expect((3 * partitions * shareBytes) / 2 ** 20).toBeCloseTo(mib);
});
