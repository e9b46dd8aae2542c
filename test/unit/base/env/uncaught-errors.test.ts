import { spawnSync } from 'node:child_process';
import { expect, test } from 'vitest';

const source = new URL('../../../../src/base/env/uncaught-errors.ts', import.meta.url).href;

function runs(program: string) {
  const start = `const { uncaughtErrors } = await import('${source}');
    const watch = () => uncaughtErrors.watch((error) => console.log('seen', error));
    const own = (error) => console.log('own', error);
    const later = (act) => setTimeout(act, 1);`;
  const { stdout, status } = spawnSync(process.execPath, [
    '--input-type=module',
    '-e',
    start + program,
  ]);
  return `${`${stdout}`.replaceAll('\n', ', ')}exit ${status}`;
}

test.each([
  ['watch(); later(() => { throw 1; });', 'seen 1, exit 1'],
  [
    "process.on('uncaughtException', own); watch(); later(() => { throw 1; });",
    'seen 1, own 1, exit 0',
  ],
  ["process.on('unhandledRejection', own); watch(); Promise.reject(1);", 'seen 1, own 1, exit 0'],
  ["watch()(); process.on('unhandledRejection', own); Promise.reject(1);", 'own 1, exit 0'],
  [
    "watch(); process.once('unhandledRejection', own); Promise.reject(1); later(() => Promise.reject(new Error().name));",
    expect.stringMatching(/^seen 1, own 1, seen .*exit 1$/s),
  ],
])('a watch sees an error first, and changes nothing about the process: %s', (program, told) => {
  expect(runs(program)).toEqual(told);
});
