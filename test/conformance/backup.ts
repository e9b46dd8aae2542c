import { deepStrictEqual, rejects, strictEqual } from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { AwsClient } from 'aws4fetch';
import { EncryptedStore } from '../../src/backup/encrypted-store.ts';
import { forEachLimited } from '../../src/env/concurrency.ts';
import { nodeHttp } from '../../src/env/http-request.ts';
import { NodeRandom } from '../../src/env/node-random.ts';
import { NodeTimers } from '../../src/env/node-timers.ts';
import { newKey } from '../../src/object-store/age-key.ts';
import { S3Store } from '../../src/object-store/s3-store.ts';
import { backupDrill } from '../support/backup-drill.ts';
import { TemporaryFolder } from '../support/processes.ts';
import { installOnce } from './cache.ts';
import type { Suite } from './check.ts';
import { execute } from './command.ts';
import { lostSiteDrill } from './lost-site/drill.ts';
import { Minio, PASSWORD, USER } from './minio.ts';

async function prepare(folder: string): Promise<Minio> {
  await using stack = new AsyncDisposableStack();
  const minio = stack.use(await Minio.started(folder, 'backups'));
  await makeLockedBucket(`${minio.url}/locked`);
  stack.move();
  return minio;
}

/** Nobody can remove a version of an object from it for a day. */
async function makeLockedBucket(url: string): Promise<void> {
  const client = new AwsClient({
    accessKeyId: USER,
    secretAccessKey: PASSWORD,
    service: 's3',
    region: 'us-east-1',
  });
  const put = async (query: string, headers: Record<string, string>, body = '') => {
    const response = await client.fetch(url + query, { method: 'PUT', headers, body });
    strictEqual(response.status, 200, await response.text());
  };
  const rule =
    '<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention><Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>';
  await put('', { 'x-amz-bucket-object-lock-enabled': 'true' });
  await put('?object-lock', { 'content-md5': hash('md5', rule, 'base64') }, rule);
}

/** Backups in a real server of S3's protocol, on the loopback. */
export const backupSuite: Suite<Minio> = {
  name: 'backup in S3',
  prepare,
  checks: {
    'a cluster under load comes back from a bucket with Object Lock, through kills; damage is named':
      (minio) => backupDrill(minio.destination('s3://locked/drill')),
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
    'an upload that is damaged on its way is refused, and sent again': async (minio) => {
      const { variables } = minio.destination('s3://locked');
      let uploads = 0;
      const store = new S3Store('s3://locked', {
        timers: new NodeTimers({ keepProcess: true }),
        random: new NodeRandom(),
        variables,
        http: (request) =>
          nodeHttp(uploads++ === 0 ? { ...request, body: Buffer.from('wrong') } : request),
      });
      await store.put('x', Buffer.from('right'));
      strictEqual(`${await store.get('x')}`, 'right');
    },
    'the program age opens the files, and its keys serve as well as our own': async (minio) => {
      const installed = await installOnce('age', 'age', async (target) => {
        const options = [
          '--yes',
          '--quiet',
          '--prefix',
          `${target}/env`,
          '--channel',
          'conda-forge',
        ];
        await execute('micromamba', ['create', ...options, 'age']);
      });
      using folder = new TemporaryFolder();
      const [age, file] = [`${installed}/env/bin/age`, `${folder.path}/key`];
      const bytes = Buffer.alloc(200_000, 'records');
      for (const [at, key] of [await newKey(), await execute(`${age}-keygen`, [])].entries()) {
        const { store } = minio.destination(`s3://backups/age-${at}`);
        writeFileSync(file, key);
        const timers = new NodeTimers({ keepProcess: true });
        await (await EncryptedStore.open(store, { file, text: key }, timers)).put('data/a', bytes);
        const input = await store.get('data/a.age');
        deepStrictEqual(execFileSync(age, ['--decrypt', '--identity', file], { input }), bytes);
      }
    },
    'a wrong key and a missing bucket are named': async (minio) => {
      const wrong = minio.destination('s3://backups', { AWS_SECRET_ACCESS_KEY: 'wrong' });
      await rejects(wrong.store.get('x'), /SignatureDoesNotMatch/);
      await rejects(minio.destination('s3://absent').store.get('x'), /NoSuchBucket/);
    },
  },
};

export const lostSiteSuite: Suite<Minio> = {
  name: 'a lost site',
  prepare,
  checks: {
    'a service goes on from a continuous, encrypted backup, and bills each of 200,000 flights once':
      (minio) => lostSiteDrill(minio.destination('s3://backups/site')),
    'it goes on in a standby with a history of 1 GB': (minio) =>
      lostSiteDrill(minio.destination('s3://backups/site-1'), 1),
    'it goes on in a standby with a history of 10 GB': (minio) =>
      lostSiteDrill(minio.destination('s3://backups/site-10'), 10),
  },
};
