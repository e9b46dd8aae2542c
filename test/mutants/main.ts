import { parseArguments, selected, USAGE } from './arguments.ts';
import { allMutants, keepSeed } from './catalogue.ts';
import { Copy } from './copy.ts';
import { Control, type Hunted, hunt, isRare, suiteOf } from './hunt.ts';
import type { Verdict } from './verdicts.ts';

/** `npm run mutants`: bugs put into the program, one at a time, until a check sees each. */
async function main(args: readonly string[]): Promise<number> {
  const options = parseArguments(args);
  const mutants = selected(allMutants(), options);
  for (const mutant of mutants) suiteOf(mutant);
  const copies: Copy[] = [];
  const stop = (): void => {
    for (const copy of copies) copy.remove();
    process.exit(130);
  };
  process.once('SIGINT', stop);
  process.once('SIGTERM', stop);
  try {
    for (let count = 0; count < options.workers; count++) copies.push(new Copy());
    const control = new Control();
    const counts = { red: 0, green: 0, timeout: 0, broken: 0 };
    await shared(copies, mutants, async (copy, mutant) => {
      const hunted = await hunt(copy, mutant, control, options);
      counts[hunted.verdict.kind]++;
      if (hunted.verdict.kind === 'red' && hunted.by === 'hunt') keepSeed(mutant, hunted.seed);
      console.log(describe(hunted));
    });
    const { red, green, timeout, broken } = counts;
    console.log(
      `${mutants.length} mutants, ${red} caught, ${green} survived, ${timeout} timed out, ${broken} broken`,
    );
    return red === mutants.length ? 0 : 1;
  } finally {
    for (const copy of copies) copy.remove();
  }
}

/** Does `work` for all items, with each copy one at a time. */
async function shared<T>(
  copies: readonly Copy[],
  items: readonly T[],
  work: (copy: Copy, item: T) => Promise<void>,
): Promise<void> {
  const left = items[Symbol.iterator]();
  await Promise.all(
    copies.map(async (copy) => {
      for (const item of left) await work(copy, item);
    }),
  );
}

const LABELS: Readonly<Record<Verdict['kind'], string>> = {
  red: 'caught',
  green: 'SURVIVED',
  timeout: 'TIMED OUT',
  broken: 'BROKEN',
};

function describe(hunted: Hunted): string {
  const { mutant, verdict, suite, seed, by } = hunted;
  const lines = [`${LABELS[verdict.kind]} ${mutant.name}: ${mutant.bug}`];
  const hasSeed = verdict.kind !== 'green' && by !== 'scenario';
  lines.push(hasSeed ? `${suite.name}, seed ${seed} from the ${by}` : suite.name);
  if (verdict.kind === 'red') {
    lines.push(`${verdict.check}: ${verdict.problem}`);
    if (isRare(hunted) && mutant.scenario === undefined)
      lines.push('RARE: draw its fault more often, or give it a scenario');
  } else if (verdict.kind !== 'green') lines.push(verdict.problem);
  return lines.join('\n    → ');
}

try {
  process.exitCode = await main(process.argv.slice(2));
} catch (error) {
  console.error(error instanceof Error ? error.message : error);
  console.error(USAGE);
  process.exitCode = 2;
}
