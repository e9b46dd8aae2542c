import { deepStrictEqual, match, ok, strictEqual } from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { type Http, nodeHttp } from '../../src/base/env/http-request.ts';
import { ClusterProcesses, until } from '../support/cluster-processes.ts';
import { bucketOptions } from '../support/level-6-features.ts';
import { TemporaryFolder } from '../support/processes.ts';
import type { Suite } from './check.ts';
import { DOMAIN, type S3Server } from './s3-server.ts';

type Checks = Suite<S3Server>['checks'];

const RULES = {
  advised:
    '<Filter></Filter><Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration><NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration>',
  days: '<Filter><Prefix>a&amp;b/days</Prefix></Filter><Expiration><Days>3</Days></Expiration>',
  date: '<Prefix>a&amp;b/date</Prefix><Expiration><Date>2090-01-01T00:00:00Z</Date></Expiration>',
  size: '<Filter><And><Prefix>a&amp;b/size</Prefix><ObjectSizeGreaterThan>5</ObjectSizeGreaterThan></And></Filter><Expiration><Days>3</Days></Expiration>',
  tag: '<Filter><Tag><Key>k</Key><Value>v</Value></Tag></Filter><Expiration><Days>2</Days></Expiration>',
};
const NAMES = ['kept', 'days', 'date', 'size', 'size-large'];

/** Creates a bucket with versioning, `RULES`, and objects of `NAMES`. */
async function fillRuledBucket(server: S3Server): Promise<void> {
  await server.createVersioned('ruled');
  await server.setRules('ruled', RULES);
  const { store } = server.destination('s3://ruled/a&b');
  for (const name of NAMES) await store.put(name, Buffer.from(name));
}

function expiriesOf(server: S3Server, http: Http) {
  const { store } = server.destination('s3://ruled/a&b', {}, http);
  return Promise.all(NAMES.map((name) => store.expiryOf!(name)));
}

/** What needs more of a server than rclone has. */
export const bucketChecks: Checks = {
  'with addressing_style = virtual, all requests go to BUCKET.HOST': async (server) => {
    using folder = new TemporaryFolder();
    const AWS_CONFIG_FILE = `${folder.path}/config`;
    writeFileSync(AWS_CONFIG_FILE, '[profile p]\ns3 =\n  addressing_style = virtual\n');
    const { port } = new URL(server.url);
    const hosts = new Set<string>();
    const resolving: Http = ({ url: { host, pathname, search }, headers, ...rest }) => {
      hosts.add(host);
      const url = new URL(server.url + pathname + search);
      return nodeHttp({ ...rest, url, headers: { ...headers, host } });
    };
    const variables = {
      AWS_CONFIG_FILE,
      AWS_PROFILE: 'p',
      HOME: folder.path,
      AWS_ENDPOINT_URL_S3: `http://${DOMAIN}:${port}`,
    };
    const { store } = server.destination('s3://varve/hosted', variables, resolving);
    await store.put('a/b', Buffer.from('text'));
    ok(await server.destination('s3://varve/hosted').store.get('a/b'));
    strictEqual(`${await store.get('a/b')}`, 'text');
    deepStrictEqual(await Array.fromAsync(store.list('a/'), ({ name }) => name), ['a/b']);
    strictEqual(await store.expiryOf!('a/b'), undefined);
    await store.remove('a/b');
    strictEqual(await store.get('a/b'), undefined);
    deepStrictEqual([...hosts], [`varve.${DOMAIN}:${port}`]);
  },

  "a node evicts under the manual's rule, and names a rule that expires its objects": async (
    server,
  ) => {
    await server.createVersioned('tiers');
    const doomed =
      '<Filter><Prefix>doomed/</Prefix></Filter><Expiration><Days>900</Days></Expiration>';
    await server.setRules('tiers', { advised: RULES.advised, doomed });
    deepStrictEqual(await tierUntilSettled(server, 'kept'), { hasEvicted: true, problems: [] });
    const { hasEvicted, problems } = await tierUntilSettled(server, 'doomed');
    match(JSON.stringify(problems), /rule .{0,2}doomed/);
    strictEqual(hasEvicted, false);
  },
};

/** Runs a node until it has evicted records, or names a rule that forbids it. */
async function tierUntilSettled(server: S3Server, prefix: string) {
  const { store, variables } = server.destination(`s3://tiers/${prefix}`);
  await using site = ClusterProcesses.alone(...bucketOptions(store.location));
  site.node(1).variables = variables;
  await site.start(1);
  await using client = await site.connect();
  const admin = client.admin();
  const limits = { 'segment.bytes': 65_536, 'local.retention.ms': 0, 'retention.ms': -1 };
  await admin.createTopic({ name: 'long', configs: { 'remote.storage.enable': true, ...limits } });
  const producer = client.producer({ value: 'string' });
  for (let n = 0; n < 5; n++) await producer.send({ topic: 'long', value: '.'.repeat(40_000) });
  const status = async () => {
    const { partitions, problems } = await admin.describeTiers();
    return {
      hasEvicted: partitions.some(({ evictedTo }) => evictedTo > 0),
      problems: problems.filter((text) => text.includes('before their retention ends')),
    };
  };
  await until('the node has evicted, or names a rule', async () => {
    const { hasEvicted, problems } = await status();
    return hasEvicted || problems.length > 0;
  });
  return await status();
}

export const minioChecks: Checks = {
  'the lifecycle configuration gives the dates that MinIO announces, also without the header':
    async (minio) => {
      await fillRuledBucket(minio);
      const byRules = await expiriesOf(minio, async (request) => {
        const response = await nodeHttp(request);
        return { ...response, headers: { ...response.headers, 'x-amz-expiration': undefined } };
      });
      deepStrictEqual(
        byRules.map((each) => each?.rule),
        [undefined, 'days', 'date', undefined, 'size'],
      );
      // MinIO denies the call to a stranger, as to a user whose policy lacks it.
      const byHeader = await expiriesOf(minio, (request) =>
        nodeHttp(request.url.search === '' ? request : { ...request, headers: {} }),
      );
      deepStrictEqual(byRules, byHeader);
    },
};

export const cephChecks: Checks = {
  'Ceph deletes the objects that are said to expire soon, and no others': async (ceph) => {
    await fillRuledBucket(ceph);
    const soonMs = Date.now() + 10 * 86_400_000;
    const expiries = await expiriesOf(ceph, nodeHttp);
    // Ceph 16 drops the size from a filter, so what stays may depend on the version.
    const kept = NAMES.filter((_, at) => (expiries[at]?.atMs ?? soonMs) >= soonMs).sort();
    const { store } = ceph.destination('s3://ruled/a&b');
    const listed = () => Array.fromAsync(store.list(''), ({ name }) => name);
    ok(kept.includes('kept') && !kept.includes('days'));
    await until('the rules have run', async () => (await listed()).length <= kept.length, 120_000);
    deepStrictEqual(await listed(), kept);
  },
};
