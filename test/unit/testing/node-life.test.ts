import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test, vi } from 'vitest';
import { memoryEnv } from '../../../src/base/env/memory-env.ts';
import { NodeLife } from '../../../src/testing/node-life.ts';

test('after its death no timer of a node fires', async () => {
  const life = new NodeLife(memoryEnv());
  const { timers } = life.env;
  await new Promise<void>((resolve) => timers.after(1, resolve));
  const fired = vi.fn();
  timers.after(1, fired);
  timers.nextTurn(fired);
  await life.kill();
  timers.after(1, fired);
  await sleep(10);
  expect(fired).not.toHaveBeenCalled();
});

test('the next life finds what was written before the death, nothing later, and no lock', async () => {
  const machine = memoryEnv();
  const first = new NodeLife(machine);
  const [key, one, two] = [Uint8Array.of(0), Uint8Array.of(1), Uint8Array.of(2)];
  const file = await first.env.files.open('/file', 'create');
  const store = await first.env.stores.open('/store');
  const write = (value: Uint8Array) =>
    Promise.all([
      file.write(0, [value]),
      store.batch([{ type: 'put', key, value }], { sync: true }),
    ]);
  await write(one);
  await first.kill();
  const settled = vi.fn();
  Promise.race([write(two), first.env.files.removeFile('/file')]).then(settled, settled);

  const { files, stores } = new NodeLife(machine).env;
  expect(await files.readFile('/file')).toEqual(one);
  expect(await (await stores.open('/store')).get(key)).toEqual(one);
  expect(settled).not.toHaveBeenCalled();
});
