import { execFileSync } from 'node:child_process';
import { posix } from 'node:path';
import { ROOT, tierOf } from './tiers.ts';

/** The files that were changed, added or removed since this branch left `base`, committed or not. */
export function changedFiles(base: string): string[] {
  const git = (...args: string[]): string[] =>
    execFileSync('git', args, { cwd: ROOT, encoding: 'utf8' }).split('\0').slice(0, -1);
  try {
    return [
      ...git('diff', '-z', '--name-only', '--no-renames', '--merge-base', base, '--'),
      ...git('ls-files', '-z', '--others', '--exclude-standard'),
    ];
  } catch (cause) {
    throw new Error(`Git cannot compare with ${base}; give a commit with --since`, { cause });
  }
}

/**
 * The tidy tests, the changed tests, and the quick tests of the changed folders. Imports would
 * select nearly everything, as a third of the tests import the whole server.
 */
export function testsOfChanges(changed: readonly string[], tests: readonly string[]): string[] {
  const folders = ['test/tidy/', ...changed.flatMap(testFoldersOf)];
  return tests.filter(
    (path) =>
      changed.includes(path) ||
      (folders.some((folder) => path.startsWith(folder)) && tierOf(path) === 'quick'),
  );
}

const GROUPS = ['base', 'core', 'features', 'api', 'tools'];

function testFoldersOf(path: string): string[] {
  if (path.endsWith('.md') || path.endsWith('.test.ts')) return [];
  const [top, first, second] = path.split('/');
  const module = GROUPS.includes(first!) && !second!.includes('.') ? `${first}/${second}` : first;
  if (top === 'src') return [`test/unit/${module}/`];
  if (top === 'bench') return ['test/unit/bench/'];
  return top === 'test' ? [`${posix.dirname(path)}/`, `test/unit/${module}/`] : [];
}
