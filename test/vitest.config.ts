import './support/compile-cache.ts';
import { availableParallelism } from 'node:os';
import { defineConfig } from 'vitest/config';
import { PROJECTS } from './runner/tiers.ts';
import { effort } from './support/effort.ts';

// No test, and no program that it starts, may ask the machine for its credentials.
process.env['AWS_EC2_METADATA_DISABLED'] = 'true';

/**
 * One project a kind of test. `runner/tiers.ts` says which files each one has.
 *
 * The files of a project share processes, as loading the sources takes longer than most tests do.
 * So a file must restore any global state that it changes.
 */
const project = (name: keyof typeof PROJECTS, setupFiles: string[] = []) => ({
  extends: true as const,
  test: {
    name,
    include: [PROJECTS[name].include],
    setupFiles,
    isolate: false,
    // Tests cause these on purpose. Listeners still get them.
    execArgv: ['--disable-warning=VarveWarning'],
  },
});

/**
 * Each file has a process of its own, whose memory and handles it looks at. These tests often wait
 * for a time-out or another process, so more of them run at a time than there are processors.
 */
const alone = (name: keyof typeof PROJECTS, globalSetup: string[] = []) => ({
  extends: true as const,
  test: {
    name,
    include: [PROJECTS[name].include],
    globalSetup,
    isolate: true,
    maxWorkers: availableParallelism() + 2,
    sequence: { groupOrder: 1 },
  },
});

/** Makes fast-check try the same cases in each run. */
const SEEDED = ['test/support/property-seed.ts'];

/** Much more than a test takes: other work may share the machine. */
const MAX_WAIT_MS = effort(900_000);

export default defineConfig({
  test: {
    pool: 'forks',
    // Node loads the sources itself, as in production. Vite's runner makes every imported name a
    // getter.
    experimental: { viteModuleRunner: false, nodeLoader: false },
    testTimeout: MAX_WAIT_MS,
    hookTimeout: MAX_WAIT_MS,
    expect: {
      requireAssertions: true,
      // What is asked for again and again comes at once, if the machine has time for it.
      poll: { timeout: 60_000 },
    },
    // By default a processor is left to others: of two, half of all.
    maxWorkers: '100%',
    projects: [
      project('tidy'),
      project('unit', SEEDED),
      project('transcript'),
      project('property', SEEDED),
      alone('fuzz'),
      project('smoke'),
      project('simulation'),
      alone('integration', ['test/support/shared-build.ts']),
    ],
  },
});
