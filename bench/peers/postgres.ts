import { execFileSync } from 'node:child_process';
import { chmodSync, chownSync, existsSync, readdirSync, writeFileSync } from 'node:fs';
import { delimiter, dirname, join } from 'node:path';
import { brokerMeasures, type Driver, type Place, type ServerStart } from '../broker-measures.ts';
import type { LoadJob } from '../load/job.ts';
import type { Child, Command } from '../run/child.ts';
import type { Workspace } from '../run/workspace.ts';
import { type Measures, type System, UnavailableError } from '../system.ts';
import { nodeClients } from './node-clients.ts';

/**
 * PostgreSQL as an event store, loaded through `pg`. A commit waits for an fsync, as by default. In
 * a cluster the first server is the primary, and a commit also waits for the fsync of every
 * standby.
 */
export class Postgres implements System, Driver {
  readonly name = 'postgres';
  readonly measures: Measures;
  readonly #workspace: Workspace;
  #programs = '';
  #account: Pick<Command, 'uid' | 'gid'> = {};
  #primary: Place | undefined;

  constructor(workspace: Workspace) {
    this.#workspace = workspace;
    this.measures = { events: brokerMeasures(workspace, () => this).events! };
  }

  async prepare(): Promise<void> {
    this.#programs = findPostgres(process.env['PATH'] ?? '');
    // PostgreSQL refuses to run as root.
    if (process.getuid?.() === 0) this.#account = { uid: NOBODY, gid: NOBODY };
    nodeClients();
  }

  /** Does not wait for anything, so the primary's files are there when a standby copies them. */
  async format(place: Place, timeout: number): Promise<void> {
    const { folder, member } = place;
    const data = join(folder, 'data');
    if (this.#account.uid !== undefined) {
      chmodSync(dirname(folder), 0o711);
      chownSync(folder, NOBODY, NOBODY);
    }
    const run = (file: string, ...args: string[]) =>
      execFileSync(file, args, { ...this.#account, cwd: folder, timeout, stdio: 'pipe' });
    if (member === undefined || member.id === 1) {
      this.#primary = place;
      const options = ['--username=bench', '--auth=trust', '--no-locale', '--encoding=UTF8'];
      run(join(this.#programs, 'initdb'), ...options, data);
    } else {
      run('cp', '-Rp', join(this.#primary!.folder, 'data'), data);
      writeFileSync(join(data, 'standby.signal'), '');
    }
  }

  startServer({ folder, port, member, deadlineMs }: ServerStart): Child {
    const settings = [
      ...['listen_addresses=127.0.0.1', `port=${port}`, 'unix_socket_directories='],
      // The table fits into memory, and no checkpoint falls into a measurement.
      ...['shared_buffers=1GB', 'max_wal_size=8GB', 'max_connections=300'],
    ];
    if (member !== undefined) {
      settings.push(
        `synchronous_standby_names=ANY ${member.peerPorts.length - 1} (*)`,
        `primary_conninfo=host=127.0.0.1 port=${this.#primary!.port} user=bench`,
        'wal_retrieve_retry_interval=100ms',
      );
    }
    return this.#workspace.start({
      name: 'postgres',
      file: join(this.#programs, 'postgres'),
      args: ['-D', join(folder, 'data'), ...settings.flatMap((setting) => ['-c', setting])],
      ...this.#account,
      cwd: folder,
      deadlineMs,
    });
  }

  isReady(line: string): boolean {
    return line.includes('database system is ready to accept');
  }

  startLoad(job: LoadJob, deadlineMs: number): Child {
    const script = new URL('./postgres-load.ts', import.meta.url);
    return this.#workspace.startScript(script, job, deadlineMs);
  }
}

const NOBODY = 65_534;

/** The folder with PostgreSQL's server: one of `path`, or else the newest of Debian's. */
export function findPostgres(path: string, debian = '/usr/lib/postgresql'): string {
  const versions = existsSync(debian) ? readdirSync(debian) : [];
  const found = [
    ...path.split(delimiter),
    ...versions.sort((a, b) => Number(b) - Number(a)).map((each) => join(debian, each, 'bin')),
  ].find((folder) => ['postgres', 'initdb'].every((name) => existsSync(join(folder, name))));
  if (found !== undefined) return found;
  throw new UnavailableError(
    '`postgres` and `initdb` are not installed; run `apt-get install postgresql`, or put the `postgresql` of conda-forge on the PATH',
  );
}
