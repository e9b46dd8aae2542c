import { deepStrictEqual } from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Client } from '../../src/client/main.ts';
import { READERS } from '../../test/conformance/kafka/access/fetch-sessions.ts';
import { startKafka } from '../../test/conformance/kafka/server.ts';
import { until } from '../../test/support/cluster-processes.ts';
import { batchOf, KafkaCaller, produceRequest } from '../../test/support/kafka-caller.ts';
import { KafkaFetcher } from '../../test/support/kafka-fetcher.ts';
import { codesIn, requestOf } from '../../test/support/kafka-rights.ts';
import { Workspace } from '../run/workspace.ts';
import { median } from '../system.ts';
import type { ClusterNodes } from './nodes.ts';
import type { Figures, Measure } from './versions.ts';
import { loopback } from './wires.ts';

const topic = 'idle';
const ALL = Array.from({ length: 1_000 }, (_, partition) => ({ topic, partition }));
const ADDRESS = `${loopback.host(1)}:9092`;
const NODE = { nodes: 1, settings: [`kafka.listeners=${ADDRESS}`] };
const FETCHES = 500;
const RECORDS = 1_500;
const RECORD_INTERVAL_MS = 20;

/** A Kafka consumer of 1,000 partitions, nearly all of which have nothing new. */
export const IDLE_PARTITIONS: Record<string, Measure> = {
  'empty-fetch': { ...NODE, run: emptyFetches },
  'java-latency': { ...NODE, run: besideKafka },
};

/** Creates the topic, and resolves when all its partitions are served. */
async function prepare(address: string) {
  const caller = new KafkaCaller(address);
  const fetcher = new KafkaFetcher(caller.ask.bind(caller));
  const shape = { numPartitions: ALL.length, replicationFactor: 1, assignments: [], configs: [] };
  await caller.ask('CreateTopics', 7, requestOf('CreateTopics', { name: topic, ...shape }));
  await until(
    'all partitions are served',
    async () => {
      const { partitions } = await fetcher.fetch(ALL, { sessionEpoch: -1 });
      return partitions.every(({ errorCode }) => errorCode === 0);
    },
    120_000,
  );
  return { caller, fetcher, [Symbol.dispose]: () => caller.close() };
}

/** Each fetch asks for a session, and waits in vain. */
async function emptyFetches(_: Client, nodes: ClusterNodes): Promise<Figures> {
  using connection = await prepare(ADDRESS);
  const { fetcher } = connection;
  let before = 0;
  for (let at = -FETCHES / 2; at < FETCHES; at++) {
    if (at === 0) before = nodes.cpuSeconds();
    const { errorCode } = await fetcher.fetch(fetcher.sessionId === 0 ? ALL : [], {
      maxWaitMs: 10,
    });
    deepStrictEqual(errorCode, 0);
  }
  return { "the node's µs for a fetch": ((nodes.cpuSeconds() - before) * 1e6) / FETCHES };
}

async function besideKafka(_: Client, __: ClusterNodes, isThisTree: boolean): Promise<Figures> {
  const own = { 'p50, ms': await javaLatency(ADDRESS) };
  if (!isThisTree) return own;
  await using stack = new AsyncDisposableStack();
  const { address } = await startKafka(stack.adopt(new Workspace(), (each) => each.close()));
  return { ...own, "Kafka's without fsync": await javaLatency(address) };
}

/** From a send to the line that the consumer prints, at up to 50 records a second. */
async function javaLatency(address: string): Promise<number> {
  using connection = await prepare(address);
  const { file, args } = await READERS['Java']!();
  const child = spawn(file, [...args, address, topic], { stdio: ['ignore', 'pipe', 'ignore'] });
  using _ = { [Symbol.dispose]: () => void child.kill('SIGKILL') };
  const latencies: number[] = [];
  createInterface({ input: child.stdout }).on('line', (line) => {
    if (line.startsWith('value ')) latencies.push(performance.now() - Number(line.slice(6)));
  });
  // The first round warms up, and gives each partition its first record.
  for (let at = 0; at < RECORDS; at++) {
    const request = produceRequest(
      topic,
      at % ALL.length,
      batchOf(`${performance.now()}`, Date.now()),
    );
    const [response] = await Promise.all([
      connection.caller.ask('Produce', 9, request),
      sleep(RECORD_INTERVAL_MS),
    ]);
    deepStrictEqual(codesIn(response), []);
  }
  await until('all records are read', () => latencies.length === RECORDS);
  return median(latencies.slice(ALL.length));
}
