import { expect, test } from 'vitest';
import { SimulatedRandom } from '../simulation/env/simulated-random.ts';
import { effort } from '../support/effort.ts';
import { firstSeed } from '../support/property-seed.ts';
import { RestoreProgressRun } from './restore-progress-run.ts';

const SEEDS = effort(40, 2);

/** The warnings that announce each kind of harm, if they name the group or queue. */
const excuses = {
  repeated: /gets up to|repeats|goes back|gets no offsets/,
  skipped: /drops|skips the \d|goes forward/,
};

/** How many records a warning accounts for. */
function countIn(warning: string): number {
  const count = /(\d+) (job|record)/.exec(warning)?.[1];
  return count === undefined || warning.includes('the same key') ? Infinity : Number(count);
}

test('restores repeat and skip no work without a warning', async ({ annotate }) => {
  const counts = { exact: 0, needlesslyWarned: 0, warned: 0, warnedWithoutName: 0 };
  const faults: string[] = [];
  for (let seed = firstSeed; seed < firstSeed + SEEDS; seed++) {
    const restores = await RestoreProgressRun.draw(new SimulatedRandom(seed));
    for (const [index, { steps, warnings, outcomes }] of restores.entries()) {
      if (index === 0) expect(warnings.join()).not.toMatch('was restored before');
      const results = new Set<keyof typeof counts>();
      for (const { reader, wasPurged, ...harms } of outcomes) {
        const named = warnings.filter((text) => text.includes(reader));
        // Nothing is left that could name a group that only a purged topic knew.
        const isForgotten =
          reader === 'group g' &&
          wasPurged &&
          named.length === 0 &&
          warnings.some((text) => text.includes('may not know all groups'));
        for (const kind of ['repeated', 'skipped'] as const) {
          const told = Math.max(
            0,
            ...named.filter((text) => excuses[kind].test(text)).map(countIn),
          );
          const { length } = harms[kind];
          if (length === 0) results.add(told > 0 ? 'needlesslyWarned' : 'exact');
          else if (length <= told) results.add('warned');
          else if (isForgotten && kind === 'repeated') results.add('warnedWithoutName');
          else
            faults.push(
              [`seed ${seed}: ${reader} ${kind} ${harms[kind]}`, steps, ...warnings].join('\n'),
            );
        }
      }
      const worstFirst = ['warnedWithoutName', 'warned', 'needlesslyWarned'] as const;
      counts[worstFirst.find((each) => results.has(each)) ?? 'exact']++;
    }
  }
  await annotate(JSON.stringify(counts));
  expect(faults.length, faults[0]).toBe(0);
  // Warnings alone must not pass the test.
  expect(counts.exact + counts.needlesslyWarned).toBeGreaterThan(2 * SEEDS);
});
