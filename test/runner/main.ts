import { parseArgs } from 'node:util';
import { startVitest } from 'vitest/node';
import { parsePart, partOf } from '../support/part.ts';
import { changedFiles, testsOfChanges } from './changes.ts';
import { ProgressReporter } from './progress.ts';
import { runStaticChecks } from './static-checks.ts';
import { needsLinux, ROOT, testFiles, tierOf } from './tiers.ts';

const USAGE = `npm run ok|test|test:heavy|test:all|test:full [-- options]
  PATH…         only the test files whose path contains one of these, from any tier
  --part K/N    only the Kth of N parts of the files
  --workers N   how many files run at a time
  --since REF   what \`npm run ok\` compares with (main)`;

/** What each script of package.json runs. */
const COMMANDS = {
  check: { hasStaticChecks: true, tiers: [] },
  ok: { hasStaticChecks: true, tiers: ['quick', 'heavy'] },
  quick: { hasStaticChecks: true, tiers: ['quick'] },
  heavy: { hasStaticChecks: false, tiers: ['heavy'] },
  all: { hasStaticChecks: true, tiers: ['quick', 'heavy'] },
  full: { hasStaticChecks: false, tiers: ['quick', 'heavy'] },
};

async function main(): Promise<void> {
  const { values, positionals } = parseArgs({
    options: {
      part: { type: 'string' },
      workers: { type: 'string' },
      since: { type: 'string', default: 'main' },
    },
    allowPositionals: true,
  });
  const [command, ...paths] = positionals as [keyof typeof COMMANDS, ...string[]];
  const { hasStaticChecks, tiers } = COMMANDS[command];
  const part = parsePart(values.part);
  if (values.workers !== undefined) {
    if (!/^[1-9]\d*$/.test(values.workers))
      throw new Error(`--workers must be a whole number from 1, not ${values.workers}`);
    // Unlike the option, the variable also overrides the projects' own numbers.
    process.env['VITEST_MAX_WORKERS'] = values.workers;
  }
  if (command === 'full') process.env['FULL_TESTS'] = '1';

  const all = testFiles();
  if (paths.length > 0) return await runTests(partOf(filesMatching(paths, all), part));
  const changed = command === 'ok' ? changedFiles(values.since) : undefined;
  if (hasStaticChecks && !runStaticChecks(changed)) process.exit(1);
  if (tiers.length === 0) return;
  const ofTiers = all.filter((path) => tiers.includes(tierOf(path)));
  const files = partOf(changed === undefined ? ofTiers : testsOfChanges(changed, ofTiers), part);
  await runTests(files);
  printLeftOut(all.filter((path) => !files.includes(path)));
}

function filesMatching(paths: readonly string[], all: readonly string[]): string[] {
  const files = paths.flatMap((path) => {
    const found = all.filter((file) => `./${file}`.includes(path.replaceAll('\\', '/')));
    if (found.length === 0) throw new Error(`no test file has ${path} in its path`);
    return found;
  });
  return [...new Set(files)];
}

/** Vitest sets the exit code if a test fails. */
async function runTests(wanted: readonly string[]): Promise<void> {
  const files = wanted.filter((path) => process.platform === 'linux' || !needsLinux(path));
  // Without any file vitest would run all.
  if (files.length === 0) throw new Error(`no selected test file runs on ${process.platform}`);
  // Where `.ci/run` wants the counts. A broker would take the variable for a setting.
  const outputFile = process.env['VARVE_TEST_RESULTS'];
  delete process.env['VARVE_TEST_RESULTS'];
  const json = outputFile === undefined ? [] : [['json', { outputFile }]];
  const vitest = await startVitest(files, {
    root: ROOT,
    config: 'test/vitest.config.ts',
    run: true,
    reporters: [new ProgressReporter(), 'minimal', ...json],
  });
  await vitest.exit();
  const skipped = wanted.length - files.length;
  if (skipped > 0) console.log(`Skipped ${skipped} files that need Linux: test/runner/linux.txt`);
}

function printLeftOut(files: readonly string[]): void {
  const { quick, heavy } = Object.groupBy(files, (path) => tierOf(path) ?? 'none');
  const print = (what: string, command: string): void =>
    console.log(`  ${what.padEnd(50)}${command}`);
  console.log('Left out (see test/README.md):');
  if (quick !== undefined) print(`${quick.length} quick test files`, 'npm test');
  if (heavy !== undefined) print(`${heavy.length} heavy test files`, 'npm run test:heavy');
  print('the package, conformance, samples of long checks', '.ci/run');
}

try {
  await main();
} catch (error) {
  console.error(error instanceof Error ? error.message : error);
  console.error(USAGE);
  process.exitCode = 2;
}
