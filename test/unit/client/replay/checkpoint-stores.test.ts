import { mkdtempSync, readdirSync, readFileSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, win32 } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { memoryEnv } from '../../../../src/base/env/memory-env.ts';
import { windowsFiles } from '../../../../src/base/env/windows-files.ts';
import {
  fileCheckpoints,
  fileStore,
  levelCheckpoints,
} from '../../../../src/client/replay/checkpoint-stores.ts';
import { WindowsDisk } from '../../../support/windows-disk.ts';

const folder = mkdtempSync(join(tmpdir(), 'varve-checkpoints-'));
afterAll(() => rmSync(folder, { recursive: true }));

const saved = (sum) => ({
  checkpoint: { topic: 't', topicId: 'i', offsets: [sum] },
  state: { sum, name: 'größe' },
});

test.each([
  ['file', fileCheckpoints],
  ['level', levelCheckpoints],
])('a %s has what was saved last, state and checkpoint', async (name, make) => {
  const path = join(folder, name);
  const store = make(path);
  expect(await store.load()).toBeUndefined();
  await store.save(saved(1));
  await store.save(saved(2));
  await store.close?.();
  const again = make(path);
  expect(await again.load()).toEqual(saved(2));
  await again.close?.();
});

test('a file is replaced as a whole, and nothing is left beside it', async () => {
  const path = join(folder, 'only', '..', 'whole.json');
  await fileCheckpoints(path).save(saved(1));
  expect(readdirSync(folder).filter((name) => name.startsWith('whole'))).toEqual(['whole.json']);
});

test('a folder that is not there is told of at the beginning', async () => {
  const store = fileCheckpoints(join(folder, 'none', 'state.json'));
  await expect(store.load()).rejects.toThrow('make it first');
});

test('a file that is no saved state is not taken for one', async () => {
  const path = join(folder, 'broken');
  writeFileSync(path, '{');
  await expect(fileCheckpoints(path).load()).rejects.toThrow('is not a saved state; delete it');
});

test('a file of plain JSON loads as it is, also with keys that look like tags', async () => {
  const path = join(folder, 'released');
  const old = { ...saved(1), state: { map: { $varve: 'Map', value: [] } } };
  writeFileSync(path, JSON.stringify(old));
  expect(await fileCheckpoints(path).load()).toEqual(old);
  await fileCheckpoints(path).save(saved(1));
  expect(readFileSync(path, 'utf8')).toBe(JSON.stringify(saved(1)));
});

test('a large state is saved over many turns of the event loop', async () => {
  const state = new Map(Array.from({ length: 30_000 }, (_, at) => [`key ${at}`, at]));
  let isLastRead = false;
  let wasReadInFirstTurn;
  const ownKeys = () => {
    isLastRead = true;
    return [];
  };
  state.set('last', new Proxy({}, { ownKeys }));
  setImmediate(() => (wasReadInFirstTurn = isLastRead));
  const store = fileCheckpoints(join(folder, 'large'));
  await store.save({ ...saved(1), state });
  expect([wasReadInFirstTurn, (await store.load()).state.size]).toEqual([false, 30_001]);
});

test('an instance of a class is refused, and the saved state stays', async () => {
  class Account {
    total = 3;
  }
  const store = fileCheckpoints(join(folder, 'classes'));
  await store.save(saved(1));
  const saving = store.save({ ...saved(2), state: [new Account()] });
  await expect(saving).rejects.toThrow('state[0] is of class Account');
  expect(await store.load()).toEqual(saved(1));
});

test('instances may save to one file at once, and remove what a killed one has left', async () => {
  const own = mkdtempSync(join(folder, 'instances-'));
  const [old, recent] = ['a', 'b'].map((id) => `state.${id.repeat(22)}.tmp`);
  for (const name of [old, recent]) writeFileSync(join(own, name), '');
  utimesSync(join(own, old), 0, 0);
  const stores = [1, 2, 3].map(() => fileCheckpoints(join(own, 'state')));
  const states = stores.map((_, at) => saved('x'.repeat(10 ** at)));
  await Promise.all(stores.map((store, at) => store.save(states[at])));
  expect(states).toContainEqual(await stores[0].load());
  expect(readdirSync(own).sort()).toEqual(['state', recent]);
});

test('on Windows a path has backslashes, and no folder is synced', async () => {
  const { files, timers } = memoryEnv();
  await files.makeDirectory('/data');
  const asWindows = windowsFiles(new WindowsDisk(files), timers);
  const store = fileStore('C:\\data\\state.json', asWindows, win32);
  expect(await store.load()).toBeUndefined();
  for (const sum of [1, 2]) await store.save(saved(sum));
  expect([await store.load(), await files.list('/data')]).toEqual([saved(2), ['state.json']]);
});
