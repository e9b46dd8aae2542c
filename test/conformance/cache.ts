import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Level } from 'level';
import { MissingToolchainError } from './check.ts';

const CACHE = process.env['VARVE_CACHE'] ?? join(homedir(), '.cache', 'varve-conformance');

/** Keeps other suites out. Node has no file locks, and LevelDB's ends with its process. */
export async function lock(name: string): Promise<AsyncDisposable> {
  for (;;) {
    const level = new Level(join(CACHE, 'locks', name));
    try {
      await level.open();
      return level;
    } catch (error) {
      if ((error as { cause?: { code?: string } }).cause?.code !== 'LEVEL_LOCKED') throw error;
      await sleep(200);
    }
  }
}

/**
 * A folder of `$VARVE_CACHE`, else `~/.cache/varve-conformance`, filled by `fill` if it is not
 * there. What it is made of is part of its name, so a changed version is a folder of its own;
 * `ready` is there only when it is complete, so an install that was cut short is done again.
 *
 * @throws MissingToolchainError if `fill` fails: then this machine cannot have it
 */
export async function installOnce(
  name: string,
  madeOf: string,
  fill: (folder: string) => Promise<void>,
): Promise<string> {
  const key = createHash('sha256').update(madeOf).digest('hex').slice(0, 12);
  const folder = join(CACHE, `${name}-${key}`);
  const ready = join(folder, 'ready');
  await using _lock = await lock(`${name}-${key}`);
  if (existsSync(ready)) return folder;
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
  // A build may take minutes, and would look like a hang.
  console.error(`installing ${name}`);
  try {
    await fill(folder);
  } catch (error) {
    throw new MissingToolchainError(`${name} cannot be installed: ${(error as Error).message}`);
  }
  writeFileSync(ready, '');
  return folder;
}

/**
 * The text of all files of a folder whose names end so, to be part of the name of what they make.
 */
export function textOf(folder: string, extension: string): string {
  const names = readdirSync(folder).filter((name) => name.endsWith(extension));
  return names
    .sort()
    .map((name) => readFileSync(join(folder, name), 'utf8'))
    .join('\n');
}
