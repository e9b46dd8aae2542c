import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import type { Browser, BrowserContextOptions, Page } from 'playwright-core';
import { outcomesOf } from '../../../src/client/admin/failed-items.ts';
import { type Client, connect } from '../../../src/client/main.ts';
import { ClusterProcesses, LONG_SESSIONS, until } from '../../support/cluster-processes.ts';
import { launchBrowser } from './browser.ts';

export const pem = (name: string): string =>
  fileURLToPath(new URL(`../../fixtures/tls/${name}`, import.meta.url));

/** Both listeners ask for certificates, of two authorities, and the console has none of its own. */
export const WITH_CERTIFICATES: Readonly<Record<string, string>> = {
  'grpc.tls.cert.file': pem('server.crt'),
  'grpc.tls.key.file': pem('server.key'),
  'grpc.tls.client.ca.file': pem('ca.crt'),
  'peer.tls.cert.file': pem('node.crt'),
  'peer.tls.key.file': pem('node.key'),
  'peer.tls.ca.file': pem('nodes-ca.crt'),
};

const SETTINGS = {
  ...WITH_CERTIFICATES,
  'console.enable': 'true',
  'offsets.topic.num.partitions': '6',
};

export const PHONE: BrowserContextOptions = {
  viewport: { width: 375, height: 760 },
  isMobile: true,
  hasTouch: true,
};

/** Every page, by the fragment of its URL. */
export const PAGES: Readonly<Record<string, string>> = {
  cluster: 'cluster',
  broker: 'broker?name=2',
  'broker-settings': 'broker?name=2&tab=settings',
  topics: 'topics',
  messages: 'topic?name=orders',
  partitions: 'topic?name=orders&tab=partitions',
  settings: 'topic?name=orders&tab=settings',
  groups: 'groups',
  group: 'group?name=billing',
  queues: 'queues',
  queue: 'queue?name=mailers',
  jobs: 'queue?name=mailers&tab=waiting',
  'queue-settings': 'queue?name=mailers&tab=settings',
};

export const GROUPS: readonly string[] = [
  'analytics',
  'billing',
  'fraud-check',
  'mailer',
  'search-index',
  'shipping',
];

/** Three nodes with TLS, a client and a browser. The console of node 3 is read-only. */
export interface Scene extends AsyncDisposable {
  readonly cluster: ClusterProcesses;
  readonly client: Client;
  readonly browser: Browser;
}

/** @param program of the nodes; the sources if it is left out */
export async function startScene(program?: string): Promise<Scene> {
  await using stack = new AsyncDisposableStack();
  const browser = stack.use(await launchBrowser());
  const options = Object.entries(SETTINGS).flatMap(([key, value]) => ['--set', `${key}=${value}`]);
  const cluster = stack.use(
    await ClusterProcesses.prepared([1, 2, 3], ...options, ...LONG_SESSIONS),
  );
  for (const [id, node] of cluster.nodes) {
    node.program = program;
    node.variables = { VARVE_BROKER_RACK: `zone-${id}`, VARVE_CONSOLE_READ_ONLY: `${id === 3}` };
  }
  await cluster.start(1, 2, 3);
  const [ca, cert, key] = ['ca.crt', 'client.crt', 'client.key'].map((name) =>
    readFileSync(pem(name)),
  );
  const client = stack.use(
    await connect({ brokers: [cluster.node(1).address], tls: { ca: ca!, cert: cert!, key: key! } }),
  );
  const admin = client.admin();
  await admin.createTopic({ name: 'orders', partitionCount: 6, configs: { 'retention.ms': -1 } });
  for (const group of GROUPS) await createGroup(client, group, 'orders');
  await createQueue(client, 'mailers', 'mail', ['the mailbox is full', 'no such domain']);
  const owned = stack.move();
  return { cluster, client, browser, [Symbol.asyncDispose]: () => owned.disposeAsync() };
}

