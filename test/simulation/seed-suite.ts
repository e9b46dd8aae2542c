import { availableParallelism } from 'node:os';
import { parseArgs } from 'node:util';
import { Worker } from 'node:worker_threads';
import type { Violation } from './checkers/all.ts';

/** What became of a seed. */
export interface SeedOutcome {
  readonly seed: number;
  readonly violations: readonly Violation[];
  /** The same for every run of a seed. */
  readonly traceHash: string;
}

/** What occurred in many seeds. */
export interface SuiteTotals<Result> {
  readonly seeds: number;
  add(result: Result): void;
  /** What is needed and did not occur. */
  readonly missing: readonly string[];
  /** One line each. */
  describe(): string[];
}

interface PlannedDeps {
  readonly faults: readonly { readonly atMs: number; readonly kind: string }[];
}

/** Simulations of one kind, each of which a seed plans in advance. */
export interface SeedSuite<Plan extends PlannedDeps, Result extends SeedOutcome> {
  readonly name: string;
  /** After so many seeds all that is needed has to have occurred. */
  readonly seedsForTotals: number;
  readonly makeTotals: () => SuiteTotals<Result>;
  readonly drawPlan: (seed: number) => Plan;
  readonly runPlan: (plan: Plan, print?: ((line: string) => void) | null) => Promise<Result>;
  /** Why a seed says nothing, or `null`. */
  readonly voidReason: (result: Result) => string | null;
  /** A plan of which no part can be left out, as far as so many runs tell. */
  readonly minimise: (
    plan: Plan,
    runs: number,
    fails: (plan: Plan) => Promise<boolean>,
  ) => Promise<Plan>;
  /** Whether a line of a trace is shown when a seed is red. */
  readonly isTelling: (line: string) => boolean;
}

export const SUITE_USAGE = `npm run sim -- --suite raft|cluster|moves|repair|client|keys|queues|schedules|transactions|access|tiers|whole [options]
  --seeds N      how many seeds (1000)
  --from S       the first of them (random)
  --seed S       this one alone; with --trace all that happens in it
  --workers N    how many run at once (one a core)
  --whole        a red seed is not made smaller
  --brief        a red seed is not run again at all
  --stacks       errors have stack traces. A seed with failing jobs then takes another course
npm run sim -- --suite scale [--brokers N] [--partitions N]`;

const TOLD_EVERY = 500;
const SHOWN_VIOLATIONS = 10;
const SHOWN_LINES = 60;
const MINIMISING_RUNS = 300;

interface SuiteOptions {
  readonly first: number;
  readonly seeds: number;
  readonly workers: number;
  readonly isTraced: boolean;
  readonly isMinimised: boolean;
  readonly isBrief: boolean;
  readonly hasStacks: boolean;
}

/** Seed after seed until one is red. The exit code. */
export async function runSuite<Plan extends PlannedDeps, Result extends SeedOutcome>(
  suite: SeedSuite<Plan, Result>,
  args: readonly string[],
): Promise<number> {
  const options = parseOptions(args);
  const { first, seeds } = options;
  // The stack of a failed job travels to its broker, so its length changes the schedule.
  if (!options.hasStacks) Error.stackTraceLimit = 0;
  const startedMs = performance.now();
  console.log(`seeds from ${first} on`);
  const totals = suite.makeTotals();
  const run = seeds === 1 ? runOne : runMany;
  const failed = await run(suite, options, totals);
  if (failed !== null) await explain(suite, failed, options);
  else for (const line of totals.describe()) console.log(line);
  const count = totals.seeds + (failed === null ? 0 : 1);
  const seconds = ((performance.now() - startedMs) / 1000).toFixed(1);
  const isVoid = totals.seeds >= suite.seedsForTotals && totals.missing.length > 0;
  if (isVoid) console.log(`void: these did not occur: ${totals.missing.join(', ')}`);
  console.log(`${seconds} s`);
  console.log(`${count} seeds, ${failed === null ? 0 : 1} failed`);
  return failed === null && !isVoid ? 0 : 1;
}

function parseOptions(args: readonly string[]): SuiteOptions {
  const { values } = parseArgs({
    args: [...args],
    options: {
      suite: { type: 'string' },
      seeds: { type: 'string', default: '1000' },
      from: { type: 'string', default: `${Math.floor(Math.random() * 1_000_000_000)}` },
      seed: { type: 'string' },
      workers: { type: 'string', default: `${availableParallelism()}` },
      trace: { type: 'boolean', default: false },
      brief: { type: 'boolean', default: false },
      stacks: { type: 'boolean', default: false },
      whole: { type: 'boolean', default: false },
    },
  });
  const whole = (name: 'seeds' | 'from' | 'seed' | 'workers', least: number): number => {
    const value = Number(values[name]);
    if (Number.isSafeInteger(value) && value >= least) return value;
    throw new Error(`--${name} is a whole number from ${least}, not ${values[name]}`);
  };
  return {
    first: whole(values.seed === undefined ? 'from' : 'seed', 0),
    seeds: values.seed === undefined ? whole('seeds', 1) : 1,
    workers: whole('workers', 1),
    isTraced: values.trace,
    isMinimised: !values.whole,
    isBrief: values.brief,
    hasStacks: values.stacks,
  };
}

