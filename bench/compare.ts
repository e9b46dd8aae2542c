import { spawnSync } from 'node:child_process';
import { symlinkSync } from 'node:fs';
import { join } from 'node:path';
import type { Workspace } from './run/workspace.ts';
import type { Scenario, SystemName } from './scenario.ts';
import { ROOT, Varve } from './varve.ts';

const SOURCES = ['src', 'proto', '.ci', 'package.json', 'tsconfig.json'];

/** Broker and client of another commit, under today's load and with today's packages. */
export class VarveBefore extends Varve {
  override readonly name: SystemName = 'varve-before';
  readonly #revision: string;

  constructor(workspace: Workspace, revision: string) {
    super(workspace);
    this.#revision = revision;
    this.tree = workspace.makeFolder('before');
  }

  override async prepare(): Promise<void> {
    checkOut(this.#revision, this.tree);
    await super.prepare();
  }
}

/** Puts the sources of a commit into a folder, with today's packages. */
export function checkOut(revision: string, tree: string): void {
  const run = (file: string, args: readonly string[]): void => {
    const { status, stderr, error } = spawnSync(file, args, { cwd: ROOT, encoding: 'utf8' });
    if (status !== 0) throw new Error(`--compare ${revision}: ${error ?? stderr.trim()}`);
  };
  const archive = join(tree, 'sources.tar');
  run('git', ['archive', '-o', archive, '--end-of-options', revision, ...SOURCES]);
  run('tar', ['-xf', archive, '-C', tree]);
  symlinkSync(join(ROOT, 'node_modules'), join(tree, 'node_modules'));
}

/** The scenario in its first mode, on both versions in turn. Small commits keep their limit. */
export function compared(scenario: Scenario): Scenario {
  const { kind, columns, modes } = scenario;
  const hasCpu = kind === 'produce' || kind === 'fetch';
  return {
    ...scenario,
    modes: modes.slice(0, 1),
    systems: [...(kind === 'commits' ? (['limit'] as const) : []), 'varve-before', 'varve'],
    against: { varve: 'varve-before' },
    columns: hasCpu ? [columns[0]!, 'client_cpu', 'server_cpu'] : columns,
  };
}
