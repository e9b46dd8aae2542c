import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { garbagePolicy } from '../../../../src/cli/process/garbage-guard.ts';

const MIB = 1024 ** 2;

test('buffers that stay are collected once, and a full collection follows a quick one that fails', () => {
  let [liveMib, oldMib, youngMib] = [0, 0, 0];
  const done: string[] = [];
  const check = garbagePolicy(
    () => (liveMib + oldMib + youngMib) * MIB,
    (type) => {
      done.push(type);
      youngMib = 0;
      if (type === 'major') oldMib = 0;
    },
  );
  const after = (live: number, old: number, young: number, comingMib = 0): string => {
    [liveMib, oldMib, youngMib] = [live, oldMib + old, youngMib + young];
    check(comingMib * MIB);
    return done.splice(0).join();
  };
  expect([after(50, 0, 0), after(50, 0, 10), after(50, 0, 40)]).toEqual([
    'minor,major',
    '',
    'minor',
  ]);
  expect([after(50, 20, 0), after(50, 20, 0)]).toEqual(['minor', 'minor,major']);
  expect([after(10, 0, 0), after(25, 0, 0)]).toEqual(['', 'minor']);
  expect(after(25, 0, 0, 128)).toBe('minor,major');
});

/** The most MiB of buffers in a process that makes 240 MiB of garbage, in one turn. */
function mostMib(limitBytes: number, afterEach: string): number {
  const url = (path: string) => JSON.stringify(new URL(`../../../../src/${path}`, import.meta.url));
  // The test makes the looks, so that the speed of the machine does not count.
  const program = `
    import { guardAgainstGarbage } from ${url('cli/process/garbage-guard.ts')};
    import { RequestMemory } from ${url('base/rpc/memory/request-memory.ts')};
    let look, most = 0;
    const timers = { after: (_, fn) => ((look = fn), { unref() {} }) };
    const memory = new RequestMemory(2 ** 30, timers);
    guardAgainstGarbage(timers, ${limitBytes});
    for (let i = 0; i < 60; i++) {
      Buffer.allocUnsafeSlow(2 ** 22);
      most = Math.max(most, process.memoryUsage().arrayBuffers);
      ${afterEach};
    }
    console.log(most / 2 ** 20);`;
  return Number(execFileSync(process.execPath, ['--input-type=module', '-e', program]));
}

test.for([
  ['at the looks of its timer', 'look()'],
  ['as requests give memory back', 'memory.hold(2 ** 22); memory.give(2 ** 22)'],
])('near its limit a process frees garbage %s', ([, afterEach]) => {
  expect(mostMib(100 * MIB, afterEach)).toBeLessThan(0.6 * mostMib(2 ** 40, afterEach));
});