async function runOne<Plan extends PlannedDeps, Result extends SeedOutcome>(
  suite: SeedSuite<Plan, Result>,
  { first, isTraced }: SuiteOptions,
  totals: SuiteTotals<Result>,
): Promise<Result | null> {
  const result = await suite.runPlan(suite.drawPlan(first), isTraced ? console.log : null);
  console.log(`seed ${first}: trace ${result.traceHash}`);
  if (!isGreen(suite, result)) return result;
  totals.add(result);
  return null;
}

/** The first that is found to be red, or `null`. */
function runMany<Plan extends PlannedDeps, Result extends SeedOutcome>(
  suite: SeedSuite<Plan, Result>,
  { first, seeds, workers }: SuiteOptions,
  totals: SuiteTotals<Result>,
): Promise<Result | null> {
  return new Promise((resolve, reject) => {
    const running = new Set<Worker>();
    let next = first;
    const end = (failed: Result | null): void => {
      for (const worker of running) void worker.terminate();
      resolve(failed);
    };
    const feed = (worker: Worker): void => {
      if (next < first + seeds) worker.postMessage(next++);
      else if (totals.seeds === seeds) end(null);
    };
    for (let count = 0; count < Math.min(workers, seeds); count++) {
      const workerData = { name: suite.name, stackTraceLimit: Error.stackTraceLimit };
      const worker = new Worker(new URL('./seed-worker.ts', import.meta.url), { workerData });
      running.add(worker);
      worker.on('error', reject);
      worker.on('message', (result: Result) => {
        if (!isGreen(suite, result)) return end(result);
        totals.add(result);
        if (totals.seeds % TOLD_EVERY === 0) console.log(`${totals.seeds} of ${seeds} are green`);
        feed(worker);
      });
      feed(worker);
    }
  });
}

const isGreen = <Plan extends PlannedDeps, Result extends SeedOutcome>(
  { voidReason }: SeedSuite<Plan, Result>,
  result: Result,
): boolean => result.violations.length === 0 && voidReason(result) === null;

/**
 * What went wrong, how to see it again, and how it looks with all left out that it does not need.
 */
async function explain<Plan extends PlannedDeps, Result extends SeedOutcome>(
  suite: SeedSuite<Plan, Result>,
  failed: Result,
  options: SuiteOptions,
): Promise<void> {
  const { seed, violations } = failed;
  const [first] = violations;
  if (first === undefined) {
    console.log(`void: seed ${seed}: ${suite.voidReason(failed)}`);
    return;
  }
  // First, because making the plan smaller can take many minutes.
  console.log(`red; again with: npm run sim -- --suite ${suite.name} --seed ${seed}`);
  for (const { checker, problem } of violations.slice(0, SHOWN_VIOLATIONS)) {
    console.log(`  ${checker}: ${problem}`);
  }
  if (options.isBrief) return;
  const whole = suite.drawPlan(seed);
  const plan = options.isMinimised ? await smaller(suite, whole, first.checker) : whole;
  if (!options.isTraced) await showEnd(suite, plan);
}

async function smaller<Plan extends PlannedDeps, Result extends SeedOutcome>(
  suite: SeedSuite<Plan, Result>,
  whole: Plan,
  checker: string,
): Promise<Plan> {
  const plan = await suite.minimise(whole, MINIMISING_RUNS, async (left) => {
    const { violations } = await suite.runPlan(left);
    return violations.some((violation) => violation.checker === checker);
  });
  console.log(`it takes ${plan.faults.length} of ${whole.faults.length} faults:`);
  for (const { atMs, kind } of plan.faults) console.log(`${`${atMs}`.padStart(8)} ms ${kind}`);
  return plan;
}

async function showEnd<Plan extends PlannedDeps, Result extends SeedOutcome>(
  suite: SeedSuite<Plan, Result>,
  plan: Plan,
): Promise<void> {
  const lines: string[] = [];
  await suite.runPlan(plan, (line) => {
    if (!suite.isTelling(line)) return;
    lines.push(line);
    if (lines.length > SHOWN_LINES) lines.shift();
  });
  for (const line of lines) console.log(line);
}
