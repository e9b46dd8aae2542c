import { cpSync, readFileSync, symlinkSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { root } from '../../support/examples.ts';
import { installPackages } from '../examples/packages.ts';

/** Makes a folder a copy of an example, with its packages and this version of Varve. */
export async function copyExample(name: 'shop' | 'webhooks', folder: string): Promise<void> {
  const source = `${root}src/manual/examples/${name}`;
  const { dependencies, devDependencies } = JSON.parse(
    readFileSync(`${source}/package.json`, 'utf8'),
  );
  const wanted = { pg: dependencies.pg, '@types/pg': devDependencies['@types/pg'] };
  cpSync(source, folder, { recursive: true });
  await installPackages(folder, 'pg', wanted);
  symlinkSync(`${root}node_modules/valibot`, join(folder, 'node_modules/valibot'));
}

/** A pool of the `pg` in such a copy. */
export function poolOf(folder: string, connectionString: string) {
  const { Pool } = createRequire(join(folder, 'package.json'))('pg');
  const pool = new Pool({ connectionString });
  return Object.assign(pool, { [Symbol.asyncDispose]: () => pool.end() });
}
