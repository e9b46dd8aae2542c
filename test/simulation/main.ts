import { parseArguments, type SimulationOptions, USAGE } from './arguments.ts';
import { describeStates, runCrashStates } from './crash-states/run-crash-states.ts';
import { dropSyncs } from './drop-syncs.ts';
import { runSeed, type SeedResult } from './run-seed.ts';
import { runScale } from './scale/run-scale.ts';
import { runSuite, SUITE_USAGE } from './seed-suite.ts';
import { suiteNamed } from './suites.ts';
import { addTo, describeTotals, noTotals, voidReason } from './totals.ts';

/** Seeds for one site, if not said otherwise. */
const SEEDS_PER_SITE = 120;
const SHOWN_VIOLATIONS = 10;
/** Long scripts whose crash states are drawn, if not said otherwise. */
const MIXED_SEEDS = 10_000;

/** `npm run sim`: power cuts of the whole broker, seed after seed. True if all is well. */
async function simulate(options: SimulationOptions): Promise<boolean> {
  const { firstSeed, lives, aim, drop, part } = options;
  if (options.dropSyncs) {
    const seeds = Number.isFinite(options.seeds) ? options.seeds : SEEDS_PER_SITE;
    return await dropSyncs({ firstSeed, seeds, lives, drop, part, print: console.log });
  }
  if (options.crashStates) return await crashStates(options);
  const sites = {
    ...(aim === undefined ? {} : { aim }),
    ...(drop === undefined ? {} : { drop }),
  };
  const totals = noTotals();
  const startedMs = performance.now();
  const isLate = (): boolean => performance.now() - startedMs > options.minutes * 60_000;
  for (let at = 0; at < options.seeds && totals.powerCuts < options.cuts && !isLate(); at++) {
    const seed = firstSeed + at;
    const result = await runSeed({ seed, lives, ...sites });
    addTo(totals, result);
    console.log(describeSeed(result));
    if (result.violations.length > 0) {
      printViolations(result, options);
      return false;
    }
  }
  const seconds = Math.round((performance.now() - startedMs) / 1000);
  console.log(`${describeTotals(totals)}, ${seconds} s of ours`);
  // A seed alone is run to look at it.
  const reason = totals.seeds === 1 ? null : voidReason(totals);
  if (reason !== null) console.log(`void: ${reason}`);
  return reason === null;
}

async function crashStates({ firstSeed, seeds, part }: SimulationOptions): Promise<boolean> {
  const startedMs = performance.now();
  const { short, mixed, violations } = await runCrashStates({
    firstSeed,
    part,
    orders: 4,
    mostWays: [20_000, 12],
    mixedSeeds: Number.isFinite(seeds) ? seeds : MIXED_SEEDS,
    print: console.log,
  });
  for (const violation of violations) console.log(`  ${violation}`);
  const seconds = Math.round((performance.now() - startedMs) / 1000);
  const cpuSeconds = Math.round(process.cpuUsage().user / 1e6);
  console.log(`short scripts: ${describeStates(short)}`);
  console.log(`long scripts: ${describeStates(mixed)}`);
  console.log(
    `${short.states + mixed.states} states, ${violations.length} violations, ${seconds} s of ours, ${cpuSeconds} s of a core`,
  );
  return violations.length === 0 && short.states + mixed.states > 0;
}

function describeSeed({ seed, history, virtualMs, traceHash }: SeedResult): string {
  const { powerCuts, processCrashes, cleanStops, acknowledged } = history;
  return `seed ${seed}: ${powerCuts} power cuts, ${processCrashes} process crashes, ${cleanStops} clean stops, ${acknowledged} acknowledged, ${Math.round(virtualMs)} ms, trace ${traceHash}`;
}

function printViolations({ seed, violations }: SeedResult, options: SimulationOptions): void {
  for (const { checker, problem } of violations.slice(0, SHOWN_VIOLATIONS)) {
    console.log(`  ${checker}: ${problem}`);
  }
  const more = violations.length - SHOWN_VIOLATIONS;
  if (more > 0) console.log(`  and ${more} more`);
  const drop = options.drop === undefined ? '' : ` --drop '${options.drop}'`;
  const aim = options.aim === undefined ? '' : ` --aim '${options.aim}'`;
  console.log(
    `red; again with: npm run sim -- --seed ${seed} --lives ${options.lives}${aim}${drop}`,
  );
}

const args = process.argv.slice(2);
const suite = args.find((_, at) => args[at - 1] === '--suite');
try {
  if (suite === undefined) process.exitCode = (await simulate(parseArguments(args))) ? 0 : 1;
  else if (suite === 'scale') process.exitCode = await runScale(args);
  else process.exitCode = await runSuite(suiteNamed(suite), args);
} catch (error) {
  console.error(error instanceof Error ? error.message : error);
  console.error(suite === undefined ? USAGE : SUITE_USAGE);
  process.exitCode = 2;
}
