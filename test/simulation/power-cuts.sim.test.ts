import { expect, test } from 'vitest';
import { isFull } from '../support/effort.ts';
import { runSeed } from './run-seed.ts';
import { describeRed, LIVES, runSeeds } from './run-seeds.ts';
import { describeTotals, voidReason } from './totals.ts';

/** It takes all of a processor for minutes, and others may share it. */
const MAX_WAIT_MS = 900_000;

// The smoke test runs the same simulation with a few seeds.
if (isFull)
  test(
    '500 power cuts of the whole broker under mixed load lose nothing acknowledged',
    async () => {
      const { totals, red } = await runSeeds(10_000, ({ powerCuts }) => powerCuts >= 500);
      expect(red === undefined ? '' : describeRed(red)).toBe('');
      expect(voidReason(totals)).toBeNull();
      console.log(describeTotals(totals));
    },
    MAX_WAIT_MS,
  );

let unharmed: ReturnType<typeof runSeed> | undefined;
/** Tells the canaries where the broker calls fsync. */
const unharmedRun = () => (unharmed ??= runSeed({ seed: 2, lives: LIVES }));

/**
 * The canaries: a broker without these must be found out. `--drop-syncs` does this for every fsync.
 */
test.each([
  [
    'the segment',
    /^src\/core\/log\/write\/log-disk\.ts:\d+ < src\/core\/log\/write\/log-disk\.ts:\d+ \(\*\.log\)$/,
  ],
  ['the name of a segment', /^src\/core\/log\/write\/log-disk\.ts:\d+ \(folder of a partition\)$/],
  ['the metadata', /^src\/core\/quorum\/storage\/metadata-store\.ts:\d+ \(metadata store\)$/],
  ['the marks', /\(durable-marks\.tmp\)$/],
])('without the fsync of %s it goes red', async (_, site) => {
  const { sites } = await unharmedRun();
  // The most frequent one: a clean stop syncs segments, too.
  const [aim] = [...sites].filter(([name]) => site.test(name)).sort(([, a], [, b]) => b - a)[0]!;
  let violations: readonly unknown[] = [];
  for (let seed = 1; seed <= 20 && violations.length === 0; seed++)
    ({ violations } = await runSeed({ seed, lives: LIVES, aim, drop: aim }));
  expect(violations, `${aim} was not missed`).not.toEqual([]);
});
