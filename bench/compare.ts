import { spawnSync } from 'node:child_process';
import { cpSync, symlinkSync } from 'node:fs';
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
    const archive = join(this.tree, 'sources.tar');
    this.#run('git', ['archive', '-o', archive, '--end-of-options', this.#revision, ...SOURCES]);
    this.#run('tar', ['-xf', archive, '-C', this.tree]);
    cpSync(join(ROOT, 'bench'), join(this.tree, 'bench'), { recursive: true });
    symlinkSync(join(ROOT, 'node_modules'), join(this.tree, 'node_modules'));
    await super.prepare();
  }

  #run(file: string, args: readonly string[]): void {
    const { status, stderr, error } = spawnSync(file, args, { cwd: ROOT, encoding: 'utf8' });
    if (status !== 0) throw new Error(`--compare ${this.#revision}: ${error ?? stderr.trim()}`);
  }
}

/** The scenario in its first mode, on both versions in turn. */
export function compared(scenario: Scenario): Scenario {
  const { kind, columns, modes } = scenario;
  const hasCpu = kind === 'produce' || kind === 'fetch';
  return {
    ...scenario,
    modes: modes.slice(0, 1),
    systems: ['varve-before', 'varve'],
    against: { varve: 'varve-before' },
    columns: hasCpu ? [columns[0]!, 'client_cpu', 'server_cpu'] : columns,
  };
}
