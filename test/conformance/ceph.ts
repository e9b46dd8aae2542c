import { randomUUID } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { freePort } from '../support/ports.ts';
import { installOnce } from './cache.ts';
import { execute } from './command.ts';
import { Daemon, get } from './deploy/tools.ts';
import { librariesOf, unpackWithLibraries, updateLists } from './kafka/debian-packages.ts';
import { DOMAIN, PASSWORD, S3Server, USER } from './s3-server.ts';

const PACKAGES = ['ceph-base', 'ceph-common', 'ceph-mon', 'ceph-osd', 'radosgw'];

/** Debian's Ceph on the loopback: a monitor, one store in memory, and the gateway. */
export async function startCeph(folder: string): Promise<S3Server> {
  const root = await installOnce('ceph', PACKAGES.join(), async (target) => {
    await updateLists().catch(() => {});
    await unpackWithLibraries(target, ...PACKAGES);
  });
  const libraries = librariesOf(root).find((each) => each.endsWith('-linux-gnu'))!;
  const address = `127.0.0.1:${await freePort()}`;
  const settings = await settingsOf(folder, libraries, address);
  mkdirSync(`${folder}/osd`, { recursive: true });
  writeFileSync(`${folder}/ceph.conf`, `[global]\n${settings.join('\n')}\n`);
  const path = [libraries, `${libraries}/ceph`, libraries.replace('/usr/lib/', '/lib/')].join(':');
  // It gets none of the user's variables, and no settings of a cluster on this machine.
  const environment = ['-i', `LD_LIBRARY_PATH=${path}`, `CEPH_CONF=${folder}/ceph.conf`];
  const line = (name: string, args: string[]) => [
    ...environment,
    `${root}/usr/bin/${name}`,
    ...args,
  ];
  const run = (name: string, ...args: string[]) => execute('env', line(name, args));
  await using stack = new AsyncDisposableStack();
  const start = (name: string, ...args: string[]) =>
    stack.use(new Daemon(['env', ...line(name, ['-d', ...args])]));

  // With a map that has the store, the cluster needs no `ceph` command, and so no Python.
  await run('osdmaptool', '--createsimple', '1', `${folder}/osdmap`);
  await run('ceph-mon', '--mkfs', '--id', 'a', '--osdmap', `${folder}/osdmap`);
  await start('ceph-mon', '--id', 'a').ready(() => run('rados', 'lspools'));
  await run('ceph-osd', '--mkfs', '--id', '0');
  start('ceph-osd', '--id', '0');
  await start('radosgw').ready(() => get(`http://${address}`));
  const keys = ['--access-key', USER, '--secret', PASSWORD];
  await run('radosgw-admin', 'user', 'create', '--uid', USER, '--display-name', USER, ...keys);
  const daemons = stack.move();
  return new S3Server(address, () => daemons.disposeAsync());
}

async function settingsOf(folder: string, libraries: string, gateway: string): Promise<string[]> {
  const monitor = `127.0.0.1:${await freePort()}`;
  return [
    ...[`fsid = ${randomUUID()}`, `mon host = v2:${monitor}`, 'ms bind msgr1 = false'],
    ...['public addr = 127.0.0.1', 'cluster addr = 127.0.0.1'],
    ...['cluster', 'service', 'client'].map((each) => `auth ${each} required = none`),
    // The gateway would demand encryption, which needs keys.
    'ms mon client mode = crc',
    ...[`mon data = ${folder}/mon`, `osd data = ${folder}/osd`, `run dir = ${folder}`],
    ...['admin socket =', 'log file =', 'mon cluster log file =', 'crash dir =', 'keyring ='],
    ...[`plugin dir = ${libraries}/ceph`, `osd class dir = ${libraries}/rados-classes`],
    `erasure code dir = ${libraries}/ceph/erasure-code`,
    ...['osd objectstore = memstore', 'memstore device bytes = 4G', 'mon data avail crit = 0'],
    ...[
      'osd pool default size = 1',
      'osd pool default pg num = 4',
      'osd crush chooseleaf type = 0',
    ],
    ...[`rgw frontends = beast endpoint=${gateway}`, `rgw dns name = ${DOMAIN}`],
    // A day of a lifecycle rule lasts so many seconds.
    'rgw lc debug interval = 2',
    ...['[mon]', `public addr = v2:${monitor}`],
  ];
}
