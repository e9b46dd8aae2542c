import { execFileSync } from 'node:child_process';
import { symlinkSync } from 'node:fs';
import { createRequire } from 'node:module';
import { resolve } from 'node:path';
import type { BrokerProcess } from './processes.ts';

/**
 * `0.1.0` keeps one replica of each partition. `3079f07` has metadata.version 4, `ef47f196` 5,
 * `d656a34e` 6, `458f3644` 7, and `94f43c79` 8.
 */
export type Release = '0.1.0' | '3079f07' | 'ef47f196' | 'd656a34e' | '458f3644' | '94f43c79';

/** Unpacks a release into a folder, and returns its program. */
export function releasedProgram(folder: string, release: Release = '0.1.0'): string {
  execFileSync('tar', ['xzf', resolve(`test/fixtures/released-${release}.tar.gz`), '-C', folder]);
  symlinkSync(resolve('node_modules'), `${folder}/node_modules`);
  return `${folder}/dist/cli/main.js`;
}

/**
 * Starts a node on a data directory that the first release has made. The release is unpacked into
 * `folder`.
 */
export async function startOnReleasedData(node: BrokerProcess, folder: string): Promise<void> {
  node.program = releasedProgram(folder);
  await node.start();
  await node.stop();
  node.program = undefined;
  await node.start();
}

/**
 * The client library of the release that is unpacked in a folder. Node loads it, not the test
 * runner.
 */
export const releasedClient = (folder: string): typeof import('../../src/client/main.ts') =>
  createRequire(import.meta.url)(`${folder}/dist/client/main.js`);
