import { expect, test } from 'vitest';
import { formatRemaining } from '../../../../src/cli/cluster/until-moved.ts';

test('the time that is left follows from what was copied so far', () => {
  const first = { records: 1_500, missing: 0, atMs: 1_000 };
  expect(formatRemaining(first, first)).toBe(', 1,500 records to copy');
  expect(formatRemaining(first, { records: 1_000, missing: 0, atMs: 3_000 })).toBe(
    ', 1,000 records to copy, about 4 s',
  );
  // More was written than copied.
  expect(formatRemaining(first, { records: 2_000, missing: 0, atMs: 3_000 })).toBe(
    ', 2,000 records to copy',
  );
  expect(formatRemaining(first, { records: 0, missing: 0, atMs: 3_000 })).toBe('');
});
