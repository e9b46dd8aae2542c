import { execFileSync } from 'node:child_process';
import { chmodSync, cpSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { findPostgres } from '../../../bench/peers/postgres.ts';
import { freePort } from '../../support/ports.ts';
import { TemporaryFolder } from '../../support/processes.ts';
import { installOnce } from '../cache.ts';
import { execute } from '../command.ts';
import { librariesOf, unpackWithLibraries, updateLists } from '../kafka/debian-packages.ts';
import { RunningProgram } from '../running-program.ts';

/** PostgreSQL refuses to run as root. */
export const ACCOUNT = process.getuid?.() === 0 ? { uid: 65_534, gid: 65_534 } : {};

export interface Postgres extends AsyncDisposable {
  readonly url: string;
  /** The same server through its Unix socket. */
  readonly socketUrl: string;
  /** Shuts it down until the result is disposed. */
  stopped(): Promise<AsyncDisposable>;
}

/** An empty server of its own: that of the machine, or else Debian's. */
export async function startPostgres(): Promise<Postgres> {
  await using stack = new AsyncDisposableStack();
  const { path } = stack.use(new TemporaryFolder());
  chmodSync(path, 0o777);
  const { programs, env } = await found().catch(() => unpacked(path));
  const options = { ...ACCOUNT, cwd: path, env: { ...process.env, ...env } };
  const data = join(path, 'data');
  const format = ['--username=test', '--auth=trust', '--no-locale', '--encoding=UTF8', '--no-sync'];
  execFileSync(join(programs, 'initdb'), [...format, data], { ...options, stdio: 'pipe' });
  const port = await freePort();
  const settings = [
    'listen_addresses=127.0.0.1',
    `port=${port}`,
    `unix_socket_directories=${path}`,
  ];
  const command = [join(programs, 'postgres'), '-D', data, ...settings.flatMap((it) => ['-c', it])];
  let server: RunningProgram;
  const start = (): Promise<void> => {
    server = new RunningProgram(command, options);
    return server.until('PostgreSQL is ready', () => server.complaints.includes('ready to accept'));
  };
  const stop = (signal: NodeJS.Signals): Promise<void> => {
    server.signal(signal);
    return server.stop();
  };
  // After SIGKILL its shared memory would stay.
  stack.defer(() => stop('SIGQUIT').finally(() => server[Symbol.asyncDispose]()));
  await start();
  const owned = stack.move();
  return {
    url: `postgres://test@127.0.0.1:${port}/postgres`,
    socketUrl: `postgres://test@localhost:${port}/postgres?host=${path}`,
    stopped: () => stop('SIGINT').then(() => ({ [Symbol.asyncDispose]: start })),
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  };
}

const found = async () => ({ programs: findPostgres(process.env['PATH'] ?? ''), env: {} });

async function unpacked(folder: string) {
  const cached = await installOnce('postgresql', 'debian', async (target) => {
    // Only root can renew the lists of packages; the old ones may do.
    await updateLists().catch(() => {});
    const [server] = /postgresql-\d+/.exec(await execute('apt-cache', ['depends', 'postgresql']))!;
    await unpackWithLibraries(target, server);
  });
  // The server's account may not enter the cache.
  mkdirSync(join(folder, 'usr'));
  cpSync(join(cached, 'usr'), join(folder, 'usr'), { recursive: true, verbatimSymlinks: true });
  return {
    programs: findPostgres('', join(folder, 'usr/lib/postgresql')),
    env: { LD_LIBRARY_PATH: librariesOf(folder).join(':') },
  };
}
