import { expect, test } from 'vitest';
import { loadedBy, loadedPackages } from '../../tidy/layers.ts';
import { filesUnder } from '../../tidy/source-files.ts';

/** The package bundles these, so they cost no search for files. */
const SMALL = ['commander', '@exodus/bytes/encoding-lite.js', 'leven'];

test('help, version and completion load nothing heavy', () => {
  const sources = filesUnder('src', ['.ts']);
  for (const entry of ['main', 'run-process']) {
    const loaded = loadedPackages(sources, `src/cli/${entry}.ts`);
    const packages = [...loaded].filter((name) => !name.startsWith('node:'));
    expect(packages.filter((name) => !SMALL.includes(name))).toEqual([]);
  }
  const heavy =
    /^src\/(client\/main|base\/rpc\/grpc\/|features\/backup\/|server\/(?!version)|core\/log\/(disk|write)\/)/;
  const loaded = [...loadedBy(sources, 'src/cli/run-process.ts')];
  expect(loaded.filter((path) => heavy.test(path))).toEqual([]);
});
