import { deepStrictEqual, match, ok, rejects, strictEqual } from 'node:assert/strict';
import { forEachLimited } from '../../src/base/env/concurrency.ts';
import { nodeHttp } from '../../src/base/env/http-request.ts';
import { backupDrill } from '../support/backup-drill.ts';
import { bucketDrill } from '../support/bucket-drill.ts';
import { bucketChecks, cephChecks, minioChecks } from './bucket-checks.ts';
import { startCeph } from './ceph.ts';
import type { Suite } from './check.ts';
import { Minio } from './minio.ts';
import { startRclone } from './rclone.ts';
import type { S3Server } from './s3-server.ts';

/** What Varve needs of any server of S3's protocol. */
const protocolChecks: Suite<S3Server>['checks'] = {
  'more objects than a page holds are listed, under a prefix with odd characters': async (
    server,
  ) => {
    const { store } = server.destination("s3://varve/a b&c+ä'(1)");
    const names = Array.from({ length: 1_010 }, (_, n) => `data/${n}`).sort();
    await forEachLimited(names, 16, (name) => store.put(name, Buffer.from(name)));
    deepStrictEqual((await Array.fromAsync(store.list('data/'), ({ name }) => name)).sort(), names);
    // `data/1-` is no object, like the name at which a list of claims starts.
    const later = await Array.fromAsync(
      store.list('data/', undefined, { after: '1-' }),
      ({ name }) => name,
    );
    deepStrictEqual(later.filter((name) => name > 'data/1-').sort(), names.slice(2));
    await store.remove('data/0');
    await store.remove('data/0');
    strictEqual(await store.get('data/0'), undefined);
  },
  'an upload that is damaged on its way is refused, and sent again': async (server) => {
    let uploads = 0;
    const { store } = server.destination('s3://varve', {}, (request) =>
      nodeHttp(uploads++ === 0 ? { ...request, body: Buffer.from('wrong') } : request),
    );
    await store.put('x', Buffer.from('right'));
    strictEqual(`${await store.get('x')}`, 'right');
  },
  'a wrong key and a missing bucket are named': async (server) => {
    const wrong = server.destination('s3://varve', { AWS_SECRET_ACCESS_KEY: 'wrong' });
    await rejects(wrong.store.get('x'), /SignatureDoesNotMatch/);
    await rejects(server.destination('s3://absent').store.get('x'), /NoSuchBucket/);
  },

  'no object expires in a bucket without rules': async (server) => {
    const { store } = server.destination('s3://varve');
    await store.put('kept', Buffer.from('x'));
    strictEqual(await store.expiryOf!('kept'), undefined);
  },

  'ranges are read, also across and behind the end': async (server) => {
    const { store } = server.destination('s3://varve');
    await store.put('digits', Buffer.from('0123456789'));
    for (const [start, text] of [
      [0, '0123'],
      [3, '3456'],
      [8, '89'],
      [10, ''],
    ] as const)
      strictEqual(
        new TextDecoder().decode(await store.get('digits', { range: { start, length: 4 } })),
        text,
      );
  },
};

const drills: Suite<S3Server>['checks'] = {
  'a cluster under load comes back from its backups, through kills; damage is named': (server) =>
    backupDrill(server.destination('s3://varve/drill')),
  'a cluster tiers its records through kills, is lost, and comes back from the bucket': (server) =>
    bucketDrill(server.destination('s3://varve/history')),
};

export const versionedMinioSuite: Suite<Minio> = {
  name: 'MinIO with versioning',
  async prepare(folder) {
    await using stack = new AsyncDisposableStack();
    const minio = stack.use(await Minio.started(folder, 'varve'));
    await minio.enableVersioning('varve');
    stack.move();
    return minio;
  },
  checks: { ...protocolChecks, ...bucketChecks, ...minioChecks },
};

export const versionedMinioDrills: Suite<Minio> = {
  ...versionedMinioSuite,
  checks: {
    ...drills,
    'the claims of that cluster have left delete markers, and few objects': async (minio) => {
      match(await minio.request('varve?versions&prefix=history/tiers/owner/'), /<DeleteMarker>/);
      const { store } = minio.destination('s3://varve/history');
      ok((await Array.fromAsync(store.list('tiers/owner/'))).length < 10);
    },
  },
};

export const rcloneSuite: Suite<S3Server> = {
  name: 'rclone as S3',
  prepare: (folder) => startRclone(folder, 'varve'),
  checks: protocolChecks,
};

export const rcloneDrills: Suite<S3Server> = { ...rcloneSuite, checks: drills };

export const cephSuite: Suite<S3Server> = {
  name: 'Ceph with versioning',
  async prepare(folder) {
    await using stack = new AsyncDisposableStack();
    const ceph = stack.use(await startCeph(folder));
    await ceph.createVersioned('varve');
    stack.move();
    return ceph;
  },
  checks: { ...protocolChecks, ...bucketChecks, ...cephChecks, ...drills },
};
