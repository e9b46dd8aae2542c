import { expect, test } from 'vitest';
import { replaceFile } from '../../../../src/base/env/replace-file.ts';
import { windowsFiles } from '../../../../src/base/env/windows-files.ts';
import { simulatedEnv } from '../../../simulation/env/simulated-env.ts';
import { WindowsDisk } from '../../../support/windows-disk.ts';

/** Runs a script in simulated time, with the file `C:\data\a` open. */
async function onWindows(script) {
  const { env, scheduler } = simulatedEnv({ seed: 1 });
  const files = windowsFiles(new WindowsDisk(env.files), env.timers);
  const run = async () => {
    await files.makeDirectory('C:\\data');
    await script(files, await files.open('C:\\data\\a', 'create'), env);
  };
  await scheduler.complete(run());
}

test('a file is replaced when its reader has closed it', () =>
  onWindows(async (files, reader, { timers }) => {
    timers.after(5_000, () => void reader.close());
    await replaceFile(files, 'C:\\data', 'a', Uint8Array.of(7));
    expect(await files.readFile('C:\\data\\a')).toEqual(Uint8Array.of(7));
  }));

test('a folder is renamed when its files are closed', () =>
  onWindows(async (files, reader, { timers }) => {
    timers.after(5_000, () => void reader.close());
    await files.rename('C:\\data', 'C:\\gone');
    expect(await files.list('C:\\gone')).toEqual(['a']);
  }));

test('a file that stays open is an error after half a minute, and other errors come at once', () =>
  onWindows(async (files, _, { clock }) => {
    await expect(files.rename('C:\\none', 'C:\\gone')).rejects.toMatchObject({ code: 'ENOENT' });
    expect(clock.monotonicMs()).toBeLessThan(1_000);
    await expect(files.rename('C:\\data', 'C:\\gone')).rejects.toMatchObject({ code: 'EPERM' });
    expect(clock.monotonicMs()).toBeGreaterThanOrEqual(30_000);
  }));

test('only a folder can be synced, and no file counts as open to all', () =>
  onWindows(async (files) => {
    await files.syncDirectory('C:\\data');
    await expect(files.syncDirectory('C:\\none')).rejects.toMatchObject({ code: 'ENOENT' });
    await expect(files.syncDirectory('C:\\data\\a')).rejects.toMatchObject({ code: 'ENOTDIR' });
    expect(await files.stat('C:\\data\\a')).not.toHaveProperty('isOpenToAll');
  }));
