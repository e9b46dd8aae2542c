import { globSync, readFileSync } from 'node:fs';
import { posix } from 'node:path';
import { fileURLToPath } from 'node:url';

/** `npm test` runs the quick files, and `npm run test:heavy` the others. */
export type Tier = 'quick' | 'heavy';

/** The projects of vitest, each with the tier that its files have unless a list names them. */
export const PROJECTS = {
  tidy: { include: 'test/tidy/**/*.test.ts', tier: 'quick' },
  unit: { include: 'test/unit/**/*.test.ts', tier: 'quick' },
  transcript: { include: 'test/transcript/**/*.test.ts', tier: 'quick' },
  property: { include: 'test/property/**/*.test.ts', tier: 'quick' },
  smoke: { include: 'test/simulation/**/*.smoke.test.ts', tier: 'quick' },
  simulation: { include: 'test/simulation/**/*.sim.test.ts', tier: 'heavy' },
  fuzz: { include: 'test/fuzz/**/*.test.ts', tier: 'heavy' },
  integration: { include: 'test/integration/**/*.test.ts', tier: 'heavy' },
} as const;

export const ROOT: string = fileURLToPath(new URL('../../', import.meta.url));

const readList = (name: string): readonly string[] =>
  readFileSync(new URL(`${name}.txt`, import.meta.url), 'utf8')
    .split('\n')
    .filter((line) => line !== '' && !line.startsWith('#'));

/** The first lines of each file say what it lists. */
export const LISTS = {
  quick: readList('quick'),
  heavy: readList('heavy'),
  linux: readList('linux'),
} as const;

/** Everything that is named like a test, as paths from the top of the repository. */
export const testFiles = (): string[] =>
  globSync('test/**/*.{test,spec}.*', { cwd: ROOT, exclude: ['**/__snapshots__'] })
    .map((path) => path.replaceAll('\\', '/'))
    .sort();

/** `undefined` if no project includes the file, so that nothing would run it. */
export function tierOf(path: string): Tier | undefined {
  const project = Object.values(PROJECTS).find(({ include }) => posix.matchesGlob(path, include));
  if (project === undefined) return undefined;
  if (LISTS.quick.includes(path)) return 'quick';
  return LISTS.heavy.includes(path) ? 'heavy' : project.tier;
}

/** Heavy integration tests freely use signals, mounts and /proc. */
export const needsLinux = (path: string): boolean =>
  LISTS.linux.includes(path) || (path.startsWith('test/integration/') && tierOf(path) === 'heavy');
