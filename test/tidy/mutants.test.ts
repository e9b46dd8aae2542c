import { stripTypeScriptTypes } from 'node:module';
import { expect, test } from 'vitest';
import { SAMPLE } from '../mutants/arguments.ts';
import { allMutants } from '../mutants/catalogue.ts';
import { mutated } from '../mutants/mutant.ts';
import { suites } from '../mutants/suites.ts';
import { filesUnder, moduleOf } from './source-files.ts';

const mutants = allMutants();
const sources = new Map(filesUnder('src', ['.ts']).map(({ path, text }) => [path, text]));

test('there are mutants of many modules, no two of them the same', () => {
  const modules = new Set(mutants.map(({ file }) => moduleOf(file)));
  expect(modules.size).toBeGreaterThanOrEqual(10);
  const changes = mutants.map(({ file, find, replace }) => `${file}\n${find}\n${replace}`);
  expect(new Set(changes).size).toBe(mutants.length);
});

test('the files of each suite and scenario exist', () => {
  const files = filesUnder('test', ['.ts']).map(({ path }) => path);
  const named = [
    ...suites
      .values()
      .flatMap((suite) => suite.command(1, 1).args.filter((arg) => arg.startsWith('test/'))),
    ...mutants.flatMap(({ scenario }) => scenario ?? []),
  ];
  expect(named.filter((path) => !files.some((file) => file.startsWith(path)))).toEqual([]);
});

test('the mutants of the sample exist', () => {
  expect(mutants.map(({ name }) => name)).toEqual(expect.arrayContaining(SAMPLE));
});

test.each(mutants.map((mutant) => [mutant.name, mutant] as const))(
  '%s still has exactly one place in the source',
  (_, mutant) => {
    const source = sources.get(mutant.file);
    expect(source, `${mutant.file} is not there`).toBeDefined();
    // What cannot be read at all would be found by every suite.
    expect(() => stripTypeScriptTypes(mutated(mutant, source!))).not.toThrow();
    expect(suites.has(mutant.suite), `there is no suite ${mutant.suite}`).toBe(true);
    expect(
      mutant.scenario ?? mutant.seed,
      `npm run mutants -- --only ${mutant.name} finds its seed`,
    ).not.toBeNull();
  },
);
