import { deepStrictEqual } from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { NodeTimers } from '../../src/base/env/node-timers.ts';
import { newKey } from '../../src/base/object-store/age-key.ts';
import { EncryptedStore } from '../../src/features/backup/encrypted-store.ts';
import { backupDrill } from '../support/backup-drill.ts';
import { TemporaryFolder } from '../support/processes.ts';
import type { Suite } from './check.ts';
import { execute } from './command.ts';
import { lostSiteDrill } from './lost-site/drill.ts';
import { fromCondaForge, Minio } from './minio.ts';

async function prepare(folder: string): Promise<Minio> {
  await using stack = new AsyncDisposableStack();
  const minio = stack.use(await Minio.started(folder, 'backups'));
  await makeLockedBucket(minio);
  stack.move();
  return minio;
}

/** Nobody can remove a version of an object from it for a day. */
async function makeLockedBucket(minio: Minio): Promise<void> {
  const put = (query: string, headers: Record<string, string>, body = '') =>
    minio.request(`locked${query}`, { method: 'PUT', headers, body });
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
    'the program age opens the files, and its keys serve as well as our own': async (minio) => {
      const programs = await fromCondaForge('age', 'age');
      using folder = new TemporaryFolder();
      const [age, file] = [`${programs}/age`, `${folder.path}/key`];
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
