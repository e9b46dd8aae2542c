import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { lock } from '../cache.ts';
import { execute } from '../command.ts';

/** A second `apt-get update` would fail while one runs. */
export async function updateLists(): Promise<void> {
  await using _lock = await lock('apt');
  await execute('apt-get', ['update', '--quiet']);
}

/** Unpacks packages of Debian into a folder; nothing is installed. */
export async function unpackDebian(folder: string, packages: readonly string[]): Promise<void> {
  const download = (): Promise<string> =>
    execute('apt-get', ['download', '--quiet', ...packages], { cwd: folder });
  // The lists of packages may be missing or too old.
  await download().catch(() => updateLists().then(download));
  for (const each of readdirSync(folder).filter((name) => name.endsWith('.deb'))) {
    await execute('dpkg-deb', ['-x', join(folder, each), folder]);
  }
}

/** The folders of a folder of such packages that have libraries. */
export const librariesOf = (folder: string): string[] =>
  readdirSync(join(folder, 'usr', 'lib')).map((name) => join(folder, 'usr', 'lib', name));

/** What these packages need and the machine lacks, apart from themselves. */
export async function missingFor(names: readonly string[]): Promise<string[]> {
  const options = ['--simulate', '--no-install-recommends'];
  const plan = await execute('apt-get', ['install', ...options, ...names]);
  const missing = Array.from(plan.matchAll(/^Inst (\S+)/gm), ([, name]) => name!);
  // The C library must stay the one that belongs to the machine's loader.
  return missing.filter((name) => name !== 'libc6' && !names.includes(name));
}

/** Unpacks packages of Debian, and those of their libraries that the machine lacks. */
export async function unpackWithLibraries(target: string, ...names: string[]): Promise<void> {
  const libraries = (await missingFor(names)).filter((name) => name.startsWith('lib'));
  await unpackDebian(target, [...names, ...libraries]);
}
