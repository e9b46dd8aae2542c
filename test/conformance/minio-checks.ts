import { deepStrictEqual, ok, strictEqual } from 'node:assert/strict';
import { hash } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { type Http, nodeHttp } from '../../src/env/http-request.ts';
import { NodeRandom } from '../../src/env/node-random.ts';
import { NodeTimers } from '../../src/env/node-timers.ts';
import { S3Store } from '../../src/object-store/s3-store.ts';
import { TemporaryFolder } from '../support/processes.ts';
import type { Suite } from './check.ts';
import { DOMAIN, type Minio } from './minio.ts';

const RULES = {
  advised:
    '<Filter></Filter><Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration><NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration>',
  days: '<Filter><Prefix>a&amp;b/days</Prefix></Filter><Expiration><Days>3</Days></Expiration>',
  date: '<Prefix>a&amp;b/date</Prefix><Expiration><Date>2090-01-01T00:00:00Z</Date></Expiration>',
  size: '<Filter><And><Prefix>a&amp;b/size</Prefix><ObjectSizeGreaterThan>5</ObjectSizeGreaterThan></And></Filter><Expiration><Days>9</Days></Expiration>',
  tag: '<Filter><Tag><Key>k</Key><Value>v</Value></Tag></Filter><Expiration><Days>2</Days></Expiration>',
};

function storeOf(minio: Minio, location: string, http: Http, more = {}): S3Store {
  const variables = { ...minio.destination(location).variables, ...more };
  const timers = new NodeTimers({ keepProcess: true });
  return new S3Store(location, { timers, random: new NodeRandom(), variables, http });
}

/** Creates a bucket with versioning and `RULES`. Returns the names of its objects. */
async function fillRuledBucket(minio: Minio, bucket: string): Promise<string[]> {
  await minio.request(bucket, { method: 'PUT' });
  await minio.enableVersioning(bucket);
  const rules = Object.entries(RULES).map(
    ([id, rule]) => `<Rule><ID>${id}</ID><Status>Enabled</Status>${rule}</Rule>`,
  );
  const body = `<LifecycleConfiguration>${rules.join('')}</LifecycleConfiguration>`;
  const headers = { 'content-md5': hash('md5', body, 'base64') };
  await minio.request(`${bucket}?lifecycle`, { method: 'PUT', body, headers });
  const names = ['kept', 'days', 'date', 'size', 'size-large'];
  const { store } = minio.destination(`s3://${bucket}/a&b`);
  for (const name of names) await store.put(name, Buffer.from(name));
  return names;
}

/** What needs more of a server than rclone has. */
export const minioChecks: Suite<Minio>['checks'] = {
  'the lifecycle configuration gives the dates that MinIO announces, also without the header':
    async (minio) => {
      const names = await fillRuledBucket(minio, 'ruled');
      const expiries = (http: Http) => {
        const store = storeOf(minio, 's3://ruled/a&b', http);
        return Promise.all(names.map((name) => store.expiryOf(name)));
      };
      const byRules = await expiries(async (request) => {
        const response = await nodeHttp(request);
        return { ...response, headers: { ...response.headers, 'x-amz-expiration': undefined } };
      });
      deepStrictEqual(
        byRules.map((each) => each?.rule),
        [undefined, 'days', 'date', undefined, 'size'],
      );
      // MinIO denies the call to a stranger, as to a user whose policy lacks it.
      const byHeader = await expiries((request) =>
        nodeHttp(request.url.search === '' ? request : { ...request, headers: {} }),
      );
      deepStrictEqual(byRules, byHeader);
    },

  'with addressing_style = virtual, all requests go to BUCKET.HOST': async (minio) => {
    using folder = new TemporaryFolder();
    const AWS_CONFIG_FILE = `${folder.path}/config`;
    writeFileSync(AWS_CONFIG_FILE, '[profile p]\ns3 =\n  addressing_style = virtual\n');
    const { port } = new URL(minio.url);
    const hosts = new Set<string>();
    const resolving: Http = ({ url: { host, pathname, search }, headers, ...rest }) => {
      hosts.add(host);
      const url = new URL(minio.url + pathname + search);
      return nodeHttp({ ...rest, url, headers: { ...headers, host } });
    };
    const store = storeOf(minio, 's3://varve/hosted', resolving, {
      AWS_CONFIG_FILE,
      AWS_PROFILE: 'p',
      HOME: folder.path,
      AWS_ENDPOINT_URL_S3: `http://${DOMAIN}:${port}`,
    });
    await store.put('a/b', Buffer.from('text'));
    ok(await minio.destination('s3://varve/hosted').store.get('a/b'));
    strictEqual(`${await store.get('a/b')}`, 'text');
    deepStrictEqual(await Array.fromAsync(store.list('a/'), ({ name }) => name), ['a/b']);
    strictEqual(await store.expiryOf('a/b'), undefined);
    await store.remove('a/b');
    strictEqual(await store.get('a/b'), undefined);
    deepStrictEqual([...hosts], [`varve.${DOMAIN}:${port}`]);
  },
};
