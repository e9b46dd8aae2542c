import type { Copy } from './copy.ts';
import type { Mutant } from './mutant.ts';
import { type Suite, scenarioSuite, suites } from './suites.ts';
import type { Verdict } from './verdicts.ts';

export interface HuntOptions {
  /** Hunts from the first seed on, without the cached seed and the scenario. */
  readonly search: boolean;
}

/** One run of a suite, from `seed` on. */
interface Attempt {
  readonly by: 'cache' | 'scenario' | 'hunt';
  readonly suite: Suite;
  readonly seed: number;
}

/** What became of a mutant in its last attempt. If it was caught, `seed` catches it again. */
export interface Hunted extends Attempt {
  readonly mutant: Mutant;
  readonly verdict: Verdict;
}

/** What the suites say of the program without a bug, each seed asked once. */
export class Control {
  readonly #known = new Map<string, Promise<Verdict>>();

  /** Whether the suite is green under a seed, on a copy without a mutant. */
  verdict(copy: Copy, suite: Suite, seed: number): Promise<Verdict> {
    const key = `${suite.name} ${seed}`;
    const known = this.#known.get(key) ?? copy.run(suite, seed, suite.replayedSeeds);
    this.#known.set(key, known);
    return known;
  }
}

export const suiteOf = ({ name, suite }: Mutant): Suite => {
  const found = suites.get(suite);
  if (found !== undefined) return found;
  throw new Error(
    `${name}: there is no suite ${suite}; there are ${[...suites.keys()].join(', ')}`,
  );
};

/** Tries to catch a mutant. A failure counts only if the same run passes without the bug. */
export async function hunt(
  copy: Copy,
  mutant: Mutant,
  control: Control,
  options: HuntOptions,
): Promise<Hunted> {
  const attempts = attemptsFor(mutant, options);
  for (const attempt of attempts) {
    const { by, suite } = attempt;
    const seeds = by === 'hunt' ? suite.huntedSeeds : suite.replayedSeeds;
    const verdict = await copy.with(mutant, () => copy.run(suite, attempt.seed, seeds));
    if (verdict.kind === 'green') continue;
    if (verdict.kind !== 'red') return { ...attempt, mutant, verdict };
    const seed = seeds > suite.replayedSeeds ? (verdict.seed ?? attempt.seed) : attempt.seed;
    const clean = await control.verdict(copy, suite, seed);
    if (clean.kind === 'green') return { ...attempt, seed, mutant, verdict };
    const problem = `it does not pass without the bug either: ${clean.problem}`;
    return { ...attempt, seed, mutant, verdict: { kind: 'broken', problem } };
  }
  return { ...attempts.at(-1)!, mutant, verdict: { kind: 'green' } };
}

/** A seed names a schedule only for one version of the code, so a hunt follows the cached one. */
function attemptsFor(mutant: Mutant, { search }: HuntOptions): Attempt[] {
  const { seed, scenario } = mutant;
  if (!search && scenario !== undefined)
    return [{ by: 'scenario', suite: scenarioSuite(scenario), seed: 1 }];
  const suite = suiteOf(mutant);
  const hunts = Array.from(
    { length: suite.mostHunts },
    (_, at): Attempt => ({ by: 'hunt', suite, seed: 1 + at * suite.huntedSeeds }),
  );
  return search || seed === null ? hunts : [{ by: 'cache', suite, seed }, ...hunts];
}

/** Whether the first run of a hunt would miss the mutant. The next change may then lose it. */
export const isRare = ({ suite, seed }: Attempt): boolean => seed > suite.huntedSeeds;
