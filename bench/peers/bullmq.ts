import { readdirSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { brokerMeasures, type Driver, type ServerStart } from '../broker-measures.ts';
import type { LoadJob } from '../load/job.ts';
import type { Child, Command } from '../run/child.ts';
import type { Workspace } from '../run/workspace.ts';
import type { Measures, System } from '../system.ts';
import { canRun, installOnce, requireProgram, runInstaller } from './install.ts';
import { nodeClients } from './node-clients.ts';

type Program = Pick<Command, 'file' | 'env'>;

/** BullMQ on a Redis that answers a write only after an fsync. */
export class BullMq implements System, Driver {
  readonly name = 'bullmq';
  readonly measures: Measures;
  readonly #workspace: Workspace;
  #redis: Program = { file: 'redis-server' };

  constructor(workspace: Workspace) {
    this.#workspace = workspace;
    this.measures = { queue: brokerMeasures(workspace, () => this).queue! };
  }

  async prepare(): Promise<void> {
    if (!canRun(this.#redis.file, '--version')) this.#redis = installRedis();
    nodeClients();
  }

  async format(): Promise<void> {}

  startServer({ folder, port, deadlineMs }: ServerStart): Child {
    const args = [
      ...['--bind', '127.0.0.1', '--port', `${port}`, '--dir', folder],
      ...['--appendonly', 'yes', '--appendfsync', 'always', '--maxmemory-policy', 'noeviction'],
      // No snapshot and no rewrite of the log falls into a measurement.
      ...['--save', '', '--auto-aof-rewrite-percentage', '0'],
    ];
    return this.#workspace.start({ name: 'redis-server', ...this.#redis, args, deadlineMs });
  }

  isReady(line: string): boolean {
    return line.includes('Ready to accept connections');
  }

  startLoad(job: LoadJob, deadlineMs: number): Child {
    const script = new URL('./bullmq-load.ts', import.meta.url);
    return this.#workspace.startScript(script, job, deadlineMs);
  }
}

const PACKAGES = ['redis-server', 'redis-tools', 'libjemalloc2', 'liblzf1', 'libatomic1'];

/** Unpacks Debian's packages into the cache, which needs no root and starts no service. */
function installRedis(): Program {
  const root = installOnce('redis-debian', (cwd) => {
    requireProgram('apt-get', '--version');
    runInstaller({ file: 'apt-get', args: ['download', '--quiet', ...PACKAGES], cwd });
    for (const file of readdirSync(cwd))
      runInstaller({ file: 'dpkg-deb', args: ['-x', file, '.'], cwd });
  });
  const libraries = readdirSync(join(root, 'usr/lib')).map((name) => join(root, 'usr/lib', name));
  const env = { LD_LIBRARY_PATH: libraries.join(delimiter) };
  return { file: join(root, 'usr/bin/redis-server'), env };
}
