import { expect, test } from 'vitest';
import { memoryEnv } from '../../../../../src/base/env/memory-env.ts';
import { RetiredFolders } from '../../../../../src/core/log/disk/retired-folders.ts';
import { retiredFolder } from '../../../../../src/core/log/format/file-names.ts';
import { orders } from '../log-world.ts';

async function world() {
  const { files } = memoryEnv();
  await files.makeDirectory('d');
  const warnings = [];
  const reporter = { warn: (_, message) => warnings.push(message) };
  const make = async (name) => {
    await files.makeDirectory(`d/${name}`);
    const file = await files.open(`d/${name}/f`, 'create');
    await file.close();
  };
  return { files, make, warnings, folders: new RetiredFolders('d', files, reporter) };
}

test('a folder is renamed first and removed later', async () => {
  const { files, make, folders } = await world();
  await make('t-0');
  await folders.retire('t-0', orders, 'delete');
  const retired = retiredFolder('t-0', orders, 'delete');
  expect(await files.list('d')).toEqual([retired]);
  folders.removeLater(retired);
  await folders.settled();
  expect(await files.list('d')).toEqual([]);
  // One that is not there is no failure.
  await folders.retire('t-0', orders, 'delete');
  await folders.remove(retired);
});

test('a partition can leave again before its last folder has gone', async () => {
  const { files, make, folders, warnings } = await world();
  for (let i = 0; i < 3; i++) {
    await make('t-0');
    await folders.retire('t-0', orders, 'delete');
  }
  const retired = retiredFolder('t-0', orders, 'delete');
  expect(await files.list('d')).toEqual([retired]);
  folders.removeLater(retired);
  folders.removeLater(retired);
  await folders.settled();
  expect(await files.list('d')).toEqual([]);
  expect(warnings).toEqual([]);
});