/** Sends the orders with the numbers from `from` to below `to`. */
export async function sendOrders(
  client: Client,
  from: number,
  to: number,
  timeOf: (id: number) => number = Date.now,
): Promise<void> {
  await using producer = client.producer({ key: 'string', value: 'json' });
  const send = (id: number) =>
    producer.send({
      topic: 'orders',
      key: `order-${id}`,
      value: {
        id,
        status: ['paid', 'packed', 'shipped'][id % 3],
        total: ((id * 7919) % 20_000) / 100,
        items: [{ sku: `A-${id % 977}`, count: 1 + (id % 4) }],
      },
      headers: { source: 'checkout' },
      timestampMs: timeOf(id),
    });
  for (let at = from; at < to; at += 10_000) {
    await Promise.all(Array.from({ length: Math.min(10_000, to - at) }, (_, i) => send(at + i)));
  }
}

/** Uses a page. Fails also if the page throws, breaks its content policy or asks another host. */
export async function visit(
  { browser, cluster }: Scene,
  place: string,
  use: (page: Page) => Promise<unknown>,
  { node = 1, ...options }: BrowserContextOptions & { readonly node?: number } = {},
): Promise<void> {
  await using page = await browser.newPage({ timezoneId: 'UTC', ...options });
  const base = `http://${cluster.node(node).httpAddress}/`;
  const faults: string[] = [];
  page.setDefaultTimeout(60_000);
  page.on('pageerror', (error) => faults.push(`${error.stack}`));
  page.on(
    'console',
    (line) => /Content.Security|Trusted/.test(line.text()) && faults.push(line.text()),
  );
  page.on('request', (request) => request.url().startsWith(base) || faults.push(request.url()));
  await page.goto(`${base}#/${place}`);
  await use(page).catch(async (error: Error) => {
    faults.push(`${error.stack}`, (await page.textContent('body'))!.slice(-1500));
  });
  assert.ok(faults.length === 0, faults.join('\n'));
}

/** Makes a queue on a new topic, with a dead letter for each error. Three more jobs wait. */
export async function createQueue(
  client: Client,
  name: string,
  topic: string,
  errors: readonly string[],
): Promise<void> {
  const admin = client.admin();
  await admin.createTopic({ name: topic, partitionCount: 1 });
  await admin.createQueue(name, { topics: [topic] });
  await using producer = client.producer({ value: 'json' });
  const send = (count: number) =>
    producer.sendBatch(
      Array.from({ length: count }, (_, id) => ({
        topic,
        value: { to: `user-${id}@example.com` },
      })),
    );
  await send(errors.length);
  for await (const job of client.queue(name)) {
    await job.reject(errors[job.offset]);
    if (job.offset === errors.length - 1) break;
  }
  await send(3);
  await until(
    'the jobs are dead',
    async () => (await admin.describeQueue(name)).dead === errors.length,
  );
}

/** Gives a group offsets at the start of a topic. */
export const createGroup = (client: Client, group: string, topic: string): Promise<void> =>
  until('all leaders know the topic', async () => {
    const outcomes = await outcomesOf(
      client.admin().resetGroupOffsets(group, [{ topic, to: 'earliest' }]),
    );
    return outcomes.every(({ error }) => error === undefined);
  });

/** Makes a topic whose three partitions of 1.9 MiB all lie on broker 1. */
export async function createLopsided(client: Client): Promise<void> {
  const [admin, topic] = [client.admin(), 'lopsided'];
  await admin.createTopic({ name: topic, partitionCount: 3 });
  await admin.reassignPartitions({
    partitions: [0, 1, 2].map((partition) => ({ topic, partition, replicaIds: [1] })),
  });
  await using producer = client.producer({ compression: 'none' });
  const value = Buffer.alloc(50_000);
  for (let at = 0; at < 120; at++) await producer.send({ topic, partition: at % 3, value });
}
