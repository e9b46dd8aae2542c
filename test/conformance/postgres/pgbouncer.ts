import { chmodSync, cpSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { freePort } from '../../support/ports.ts';
import { TemporaryFolder } from '../../support/processes.ts';
import { installOnce } from '../cache.ts';
import { owning } from '../deploy/tools.ts';
import { librariesOf, unpackWithLibraries, updateLists } from '../kafka/debian-packages.ts';
import { RunningProgram } from '../running-program.ts';
import { ACCOUNT } from './postgres.ts';

/** Debian's PgBouncer in front of a server. Its timeouts are short, so an outage shows at once. */
export async function startPgBouncer(
  serverUrl: string,
): Promise<{ url: string } & AsyncDisposable> {
  const cached = await installOnce('pgbouncer', 'debian', async (target) => {
    await updateLists().catch(() => {});
    await unpackWithLibraries(target, 'pgbouncer');
  });
  await using stack = new AsyncDisposableStack();
  const { path } = stack.use(new TemporaryFolder());
  chmodSync(path, 0o777);
  // Its account may not enter the cache.
  cpSync(join(cached, 'usr'), join(path, 'usr'), { recursive: true, verbatimSymlinks: true });
  const port = await freePort();
  const settings = [
    '[databases]',
    `postgres = host=127.0.0.1 port=${new URL(serverUrl).port} user=test`,
    '[pgbouncer]',
    ...['listen_addr = 127.0.0.1', `listen_port = ${port}`, 'unix_socket_dir ='],
    ...['auth_type = any', 'pool_mode = transaction'],
    ...['server_login_retry = 1', 'query_wait_timeout = 1', 'client_login_timeout = 2'],
  ];
  writeFileSync(join(path, 'pgbouncer.ini'), `${settings.join('\n')}\n`);
  const env = { LD_LIBRARY_PATH: librariesOf(path).join(':') };
  const command = [join(path, 'usr/sbin/pgbouncer'), 'pgbouncer.ini'];
  const program = stack.use(new RunningProgram(command, { ...ACCOUNT, cwd: path, env }));
  await program.until('PgBouncer is ready', () => program.complaints.includes('process up'));
  return owning(stack, { url: `postgres://test@127.0.0.1:${port}/postgres` });
}
