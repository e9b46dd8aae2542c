import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { garbagePolicy } from '../../../../src/cli/process/garbage-guard.ts';

const MIB = 1024 ** 2;

test('buffers that stay are collected once, and those that survive quick collections by a full one', () => {
  const next = garbagePolicy();
  const mibs = [50, 50, 40, 50, 53, 45, 60, 55, 73, 40];
  expect(mibs.map((mib) => next(mib * MIB) ?? '-').join(' ')).toBe(
    'major - - - minor - minor - major -',
  );
});

test('near its limit a process keeps little garbage', () => {
  const url = (path: string) => JSON.stringify(new URL(`../../../../src/${path}`, import.meta.url));
  const mostMib = (limitBytes: number) => {
    // The test makes the looks, so that the speed of the machine does not count.
    const program = `
      import { guardAgainstGarbage } from ${url('cli/process/garbage-guard.ts')};
      let look, most = 0;
      guardAgainstGarbage({ after: (_, fn) => ((look = fn), { unref() {} }) }, ${limitBytes});
      for (let i = 0; i < 60; i++, look()) {
        Buffer.allocUnsafeSlow(2 ** 22);
        most = Math.max(most, process.memoryUsage().arrayBuffers);
        await new Promise((resolve) => setTimeout(resolve, 2));
      }
      console.log(most / 2 ** 20);`;
    return Number(execFileSync(process.execPath, ['--input-type=module', '-e', program]));
  };
  expect(mostMib(100 * MIB)).toBeLessThan(0.8 * mostMib(2 ** 40));
});
