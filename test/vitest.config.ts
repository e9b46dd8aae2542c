import { availableParallelism } from 'node:os';
import { fileURLToPath } from 'node:url';
import { defineConfig } from 'vitest/config';
import { effort } from './support/effort.ts';

// Workers, and the programs that tests start, inherit this. Each would otherwise strip the types of
// all sources again.
process.env['NODE_COMPILE_CACHE'] ??= fileURLToPath(
  new URL('../node_modules/.cache/varve/compiled', import.meta.url),
);

// No test, and no program that it starts, may ask the machine for its credentials.
process.env['AWS_EC2_METADATA_DISABLED'] = 'true';

/**
 * One project a kind of test. Within a kind, what takes seconds has the tag `slow`: `npm run ok`
 * leaves that out. `support/effort.ts` says what `npm run test:long` adds to `npm test`.
 *
 * The files of a project share processes, as loading the sources takes longer than most tests do.
 * So a file must restore any global state that it changes.
 */
const project = (name: string, include: string, setupFiles: string[] = []) => ({
  extends: true as const,
  test: { name, include: [include], setupFiles, isolate: false },
});

/**
 * Each file has a process of its own, whose memory and handles it looks at. These tests often wait
 * for a time-out or another process, so more of them run at a time than there are processors.
 */
const alone = (name: string, include: string, globalSetup: string[] = []) => ({
  extends: true as const,
  test: {
    name,
    include: [include],
    globalSetup,
    isolate: true,
    maxWorkers: availableParallelism() + 2,
    sequence: { groupOrder: 1 },
  },
});

/** Much more than a test takes: other work may share the machine. */
const MAX_WAIT_MS = effort(900_000);

/** Where `.ci/run` wants the counts. */
const results = process.env['VARVE_TEST_RESULTS'];

export default defineConfig({
  test: {
    reporters: results === undefined ? ['default'] : ['default', ['json', { outputFile: results }]],
    pool: 'forks',
    // Node loads the sources itself, as in production. Vite's runner makes every imported name a
    // getter.
    experimental: { viteModuleRunner: false, nodeLoader: false },
    testTimeout: MAX_WAIT_MS,
    hookTimeout: MAX_WAIT_MS,
    // What is asked for again and again comes at once, if the machine has time for it.
    expect: { poll: { timeout: 60_000 } },
    // By default a processor is left to others: of two, half of all.
    maxWorkers: '100%',
    tags: [{ name: 'slow', description: 'takes seconds, and is no part of `npm run ok`' }],
    projects: [
      project('tidy', 'test/tidy/**/*.test.ts'),
      project('unit', 'test/unit/**/*.test.ts'),
      project('transcript', 'test/transcript/**/*.test.ts'),
      project('property', 'test/property/**/*.test.ts', ['test/support/property-seed.ts']),
      alone('fuzz', 'test/fuzz/**/*.test.ts'),
      project('smoke', 'test/simulation/**/*.smoke.test.ts'),
      project('simulation', 'test/simulation/**/*.sim.test.ts'),
      alone('integration', 'test/integration/**/*.test.ts', ['test/support/shared-build.ts']),
    ],
  },
});
