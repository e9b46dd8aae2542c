import { spawnSync } from 'node:child_process';
import { expect, test } from 'vitest';

const moduleOf = (path) => JSON.stringify(new URL(`../../../src/client/${path}`, import.meta.url));

/** The result of a program in a process of its own, whose collector has no threads. */
function resultOf(body) {
  const program = `
    import { getHeapStatistics } from 'node:v8';
    import { setImmediate as nextTurn } from 'node:timers/promises';
    import { YoungBallast } from ${moduleOf('young-ballast.ts')};
    const MIB = 1024 ** 2;
    console.log(JSON.stringify(await (async () => { ${body} })()));`;
  const flags = ['--expose-gc', '--single-threaded-gc', '--no-warnings', '--input-type=module'];
  const { stdout, stderr } = spawnSync(process.execPath, [...flags, '-e', program], {
    encoding: 'utf8',
    timeout: 60_000,
  });
  expect(stderr).toBe('');
  return JSON.parse(stdout);
}

// V8 begins a full collection at 64 MiB of growth. If these figures change, so has V8.
test('dead buffers grow half as far with the ballast', () => {
  const growthMib = (note) =>
    resultOf(`
      const ballast = YoungBallast.shared();
      const sizes = [];
      for (let left = 512; left > 0; left--) {
        ${note};
        Buffer.allocUnsafeSlow(MIB);
        if (left < 256) sizes.push(getHeapStatistics().external_memory / MIB);
      }
      return Math.max(...sizes) - Math.min(...sizes);`);
  expect(growthMib('')).toBeGreaterThan(56);
  expect(growthMib('ballast.noteGarbage(MIB)')).toBeLessThan(40);
});

test('all readers share 32 MiB, which grow with what they read and go with the last one', () => {
  const sizes = resultOf(`
    const size = async () => {
      await nextTurn();
      gc();
      return Math.floor((process.memoryUsage().external - before) / MIB + 0.5);
    };
    gc();
    const before = process.memoryUsage().external;
    let readers = [YoungBallast.shared(), YoungBallast.shared()];
    const sizes = [];
    for (const rounds of [2, 100]) {
      for (let i = 0; i < rounds; i++) readers.forEach((ballast) => ballast.noteGarbage(MIB));
      sizes.push(await size());
    }
    readers = undefined;
    await size();
    return [...sizes, await size()];`);
  expect(sizes).toEqual([4, 32, 0]);
});
