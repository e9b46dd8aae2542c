import { readdirSync } from 'node:fs';
import { expect, test } from 'vitest';
import { checkMirrors, checkNarrowedTests, checkReadmes, checkTopLevel } from './shape.ts';
import { filesUnder, root } from './source-files.ts';

const sources = filesUnder('src', ['.ts']);
const tests = filesUnder('test', ['.ts']);

/** Source files that need no test of the same name, and why. */
const untested: ReadonlyMap<string, string> = new Map([
  ['src/env/ports.ts', 'interfaces; the contract is tested through every twin'],
  ['src/rpc/transport.ts', 'interfaces; the contract is tested through every twin'],
  ['src/testing/cluster-node.ts', 'the tests of test-cluster kill and restart nodes'],
  ['src/testing/test-clients.ts', 'integration/test-runners.test.ts sees the process end'],
  ['src/server/server-metrics.ts', 'a list of gauges; integration/metrics.test.ts reads them'],
  [
    'src/replication/incoming-stream.ts',
    'the tests of replica-network and confirmations use real streams',
  ],
]);

const file = (path: string, text: string) => ({ path, text });
const lines = (count: number) => 'x = () => 1;\n'.repeat(count);

test('there is something to check', () => {
  expect(sources.length).toBeGreaterThan(30);
  expect(tests.length).toBeGreaterThan(20);
});

test('a source file of more than 55 lines of code has a test of its name', () => {
  expect(checkMirrors(sources, tests, untested)).toEqual([]);
});

test('a missing test and an exception that is not needed are found', () => {
  const long = file('src/log/a.ts', lines(56));
  const itsTest = file('test/unit/log/a.test.ts', '');
  const why = new Map([['src/log/a.ts', 'a reason']]);
  expect(checkMirrors([long], [], new Map())).toHaveLength(1);
  expect(checkMirrors([long], [itsTest], new Map())).toEqual([]);
  expect(checkMirrors([long], [], why)).toEqual([]);
  expect(checkMirrors([long], [itsTest], why)).toHaveLength(1);
  expect(checkMirrors([file('src/log/a.ts', `// why\n\n${lines(55)}`)], [], new Map())).toEqual([]);
  const types = file('src/log/a.ts', 'export type A = 1; // class\n'.repeat(56));
  expect(checkMirrors([types], [], new Map())).toEqual([]);
});

test('every room has a README', () => {
  expect(checkReadmes(filesUnder('src', ['.ts', '.md']))).toEqual([]);
  expect(checkReadmes([file('src/log/a.ts', '')])).toEqual(['src/log/README.md is missing']);
});

test('no test is switched off without a reason, none is run alone', () => {
  expect(checkNarrowedTests(tests)).toEqual([]);
});

test('tests that are switched off or run alone are found', () => {
  const find = (text: string) => checkNarrowedTests([file('test/unit/log/a.test.ts', text)]);
  // Put together, so that this file does not find itself.
  const call = (name: string) => `test.${name}('x', () => {});`;
  expect(find(call('only'))).toHaveLength(1);
  expect(find(`// a reason\n${call('only')}`)).toHaveLength(1);
  expect(find(call('skip'))).toEqual(['test/unit/log/a.test.ts:1 has .skip without a reason']);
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
