import { expect, test } from 'vitest';
import { LoadCache } from '../../../../src/features/tiers/load-cache.ts';

test('a replay leaves only its last ranges behind, and pushes out nothing else', async () => {
  const cache = new LoadCache(3_300_000, { monotonicMs: () => 0 });
  const get = (key) => cache.get(key, async () => 100_000, Number);
  const ranges = Array.from({ length: 100 }, (_, at) => `${at}`);
  await get('other');
  // A second reader follows the first.
  for (const key of ranges.flatMap((key) => [key, key])) {
    await get(key);
    cache.passed(key);
  }
  const kept = ['other', ...ranges].filter((key) => cache.isAtHand(key));
  expect(kept).toEqual(['other', '96', '97', '98', '99']);
});
