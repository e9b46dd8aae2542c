import { expect, test } from 'vitest';
import { testsOfChanges } from '../runner/changes.ts';
import { LISTS, needsLinux, testFiles, tierOf } from '../runner/tiers.ts';
import { parsePart, partOf } from '../support/part.ts';

const files = testFiles();

test('each test file is in a tier', () => {
  expect(files).toContain('test/tidy/tiers.test.ts');
  const lost = files.filter((path) => tierOf(path) === undefined);
  expect(lost, 'no project of test/runner/tiers.ts includes these').toEqual([]);
});

test.each(Object.entries(LISTS))('test/runner/%s.txt names only test files', (_, list) => {
  expect(list.filter((path) => !files.includes(path))).toEqual([]);
});

test('a new file has the tier of its project, and a listed one that of its list', () => {
  expect(tierOf('test/unit/core/log/new.test.ts')).toBe('quick');
  expect(tierOf('test/integration/new.test.ts')).toBe('heavy');
  expect(tierOf('test/simulation/new.test.ts')).toBeUndefined();
  for (const tier of ['quick', 'heavy'] as const)
    expect(LISTS[tier].filter((path) => tierOf(path) !== tier)).toEqual([]);
});

test('the main job is tested on every system', () => {
  expect(needsLinux('test/integration/main-job.test.ts')).toBe(false);
  expect(needsLinux('test/integration/new.test.ts')).toBe(true);
});

test('a change selects the tidy tests, changed tests, and the quick tests of its module', () => {
  const [tidy, log, login, real] = ['tidy', 'unit/core/log', 'unit/core/login', 'integration'].map(
    (folder) => `test/${folder}/a.test.ts`,
  );
  const select = (path: string) => testsOfChanges([path], [tidy, log, login, real, ...LISTS.heavy]);
  expect(select('src/core/log/README.md')).toEqual([tidy]);
  expect(select('src/core/log/read/a.ts')).toEqual([tidy, log]);
  expect(select('test/unit/core/login/helper.ts')).toEqual([tidy, login]);
  expect(select(real)).toEqual([tidy, real]);
});

test('the parts together have each file once', () => {
  const parts = ['1/3', '2/3', '3/3'].map((text) => partOf(files, parsePart(text)));
  expect(parts.flat().sort()).toEqual(files);
  expect(parts[0]).toHaveLength(Math.ceil(files.length / 3));
});

test.each(['0/3', '4/3', '1/0', '2', '1.5/3', ''])('--part "%s" is refused', (text) => {
  expect(() => parsePart(text)).toThrow('--part must be K/N');
});
