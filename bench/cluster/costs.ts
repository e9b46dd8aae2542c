import { z } from 'zod';
import type { Client } from '../../src/client/main.ts';
import { OpenLoop } from '../load/open-loop.ts';
import { Saturation } from '../load/saturation.ts';
import { orderEvent } from '../load/service-events.ts';
import { IDLE_PARTITIONS } from './idle-partitions.ts';
import type { ClusterNodes } from './nodes.ts';
import type { Figures, Measure } from './versions.ts';

const topic = 'costs';
const events = Array.from({ length: 10_000 }, (_, id) => ({
  ...orderEvent(id, 0),
  trace: crypto.randomUUID(),
}));

export const COSTS: Record<string, Measure> = {
  lz4: { nodes: 1, run: (client, nodes) => decoding(client, nodes, 'lz4') },
  snappy: { nodes: 1, run: (client, nodes) => decoding(client, nodes, 'snappy') },
  linger: { nodes: 3, run: lingering },
  zod: { nodes: 1, run: validating },
  jobs: { nodes: 1, run: (client, nodes) => working(client, nodes, 200_000, {}) },
  'one-key': { nodes: 1, run: (client, nodes) => working(client, nodes, 20_000, { perKey: {} }) },
  ...IDLE_PARTITIONS,
};

export const costMeasures = (parts: readonly string[]): [string, Measure][] =>
  (parts.length > 0 ? parts : Object.keys(COSTS)).map((part) => {
    if (!Object.hasOwn(COSTS, part))
      throw new Error(`there is no part ${part}; give ${Object.keys(COSTS).join(', ')}`);
    return [part, COSTS[part]!];
  });

/** The µs of CPU for each of `count` events, after a warm-up with half as many. */
async function cpuPerEvent(
  count: number,
  cpuSeconds: () => number,
  send: (count: number) => Promise<unknown>,
): Promise<number> {
  await send(count / 2);
  const before = cpuSeconds();
  await send(count);
  return ((cpuSeconds() - before) * 1e6) / count;
}

function atFullSpeed<T>(values: readonly T[], send: (value: T) => Promise<unknown>) {
  let at = 0;
  return (count: number) =>
    new Saturation(() => send(values[at++ % values.length]!), 10_000).runThrough(count);
}

/** A leader decompresses each batch to check its records. */
async function decoding(
  client: Client,
  nodes: ClusterNodes,
  compression: 'lz4' | 'snappy',
): Promise<Figures> {
  await client.admin().createTopic({ name: topic, partitionCount: 1 });
  const producer = client.producer({ compression, batchBytes: 64 * 1024 });
  const values = events.map((event) => Buffer.from(JSON.stringify(event)));
  const send = atFullSpeed(values, (value) => producer.send({ topic, value }));
  return {
    "the node's ns for an event": 1_000 * (await cpuPerEvent(1e6, () => nodes.cpuSeconds(), send)),
  };
}

/** 500 events a second to 12 partitions. The other version has `lingerMs` alone. */
async function lingering(
  client: Client,
  nodes: ClusterNodes,
  isThisTree: boolean,
): Promise<Figures> {
  await client.admin().createTopic({ name: topic, partitionCount: 12 });
  const producer = client.producer({
    value: 'json',
    lingerMs: 100,
    ...(isThisTree && { alwaysLinger: true }),
  });
  const send = async (count: number): Promise<void> => {
    const sends: Promise<unknown>[] = [];
    await new OpenLoop(500, count / 500).run((at) =>
      sends.push(producer.send({ topic, key: `${at}`, value: events[at] })),
    );
    await Promise.all(sends);
  };
  return { "the nodes' µs for an event": await cpuPerEvent(3_000, () => nodes.cpuSeconds(), send) };
}

/** Jobs that do nothing, all with one key. */
async function working(
  client: Client,
  nodes: ClusterNodes,
  count: number,
  limits: { readonly perKey?: object },
): Promise<Figures> {
  await client.admin().createTopic({ name: topic, partitionCount: 1 });
  await client.admin().createQueue(topic, { topics: [topic], ...limits });
  const producer = client.producer({ key: 'string' });
  const send = atFullSpeed([new Uint8Array(100)], (value) =>
    producer.send({ topic, key: 'k', value }),
  );
  const work = async (jobs: number): Promise<void> => {
    await send(jobs);
    await using queue = client.queue(topic);
    let left = jobs;
    await new Promise<void>((resolve, reject) =>
      queue.run({ concurrency: 100 }, () => --left === 0 && resolve()).catch(reject),
    );
  };
  return { "the node's µs for a job": await cpuPerEvent(count, () => nodes.cpuSeconds(), work) };
}

async function validating(client: Client): Promise<Figures> {
  await client.admin().createTopic({ name: topic, partitionCount: 1 });
  const producer = client.producer({ value: schemaOf(events[0]) });
  const send = atFullSpeed(events, (value) => producer.send({ topic, value }));
  const cpuSeconds = (): number => (process.cpuUsage().user + process.cpuUsage().system) / 1e6;
  return { "the sender's µs for an event": await cpuPerEvent(200_000, cpuSeconds, send) };
}

function schemaOf(value: unknown): z.ZodType {
  if (Array.isArray(value)) return z.array(schemaOf(value[0]));
  if (typeof value !== 'object') return z[typeof value as 'string']();
  return z.object(
    Object.fromEntries(Object.entries(value!).map(([key, each]) => [key, schemaOf(each)])),
  );
}
