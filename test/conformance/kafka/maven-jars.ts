import { copyFileSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { installOnce } from '../cache.ts';
import { execute } from '../command.ts';

/**
 * Gets the jars that the `pom.xml` of a folder names, once. Returns their entry in a class path.
 */
export async function mavenJars(name: string, from: string, ...options: string[]): Promise<string> {
  const pom = join(from, 'pom.xml');
  const jars = await installOnce(name, readFileSync(pom, 'utf8'), async (cwd) => {
    copyFileSync(pom, join(cwd, 'pom.xml'));
    const goal = ['dependency:copy-dependencies', ...options, `-DoutputDirectory=${cwd}`];
    await execute('mvn', ['--batch-mode', '--quiet', ...goal], { cwd });
  });
  return join(jars, '*');
}
