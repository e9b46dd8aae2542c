import { deepStrictEqual, rejects, strictEqual } from 'node:assert/strict';
import { mkdirSync } from 'node:fs';
import { S3Store } from '../../src/backup/s3-store.ts';
import { nodeHttp } from '../../src/env/http-request.ts';
import { NodeRandom } from '../../src/env/node-random.ts';
import { NodeTimers } from '../../src/env/node-timers.ts';
import { forEachLimited } from '../../src/env/serial-lane.ts';
import { backupDrill, type Destination } from '../support/backup-drill.ts';
import { freePort } from '../support/cluster-processes.ts';
import { installOnce } from './cache.ts';
import type { Suite } from './check.ts';
import { execute } from './command.ts';
import { Daemon, get, owning } from './deploy/tools.ts';

const PACKAGE = 'minio-server=2025.01.20.14.49.07';
const [USER, PASSWORD] = ['backup-test', 'only-for-this-test'];

interface Minio extends AsyncDisposable {
  destination(location: string, more?: Readonly<Record<string, string>>): Destination;
}

async function prepare(folder: string): Promise<Minio> {
  const installed = await installOnce('minio', PACKAGE, async (target) => {
    const options = ['--yes', '--quiet', '--prefix', `${target}/env`, '--channel', 'conda-forge'];
    await execute('micromamba', ['create', ...options, PACKAGE]);
  });
  await using stack = new AsyncDisposableStack();
  const address = `127.0.0.1:${await freePort()}`;
  // MinIO takes a folder for a bucket.
  mkdirSync(`${folder}/data/backups`, { recursive: true });
  const minio = stack.use(
    new Daemon([
      // It gets none of the user's variables, and asks nobody for updates.
      ...['env', '-i', `HOME=${folder}`, 'MINIO_UPDATE=off', 'MINIO_BROWSER=off'],
      ...[`MINIO_ROOT_USER=${USER}`, `MINIO_ROOT_PASSWORD=${PASSWORD}`],
      ...[
        `${installed}/env/bin/minio`,
        'server',
        '--quiet',
        '--address',
        address,
        `${folder}/data`,
      ],
    ]),
  );
  await minio.ready(() => get(`http://${address}/minio/health/cluster`));
  return owning(stack, {
    destination(location: string, more = {}) {
      const variables = {
        ...{ AWS_ACCESS_KEY_ID: USER, AWS_SECRET_ACCESS_KEY: PASSWORD, AWS_SESSION_TOKEN: '' },
        ...{ AWS_ENDPOINT_URL_S3: `http://${address}`, AWS_REGION: 'us-east-1', ...more },
      };
      const env = { timers: new NodeTimers({ keepProcess: true }), random: new NodeRandom() };
      return { variables, store: new S3Store(location, { ...env, http: nodeHttp, variables }) };
    },
  });
}

/** Backups in a real server of S3's protocol, on the loopback. */
export const backupSuite: Suite<Minio> = {
  name: 'backup in S3',
  prepare,
  checks: {
    'a cluster under load comes back, through kills; damage is named': (minio) =>
      backupDrill(minio.destination('s3://backups/drill')),
    'more objects than a page holds are listed, under a prefix with odd characters': async (
      minio,
    ) => {
      const { store } = minio.destination("s3://backups/a b&c+ä'(1)");
      const names = Array.from({ length: 1_010 }, (_, n) => `data/${n}`).sort();
      await forEachLimited(names, 16, (name) => store.put(name, Buffer.from(name)));
      deepStrictEqual(
        (await Array.fromAsync(store.list('data/'), ({ name }) => name)).sort(),
        names,
      );
      await store.remove('data/0');
      await store.remove('data/0');
      strictEqual(await store.get('data/0'), undefined);
    },
    'a wrong key and a missing bucket are named': async (minio) => {
      const wrong = minio.destination('s3://backups', { AWS_SECRET_ACCESS_KEY: 'wrong' });
      await rejects(wrong.store.get('x'), /SignatureDoesNotMatch/);
      await rejects(minio.destination('s3://absent').store.get('x'), /NoSuchBucket/);
    },
  },
};
