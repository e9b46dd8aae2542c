// Runs the manual's HAProxy configuration, and shows what fails without the two settings it stresses.
import { deepStrictEqual } from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { request } from 'node:https';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Client, connect } from '../../../src/client/main.ts';
import { ClusterProcesses, LONG_SESSIONS, until } from '../../support/cluster-processes.ts';
import { FEW_SHARDS } from '../../support/every-feature.ts';
import { example } from '../../support/examples.ts';
import { workThroughKills } from '../../support/one-address.ts';
import { freePort } from '../../support/ports.ts';
import { installOnce } from '../cache.ts';
import type { Suite } from '../check.ts';
import { librariesOf, unpackDebian } from '../kafka/debian-packages.ts';
import { Daemon, makeCertificates, owning } from './tools.ts';

const PACKAGES = ['haproxy', 'liblua5.3-0', 'libopentracing-c-wrapper0', 'libopentracing1'];
const CONFIG = example('src/manual/operating/one-address.md', 'HAProxy');
/** A node treats callers from this loopback address as another machine. */
const PROXY_HOST = '127.0.0.6';
const auth = { username: 'admin', password: crypto.randomUUID() };

interface Site extends AsyncDisposable {
  readonly folder: string;
  readonly cluster: ClusterProcesses;
}

interface RunningProxy extends AsyncDisposable {
  readonly daemon: Daemon;
  readonly client: Client;
  /** Calls `Take` over JSON as a new worker, and returns the values of its jobs. */
  take(queue: string, waitMs: number, signal?: AbortSignal): Promise<string[]>;
}

async function prepare(folder: string): Promise<Site> {
  await using stack = new AsyncDisposableStack();
  await makeCertificates(folder, ['varve.example.com', '127.0.0.1']);
  const [cert, key] = [`${folder}/server/tls.crt`, `${folder}/server/tls.key`];
  writeFileSync(`${folder}/haproxy.pem`, `${readFileSync(cert)}${readFileSync(key)}`);
  writeFileSync(`${folder}/access.json`, JSON.stringify({ users: { admin: auth.password } }));
  const settings = [
    `grpc.advertised.listener=127.0.0.1:${await freePort()}`,
    `grpc.tls.cert.file=${cert}`,
    `grpc.tls.key.file=${key}`,
    `access.file=${folder}/access.json`,
    `http.api.trusted.proxies=${PROXY_HOST}`,
    'access.mode=enforce',
    'super.users=User:admin',
  ].flatMap((each) => ['--set', each]);
  const cluster = stack.use(
    await ClusterProcesses.prepared([1, 2, 3], ...settings, ...LONG_SESSIONS, ...FEW_SHARDS),
  );
  for (const node of cluster.nodes.values()) {
    const listener = `127.0.0.1:${await freePort()}`;
    node.variables = { VARVE_HTTP_API_LISTENER: listener };
  }
  await cluster.start(1, 2, 3);
  return owning(stack, { folder, cluster });
}

async function startProxy({ folder, cluster }: Site, config: string): Promise<RunningProxy> {
  await using stack = new AsyncDisposableStack();
  const installed = await installOnce('haproxy', PACKAGES.join(), (target) =>
    unpackDebian(target, PACKAGES),
  );
  const [grpc, http] = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`];
  const node = (id: string) => cluster.node(Number(id));
  const local = config
    .replace('defaults', `global\n maxconn 200\ndefaults\n source ${PROXY_HOST}`)
    .replace('bind :9095', `bind ${grpc}`)
    .replace('bind :9096', `bind ${http}`)
    .replace(
      /varve-(\d):9095 check port 9644/g,
      (_, id) => `${node(id).address} check port ${node(id).httpAddress.split(':')[1]}`,
    )
    .replace(/varve-(\d):9096/g, (_, id) => node(id).variables['VARVE_HTTP_API_LISTENER']!)
    .replaceAll('/etc/varve', folder);
  writeFileSync(`${folder}/haproxy.cfg`, local);
  const libraries = `LD_LIBRARY_PATH=${librariesOf(installed).join(':')}`;
  const daemon = stack.use(
    new Daemon(['env', libraries, `${installed}/usr/sbin/haproxy`, '-f', `${folder}/haproxy.cfg`]),
  );
  const ca = readFileSync(`${folder}/client/ca.crt`);
  const open = () => connect({ brokers: [grpc], loadBalanced: true, tls: { ca }, auth });
  await daemon.ready(async () => (await open()).close());
  const take: RunningProxy['take'] = async (queue, waitMs, signal) => {
    const call = request(`https://${http}/varve.records.v1.RecordService/Take`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      auth: `${auth.username}:${auth.password}`,
      ca,
      signal,
    });
    const [response] = await once(call.end(JSON.stringify({ queue, waitMs })), 'response');
    const body = (await json(response)) as { jobs: { value: string }[] };
    deepStrictEqual(response.statusCode, 200, JSON.stringify(body));
    return body.jobs.map(({ value }) => value);
  };
  return owning(stack, { daemon, client: stack.use(await open()), take });
}

/** A worker disconnects while it waits, and then a job arrives. Returns what the next worker gets. */
async function takeAfterDisconnect(
  { client, take }: RunningProxy,
  name: string,
): Promise<string[]> {
  const admin = client.admin();
  await admin.createTopic({ name, partitionCount: 1 });
  await admin.createQueue(name, { topics: [name] });
  const worker = new AbortController();
  const abandoned = take(name, 20_000, worker.signal).catch(() => {});
  await until('the worker waits', async () => (await admin.listWorkers(name)).length > 0);
  worker.abort();
  await abandoned;
  // Without the option nothing reaches the node, so there is no event to wait for.
  await sleep(2_000);
  await client.producer().send({ topic: name, value: 'job' });
  return await take(name, 10_000);
}

export const haproxySuite: Suite<Site> = {
  name: 'The client through HAProxy',
  prepare,
  checks: {
    'a worker that has disconnected takes no job': async (site) => {
      await using proxy = await startProxy(site, CONFIG);
      deepStrictEqual(await takeAfterDisconnect(proxy, 'aborted'), ['job']);
    },
    'without abortonclose, it keeps the job from the next worker': async (site) => {
      await using proxy = await startProxy(site, CONFIG.replace('option abortonclose', 'no $&'));
      deepStrictEqual(await takeAfterDisconnect(proxy, 'left-open'), []);
    },
    'all kinds of clients go on while each node is killed once': async (site) => {
      await using proxy = await startProxy(site, CONFIG);
      await workThroughKills(site.cluster, proxy.client);
    },
  },
};
