import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { readFileSync } from 'node:fs';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import type { Client, Producer, SendOptions } from '../../src/client/main.ts';
import { sleep } from '../load/clock.ts';
import { median } from '../system.ts';
import type { Figures, Measure } from './versions.ts';

const MIB = 1024 ** 2;
const TEXT = { key: 'string', value: 'string' } as const;
const WINDOW = { 'deduplication.window.ms': '1d' };

type Send = (
  producer: Producer<'string', 'string'>,
  key: string,
  options: SendOptions,
) => Promise<unknown>;

const value = 'x'.repeat(1_000);
const SENDS: Record<string, Send> = {
  plain: (producer, key, options) => producer.send({ topic: 't', key, value }, options),
  'with ids': (producer, key, options) =>
    producer.send({ topic: 't', key, value, deduplicationId: key }, options),
  scheduled: (producer, key, options) =>
    producer.schedule({ topic: 't', key, value, delayMs: 60_000 }, options),
};

async function liveMib(): Promise<number> {
  setFlagsFromString('--expose-gc');
  for (let round = 0; round < 3; round++, await sleep(100)) runInNewContext('gc')();
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return (heapUsed + arrayBuffers) / MIB;
}

/** With the cluster away, a service gives up 1,000 sends of 1 kB a second, each after 200 ms. */
const outage = (send: Send, seconds: number): Measure => ({
  nodes: 1,
  async run(client, nodes) {
    await client.admin().createTopic({ name: 't', partitionCount: 12, configs: WINDOW });
    const producer = client.producer(TEXT);
    await send(producer, 'first', {});
    await nodes.close();
    const [beforeMib, cpu, startMs] = [await liveMib(), process.cpuUsage(), performance.now()];
    for (let count = 0; count < seconds * 1_000; await sleep(10))
      for (; count < performance.now() - startMs; count++)
        send(producer, `${count}`, { signal: AbortSignal.timeout(200) }).catch(() => {});
    const { user, system } = process.cpuUsage(cpu);
    const mib = (await liveMib()) - beforeMib;
    await producer.close({ signal: AbortSignal.abort() });
    return { 'live MiB': mib, '% of a core': (user + system) / seconds / 1e4 };
  },
});

/** 5,000 writes at once to distinct keys, and to one. */
const oneKey: Measure = {
  nodes: 3,
  async run(client) {
    const admin = client.admin();
    await admin.createTopic({ name: 't', partitionCount: 1, configs: WINDOW });
    await admin.createEventStore('events');
    const [producer, store] = [client.producer(TEXT), client.eventStore('events', TEXT)];
    const writes = {
      'sends with ids': (key: string, id: string) =>
        producer.send({ topic: 't', key, value: id, deduplicationId: id }),
      appends: (key: string, id: string) =>
        store.append(key, [id], { expected: 'any', timeoutMs: 120_000 }),
    };
    const figures: Figures = {};
    for (const [name, write] of Object.entries(writes)) {
      const timed = async (round: string, keyOf: (at: number) => string): Promise<number> => {
        const startMs = performance.now();
        await Promise.all(
          Array.from({ length: 5_000 }, (_, at) => write(keyOf(at), `${round}${at}`)),
        );
        return performance.now() - startMs;
      };
      await timed('warm', String);
      figures[`${name}, distinct keys, ms`] = await timed('many', String);
      figures[`${name}, one key, ms`] = await timed('one', () => 'large');
    }
    return figures;
  },
};

/** The latency of a partition, alone and while one without a leader has filled the buffer. */
const besideLeaderless: Measure = {
  nodes: 3,
  async run(client, nodes) {
    const admin = client.admin();
    await admin.createTopic({ name: 't', partitionCount: 3, replicationFactor: 1 });
    const { partitions } = await admin.describeTopic('t');
    const [healthy, lost] = [1, 3].map((id) =>
      partitions.findIndex(({ leaderId }) => leaderId === id),
    );
    const producer = client.producer(TEXT);
    const send = (partition: number | undefined, options?: SendOptions) =>
      producer.send({ topic: 't', partition: partition!, value }, options).catch(() => {});
    const p50 = async (): Promise<number> => {
      const times: number[] = [];
      for (const endMs = performance.now() + 3_000; performance.now() < endMs; await sleep(2)) {
        const startMs = performance.now();
        await send(healthy, { signal: AbortSignal.timeout(1_000) });
        times.push(1_000 * (performance.now() - startMs));
      }
      return median(times);
    };
    await nodes.end(3, 'SIGKILL');
    await p50();
    const usual = await p50();
    for (let count = 0; count < 40_000; count++) void send(lost);
    const beside = await p50();
    await producer.close({ signal: AbortSignal.abort() });
    return { 'usual p50, µs': usual, 'p50 beside it, µs': beside };
  },
};

/** Services that each have a consumer and a worker, and nothing to do. */
const idleClients = (count: number): Measure => ({
  nodes: 3,
  settings: [`max.connections=${10 * count}`, `max.connections.per.ip=${10 * count}`],
  async run(client, nodes, _, connect) {
    await client.admin().createTopic({ name: 't', partitionCount: 3 });
    await client.admin().createQueue('q', { topics: ['t'] });
    const brokers = nodes.ids.map((id) => nodes.address(id));
    const clients: Client[] = [];
    while (clients.length < count) {
      const service = await connect({ brokers });
      clients.push(service);
      Array.fromAsync(service.consumer({ topics: ['t'] })).catch(() => {});
      service
        .queue('q')
        .run(() => {})
        .catch(() => {});
    }
    await sleep(20_000);
    let calls = 0;
    const onCall = (): void => void calls++;
    const [cpuSeconds, seconds] = [nodes.cpuSeconds(), 30];
    subscribe('http2.client.stream.created', onCall);
    await sleep(seconds * 1_000);
    unsubscribe('http2.client.stream.created', onCall);
    const rssOf = (id: number): number =>
      Number(/VmRSS:\s*(\d+)/.exec(readFileSync(`/proc/${nodes.pid(id)}/status`, 'utf8'))![1]) /
      1024;
    const figures = {
      'calls a second': calls / seconds,
      'all nodes, % of a core': (100 * (nodes.cpuSeconds() - cpuSeconds)) / seconds,
      'largest RSS of a node, MiB': Math.max(...nodes.ids.map(rssOf)),
    };
    await Promise.all(clients.map((each) => each.close({ signal: AbortSignal.abort() })));
    return figures;
  },
});

export const WAITING_PARTS = ['outage', 'one-key', 'leaderless', 'idle-clients'];

/** @param share scales the length of the outage and the number of clients */
export function waitingMeasures(parts: readonly string[], share: number): [string, Measure][] {
  const [seconds, clients] = [Math.ceil(120 * share), Math.ceil(2_000 * share)];
  const byPart: Record<string, [string, Measure][]> = {
    outage: Object.entries(SENDS).map(([kind, send]) => [
      `an outage of ${seconds} s, ${kind}`,
      outage(send, seconds),
    ]),
    'one-key': [['5,000 writes', oneKey]],
    leaderless: [['a healthy partition beside one without a leader', besideLeaderless]],
    'idle-clients': [[`${clients} idle clients`, idleClients(clients)]],
  };
  return (parts.length > 0 ? parts : WAITING_PARTS).flatMap((part) => {
    if (byPart[part] === undefined)
      throw new Error(`${part} is none of ${WAITING_PARTS.join(', ')}`);
    return byPart[part];
  });
}
