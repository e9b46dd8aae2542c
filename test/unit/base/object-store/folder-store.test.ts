import fs from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import { relative } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { FolderStore } from '../../../../src/base/object-store/folder-store.ts';
import { SimulatedRandom } from '../../../simulation/env/simulated-random.ts';
import { TemporaryFolder } from '../../../support/processes.ts';

/** The real file system does the work. This only sees in which order the calls have ended. */
function watchFiles(): [string, string][] {
  const calls = [];
  const watch = (owner, name, path?) => {
    const call = owner[name].bind(owner);
    vi.spyOn(owner, name).mockImplementation(async (...args) => {
      await call(...args);
      calls.push([name, path ?? args[0]]);
    });
  };
  for (const name of ['mkdir', 'rename', 'rm']) watch(fs, name);
  const { open } = fs;
  vi.spyOn(fs, 'open').mockImplementation(async (path, ...rest) => {
    const file = await open(path, ...rest);
    for (const name of ['writeFile', 'datasync', 'sync']) watch(file, name, path);
    return file;
  });
  syncBuiltinESMExports();
  onTestFinished(() => {
    vi.restoreAllMocks();
    syncBuiltinESMExports();
  });
  return calls;
}

test('a folder store makes bytes durable before their name, and names before it answers', async () => {
  using folder = new TemporaryFolder();
  const calls = watchFiles();
  const store = new FolderStore(folder.path, new SimulatedRandom(1));
  await store.put('runs/1.json', Buffer.from('{}'));
  await store.remove('runs/1.json');
  const short = (path) =>
    relative(folder.path, path)
      .replace(/json.*tmp/, 'tmp')
      .replace('\\', '/');
  expect(calls.map(([name, path]) => `${name} ./${short(path)}`)).toEqual([
    'mkdir ./runs',
    'sync ./',
    'writeFile ./runs/1.tmp',
    'datasync ./runs/1.tmp',
    'rename ./runs/1.tmp',
    'sync ./runs',
    'rm ./runs/1.json',
    'sync ./runs',
  ]);
});

test.runIf(process.geteuid?.() === 0)(
  'root gives its files to the owner of the backups',
  async () => {
    using folder = new TemporaryFolder();
    const store = new FolderStore(folder.path, new SimulatedRandom(1));
    await store.put('backups/1.json', Buffer.from('{}'));
    await fs.chown(`${folder.path}/backups`, 1234, 4321);
    await store.put('data/t/1.log', Buffer.from('x'));
    for (const name of ['data', 'data/t', 'data/t/1.log'])
      expect(await fs.stat(`${folder.path}/${name}`)).toMatchObject({ uid: 1234, gid: 4321 });
  },
);

test('what a file manager leaves in a folder is no object', async () => {
  using folder = new TemporaryFolder();
  const store = new FolderStore(folder.path, new SimulatedRandom(1));
  await store.put('runs/1.json', Buffer.from('{}'));
  for (const name of ['.DS_Store', 'runs/.DS_Store'])
    await fs.writeFile(`${folder.path}/${name}`, '');
  expect(await Array.fromAsync(store.list(''), ({ name }) => name)).toEqual(['runs/1.json']);
});
