import { cpSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { root } from '../../support/examples.ts';
import { entryOf } from '../../support/processes.ts';
import { installOnce } from '../cache.ts';
import { execute } from '../command.ts';

/** Gives a folder these packages, which are cached under `name`, and this version of the client. */
export async function installPackages(
  folder: string,
  name: string,
  dependencies: Readonly<Record<string, string>>,
): Promise<void> {
  const manifest = JSON.stringify({ dependencies });
  const installed = await installOnce(name, manifest, async (cwd) => {
    writeFileSync(join(cwd, 'package.json'), manifest);
    await execute('npm', ['install', '--ignore-scripts', '--no-audit', '--no-fund'], { cwd });
  });
  const modules = join(folder, 'node_modules');
  cpSync(join(installed, 'node_modules'), modules, { recursive: true });
  const varve = join(modules, 'varve');
  mkdirSync(varve);
  writeFileSync(`${varve}/package.json`, '{ "type": "module", "exports": { "./*": "./*.js" } }');
  writeFileSync(`${varve}/client.js`, `export * from '${entryOf('client')}';`);
  writeFileSync(`${varve}/client.d.ts`, `export * from '${root}src/client/main.ts';`);
}
