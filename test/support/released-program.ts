import { execFileSync } from 'node:child_process';
import { symlinkSync } from 'node:fs';
import { createRequire } from 'node:module';
import { resolve } from 'node:path';

/** The packed releases, 0.4.0 and 0.5.0, each with its newest `metadata.version`. */
export const LEVELS = { '458f3644': 7, '94f43c79': 8 } as const;

export type Release = keyof typeof LEVELS;

/** Unpacks a release, by default the last one, into a folder, and returns its program. */
export function releasedProgram(folder: string, release: Release = '94f43c79'): string {
  execFileSync('tar', ['xzf', resolve(`test/fixtures/released-${release}.tar.gz`), '-C', folder]);
  symlinkSync(resolve('node_modules'), `${folder}/node_modules`);
  return `${folder}/dist/cli/main.js`;
}

/**
 * The client library of the release that is unpacked in a folder. Node loads it, not the test
 * runner.
 */
export const releasedClient = (folder: string): typeof import('../../src/client/main.ts') =>
  createRequire(import.meta.url)(`${folder}/dist/client/main.js`);
