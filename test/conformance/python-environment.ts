import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { root } from '../support/examples.ts';
import { installOnce } from './cache.ts';
import { MissingToolchainError } from './check.ts';
import { execute } from './command.ts';

/** The Python that a folder's `.python-version` names, or else the project's. */
function pythonFor(folder: string): string {
  const own = join(folder, '.python-version');
  const file = existsSync(own) ? own : join(root, '.python-version');
  return `python${readFileSync(file, 'utf8').trim()}`;
}

/**
 * The interpreter of an environment with what a file of requirements names, made once for each set
 * of versions, from wheels only.
 */
export async function pythonEnvironment(name: string, requirementsFile: string): Promise<string> {
  // pyenv offers the version that the working folder names.
  const cwd = dirname(requirementsFile);
  const base = pythonFor(cwd);
  let version: string;
  try {
    version = await execute(base, ['--version'], { cwd });
  } catch {
    throw new MissingToolchainError(`there is no ${base}`);
  }
  const requirements = readFileSync(requirementsFile, 'utf8');
  const folder = await installOnce(name, `${version}${requirements}`, async (target) => {
    await execute(base, ['-m', 'venv', target], { cwd });
    const options = ['--quiet', '--disable-pip-version-check', '--only-binary', ':all:'];
    const python = join(target, 'bin', 'python');
    await execute(python, ['-m', 'pip', 'install', ...options, '-r', requirementsFile]);
  });
  return join(folder, 'bin', 'python');
}
