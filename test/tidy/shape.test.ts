import { readdirSync } from 'node:fs';
import { expect, test } from 'vitest';
import { checkNarrowedTests, checkReadmes, checkTestedFolders, checkTopLevel } from './shape.ts';
import { filesUnder, root } from './source-files.ts';

const sources = filesUnder('src', ['.ts']);
const tests = filesUnder('test', ['.ts']);

const file = (path: string, text: string) => ({ path, text });

test('there is something to check', () => {
  expect(sources.length).toBeGreaterThan(30);
  expect(tests.length).toBeGreaterThan(20);
});

test('each folder of src has tests', () => {
  expect(checkTestedFolders(sources, tests)).toEqual([]);
});

test('a folder without tests is found', () => {
  const find = (path: string) =>
    checkTestedFolders([file('src/core/log/read/a.ts', '')], [file(path, '')]);
  expect(find('test/unit/core/log/read/b.test.ts')).toEqual([]);
  expect(find('test/unit/core/log/read/helper.ts')).toEqual([
    'test/unit/core/log/read has no test',
  ]);
  expect(find('test/unit/core/log/reader.test.ts')).toEqual([
    'test/unit/core/log/read has no test',
  ]);
});

test('every module has a README', () => {
  expect(checkReadmes(filesUnder('src', ['.ts', '.md']))).toEqual([]);
  expect(checkReadmes([file('src/core/log/a.ts', '')])).toEqual([
    'src/core/log/README.md is missing',
  ]);
});

test('no test is switched off without a reason, none is run alone', () => {
  expect(checkNarrowedTests(tests)).toEqual([]);
});

test('tests that are switched off or run alone are found', () => {
  const find = (text: string) => checkNarrowedTests([file('test/unit/core/log/a.test.ts', text)]);
  // Put together, so that this file does not find itself.
  const call = (name: string) => `test.${name}('x', () => {});`;
  expect(find(call('only'))).toHaveLength(1);
  expect(find(`// a reason\n${call('only')}`)).toHaveLength(1);
  expect(find(call('skip'))).toEqual(['test/unit/core/log/a.test.ts:1 has .skip without a reason']);
  expect(find(`// needs a kernel with namespaces\n${call('skip')}`)).toEqual([]);
  expect(find(`${call('todo')} // waits for compaction`)).toEqual([]);
  expect(find(`describe.${'skip'}If(true)('x', f);`)).toHaveLength(1);
  expect(find(`test.each([1]).${'skip'}('x', f);`)).toEqual([]);
  expect(find('reader.skip(4);')).toEqual([]);
});

test('only what belongs there lies at the top', () => {
  expect(checkTopLevel(readdirSync(root))).toEqual([]);
  expect(checkTopLevel(['src', '.biome.json', 'notes.txt', 'scripts'])).toHaveLength(2);
});
