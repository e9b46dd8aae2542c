import { posix } from 'node:path';
import { moduleOf, placeOf, type SourceFile, withoutComments } from './source-files.ts';

/** What may lie at the top of the repository, beside dotfiles and what tools put there. */
const topLevel: ReadonlySet<string> = new Set([
  'package.json',
  'package-lock.json',
  'tsconfig.json',
  'proto',
  'src',
  'test',
  'bench',
  'deploy',
  'README.md',
  'LICENSE',
]);
const ignoredByGit: ReadonlySet<string> = new Set(['node_modules', 'dist', 'varve-data']);

/** Folders of `src/` without a test in the folder of the same path in `test/unit/`, or below it. */
export function checkTestedFolders(
  sources: readonly SourceFile[],
  tests: readonly SourceFile[],
): string[] {
  const testPaths = tests.map(({ path }) => path).filter((path) => path.endsWith('.test.ts'));
  return (
    [...new Set(sources.map(({ path }) => posix.dirname(path)))]
      .filter((folder) => !`${folder}/`.includes('/generated/'))
      // The tests of a feature reach these through whole calls.
      .filter((folder) => !/^src\/features\/[^/]+\/(controller|use-cases)$/.test(folder))
      .map((folder) => folder.replace(/^src/, 'test/unit'))
      .filter((folder) => !testPaths.some((path) => path.startsWith(`${folder}/`)))
      .map((folder) => `${folder} has no test`)
  );
}

/** Modules without a README. */
export function checkReadmes(files: readonly SourceFile[]): string[] {
  const paths = new Set(files.map(({ path }) => path));
  const modules = new Set(
    files.map(({ path }) => moduleOf(path)).filter((module) => module !== undefined),
  );
  return [...modules]
    .sort()
    .map((module) => `src/${module}/README.md`)
    .filter((path) => !paths.has(path))
    .map((path) => `${path} is missing`);
}

const narrowed = /\b(?:test|it|describe|suite)(?:\.\w+)*\.(only|skip|todo|fails)\w*\s*[.(]/g;

/**
 * Tests that are switched off without a reason beside or above them, or on at the cost of others.
 */
export function checkNarrowedTests(files: readonly SourceFile[]): string[] {
  return files.flatMap((file) => {
    const lines = file.text.split('\n');
    return [...withoutComments(file.text).matchAll(narrowed)]
      .filter(({ index, 1: how }) => {
        const at = file.text.slice(0, index).split('\n').length - 1;
        const hasReason = /\/\/ \S/.test(`${lines[at - 1] ?? ''}\n${lines[at]}`);
        return how === 'only' || !hasReason;
      })
      .map(({ index, 1: how }) => `${placeOf(file, index)} has .${how} without a reason`);
  });
}

export const checkTopLevel = (names: readonly string[]): string[] =>
  names
    .filter((name) => !name.startsWith('.') && !topLevel.has(name) && !ignoredByGit.has(name))
    .map((name) => `${name} does not belong at the top of the repository`);
