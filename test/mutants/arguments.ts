import { parseArgs } from 'node:util';
import { type Part, parsePart, partOf } from '../support/part.ts';
import type { Mutant } from './mutant.ts';

export interface MutantOptions {
  readonly search: boolean;
  readonly suite: string | undefined;
  readonly only: readonly string[];
  readonly part: Part;
  readonly workers: number;
}

export const USAGE = `npm run mutants [-- options]
  --suite NAME    only the mutants that this suite catches
  --only NAME     only the mutants whose name begins so (log, log/segment-sync-skipped); repeatable
  --sample        only the few that .ci/run tries
  --part K/N      only the mutants of every Nth suite, from the Kth on
  --workers N     how many are tried at a time (2)
  --search        hunt from seed 1 on, without cached seeds and scenarios`;

/** One for each way to run a suite. Nearly every seed catches them. */
export const SAMPLE: readonly string[] = [
  'log/segment-sync-skipped',
  'raft/conflict-not-cut',
  'codec/negative-long',
  'replication/acknowledged-by-the-leader-alone',
];

/** @throws Error if an argument is unknown or has a wrong value */
export function parseArguments(args: readonly string[]): MutantOptions {
  const { values } = parseArgs({
    args: [...args],
    options: {
      search: { type: 'boolean', default: false },
      suite: { type: 'string' },
      only: { type: 'string', multiple: true, default: [''] },
      sample: { type: 'boolean', default: false },
      part: { type: 'string' },
      workers: { type: 'string', default: '2' },
    },
  });
  const { search, suite, workers } = values;
  if (!/^[1-9]\d?$/.test(workers))
    throw new Error(`--workers must be a whole number from 1 to 99, not ${workers}`);
  const only = values.sample ? SAMPLE : values.only;
  return { search, suite, only, part: parsePart(values.part), workers: Number(workers) };
}

/** Those that were asked for. @throws Error if that is none */
export function selected(mutants: readonly Mutant[], options: MutantOptions): Mutant[] {
  const { suite, only, part } = options;
  const unknown = only.find((prefix) => !mutants.some(({ name }) => name.startsWith(prefix)));
  if (unknown !== undefined) throw new Error(`no mutant's name begins with ${unknown}`);
  const all = [...new Set(mutants.map((mutant) => mutant.suite))].sort();
  // The mutants of a suite stay together, because they share its runs without a bug.
  const suites = partOf(all, part).filter((name) => name === (suite ?? name));
  const found = mutants.filter(
    (mutant) =>
      suites.includes(mutant.suite) && only.some((prefix) => mutant.name.startsWith(prefix)),
  );
  if (found.length > 0) return found;
  throw new Error(`no mutant fits these options; the suites with mutants are ${all.join(', ')}`);
}
