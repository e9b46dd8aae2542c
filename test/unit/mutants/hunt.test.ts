import { expect, test } from 'vitest';
import { parseArguments, selected } from '../../mutants/arguments.ts';
import { allMutants } from '../../mutants/catalogue.ts';
import { Control, hunt, isRare } from '../../mutants/hunt.ts';
import type { Verdict } from '../../mutants/verdicts.ts';

const GREEN: Verdict = { kind: 'green' };
const TIMEOUT: Verdict = { kind: 'timeout', problem: 'still running' };
const red = (seed: number): Verdict => ({ kind: 'red', check: 'order', problem: 'swapped', seed });

/** Hunts a mutant whose cached seed is 7, in a copy whose runs end with these verdicts in turn. */
async function huntWith(verdicts: Verdict[], scenario?: string) {
  const runs: string[] = [];
  let state = 'clean';
  const copy = {
    with(_, use) {
      state = 'bug';
      return use().finally(() => {
        state = 'clean';
      });
    },
    async run({ name }, seed) {
      runs.push(`${state} ${name} ${seed}`);
      return verdicts.shift() ?? GREEN;
    },
  };
  const mutant = { name: 'a', suite: 'cluster', seed: 7, scenario };
  return { runs, ...(await hunt(copy, mutant, new Control(), { search: false })) };
}

test('a cached seed is replayed with the bug, and then without', async () => {
  const hunted = await huntWith([red(7)]);
  expect(hunted).toMatchObject({ verdict: red(7), runs: ['bug cluster 7', 'clean cluster 7'] });
  expect(isRare(hunted)).toBe(false);
});

test('a hunt follows a stale seed, and a late catch is rare', async () => {
  const hunted = await huntWith([GREEN, GREEN, red(33)]);
  expect(hunted).toMatchObject({ verdict: red(33), by: 'hunt', seed: 33 });
  expect(hunted.runs.at(-1)).toBe('clean cluster 33');
  expect(isRare(hunted)).toBe(true);
});

test('a scenario alone must catch its mutant', async () => {
  const hunted = await huntWith([GREEN, red(7)], 'a.test.ts');
  expect(hunted).toMatchObject({ verdict: GREEN, runs: ['bug a.test.ts 1'] });
});

test.each([
  ['no run fails', [], 'green'],
  ['a run times out', [TIMEOUT], 'timeout'],
  ['the run fails without the bug, too', [red(7), red(7)], 'broken'],
  ['the run without the bug times out', [red(7), TIMEOUT], 'broken'],
])('a mutant is not caught if %s', async (_, verdicts, kind) => {
  expect((await huntWith(verdicts)).verdict.kind).toBe(kind);
});

test('the parts together have each mutant once', () => {
  const all = allMutants();
  const parts = [1, 2, 3].flatMap((k) => selected(all, parseArguments(['--part', `${k}/3`])));
  expect(parts.map(({ name }) => name).sort()).toEqual(all.map(({ name }) => name));
});
