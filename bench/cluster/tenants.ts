import { readFileSync } from 'node:fs';
import type { Client } from '../../src/client/main.ts';
import { sleep } from '../load/clock.ts';
import type { ClusterNodes } from './nodes.ts';

const BACKLOG = 500_000;
const TENANTS = 1_000;
const RATE = 2;
const RATE_SECONDS = 20;
const LATER_JOBS = 20;
const JOBS_PER_SEND = 5_000;
const VALUE = new Uint8Array(100);

/** Limits per key: the wait behind another tenant's backlog, its memory, and many tenants' rates. */
export async function tenants(
  nodes: ClusterNodes,
  client: Client,
  scale: number,
): Promise<boolean> {
  const isFair = await behindBacklog(nodes, client, Math.ceil(BACKLOG * scale));
  return (await rates(client, Math.ceil(TENANTS * scale))) && isFair;
}

async function send(client: Client, topic: string, count: number, keyOf: (n: number) => string) {
  await using producer = client.producer({ key: 'string' });
  for (let sent = 0; sent < count; sent += JOBS_PER_SEND) {
    const length = Math.min(JOBS_PER_SEND, count - sent);
    await producer.sendBatch(
      Array.from({ length }, (_, n) => ({ topic, key: keyOf(sent + n), value: VALUE })),
    );
  }
}

async function behindBacklog(nodes: ClusterNodes, client: Client, backlog: number) {
  const topic = 'backlog';
  await client.admin().createTopic({ name: topic, partitionCount: 1 });
  await client.admin().createQueue(topic, { topics: [topic], perKey: { concurrency: 3 } });
  await send(client, topic, backlog, () => 'large');
  await using producer = client.producer({ key: 'string' });
  await using queue = client.queue(topic, { key: 'string' });
  let started = Promise.withResolvers<number>();
  void queue.run({ concurrency: 10 }, ({ key }) =>
    key === 'large' ? sleep(100) : started.resolve(performance.now()),
  );
  const waitMs = async (): Promise<number> => {
    started = Promise.withResolvers();
    const sentMs = performance.now();
    await producer.send({ topic, key: 'small', value: VALUE });
    return Math.round((await started.promise) - sentMs);
  };
  const firstMs = await waitMs();
  let laterMs = 0;
  for (let n = 0; n < LATER_JOBS; n++) laterMs = Math.max(laterMs, await waitMs());
  console.log(
    `behind ${backlog} jobs of one tenant, another's first job starts after ${firstMs} ms (aim: 5000), ${LATER_JOBS} later ones within ${laterMs} ms (aim: 100)`,
  );
  const before = residentMb(nodes);
  await send(client, topic, 9 * backlog, () => 'large');
  await waitMs();
  console.log(
    `MB of the nodes: ${before} with that backlog, ${residentMb(nodes)} with ten times as much`,
  );
  return firstMs <= 5_000 && laterMs <= 100;
}

const residentMb = (nodes: ClusterNodes): string =>
  nodes.ids
    .map((id) => /VmRSS:\s*(\d+)/.exec(readFileSync(`/proc/${nodes.pid(id)}/status`, 'utf8'))![1])
    .map((kb) => Math.round(Number(kb) / 1_024))
    .join(', ');

async function rates(client: Client, count: number): Promise<boolean> {
  const topic = 'tenants';
  await client.admin().createTopic({ name: topic, partitionCount: 3 });
  await client.admin().createQueue(topic, { topics: [topic], perKey: { rate: { jobs: RATE } } });
  await send(client, topic, 2 * RATE * RATE_SECONDS * count, (n) => `${n % count}`);
  const starts = Array.from({ length: count }, (): number[] => []);
  await using queue = client.queue(topic, { key: 'string' });
  void queue.run({ concurrency: 200 }, ({ key }) => starts[Number(key)]!.push(performance.now()));
  await sleep((RATE_SECONDS + 5) * 1_000);
  const reached = starts.map(
    (times) => times.filter((ms) => ms < times[0]! + RATE_SECONDS * 1_000).length / RATE_SECONDS,
  );
  console.log(
    `${count} tenants with a rate of ${RATE}: from ${Math.min(...reached)} to ${Math.max(...reached)} a second`,
  );
  return reached.every((rate) => Math.abs(rate - RATE) <= RATE / 10);
}
