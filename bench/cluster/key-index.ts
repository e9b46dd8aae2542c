import { globSync, mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { type Client, connect } from '../../src/client/main.ts';
import { EVENTS_OF_A_KEY } from '../event-scenarios.ts';
import { sleep, timedPart } from '../load/clock.ts';
import { keyName } from '../load/keys.ts';
import { residentBytes } from '../run/resident.ts';
import { median } from '../system.ts';
import { until } from './pause-loads.ts';
import { type LongestPause, ProbedNodes } from './probed-nodes.ts';

const topic = 'events';
const EVENT = new Uint8Array(100);
const SENT_AT_ONCE = 10_000;
/** Merges of key files and collections of garbage go on after the last write. */
const CALM_MS = 10_000;

/**
 * Measures what a key index costs: the same records go to a cluster without one, and to a cluster
 * with one.
 */
export async function runKeyIndex(folder: string, keys: number, rounds: number): Promise<number> {
  for (const isIndexed of [false, true]) {
    const own = join(folder, `${isIndexed}`);
    mkdirSync(own);
    console.log(isIndexed ? 'with key.index=events' : 'without an index');
    await measure(own, isIndexed, keys, rounds);
    rmSync(own, { recursive: true });
  }
  return 0;
}

async function measure(
  folder: string,
  isIndexed: boolean,
  keys: number,
  rounds: number,
): Promise<void> {
  const nodes = new ProbedNodes(folder);
  await using cleanup = new AsyncDisposableStack();
  cleanup.defer(() => nodes.close());
  await Promise.all(nodes.ids.map((id) => nodes.start(id)));
  const client = cleanup.use(await connect({ brokers: nodes.ids.map((id) => nodes.address(id)) }));
  if (isIndexed)
    await client.admin().createEventStore(topic, { configs: { 'allowed.writes': 'all' } });
  else await client.admin().createTopic({ name: topic, partitionCount: 1 });

  const filling = timedPart();
  await fill(client, keys);
  await sleep(CALM_MS);
  const pause = nodes.longestPauseSince(filling().fromUs);
  const megabytes = nodes.ids.map((id) => (residentBytes(nodes.pid(id)) / 1e6).toFixed(0));
  console.log(`  ${keys * EVENTS_OF_A_KEY} records of ${keys} keys: ${describePause(pause)}`);
  console.log(`  resident memory of the nodes: ${megabytes.join(', ')} MB`);

  const times: number[] = [];
  for (let round = 0; round < rounds; round++) {
    times.push(await failoverMs(nodes, client, isIndexed, keyName(round)));
  }
  const [middle, least, most] = [median(times), Math.min(...times), Math.max(...times)].map((ms) =>
    ms.toFixed(0),
  );
  console.log(`  from kill -9 of the leader to the next write: ${middle} ms (${least} to ${most})`);

  if (isIndexed) console.log(`  rebuild: ${await rebuild(nodes, client, folder)}`);
}

async function fill(client: Client, keys: number): Promise<void> {
  await using producer = client.producer({ key: 'string' });
  for (let from = 0; from < keys * EVENTS_OF_A_KEY; from += SENT_AT_ONCE) {
    const send = (at: number) =>
      producer.send({ topic, key: keyName((from + at) % keys), value: EVENT });
    await Promise.all(Array.from({ length: SENT_AT_ONCE }, (_, at) => send(at)));
  }
}

/**
 * With an index the write is an append with an expected version, so the new leader must look up the
 * key.
 */
async function failoverMs(
  nodes: ProbedNodes,
  client: Client,
  isIndexed: boolean,
  key: string,
): Promise<number> {
  await using producer = client.producer({ key: 'string', lingerMs: 0 });
  const store = client.eventStore(topic);
  const write = async (expected: number | 'any'): Promise<number> =>
    isIndexed
      ? (await store.append(key, [EVENT], { expected })).version
      : (await producer.send({ topic, key, value: EVENT })).offset;

  const leaderId = await leaderWhenInSync(client);
  const version = await write('any');
  const end = timedPart();
  await nodes.end(leaderId, 'SIGKILL');
  await write(version);
  const { seconds } = end();
  await nodes.start(leaderId);
  return seconds * 1_000;
}

/** Deletes the key files of a follower, and waits until it has read its whole log again. */
async function rebuild(nodes: ProbedNodes, client: Client, folder: string): Promise<string> {
  const leaderId = await leaderWhenInSync(client);
  const id = nodes.ids.find((each) => each !== leaderId)!;
  const entries = await gauge(nodes, id, 'varve_log_key_index_entries');
  await nodes.end(id, 'SIGTERM');
  const files = globSync(join(folder, `node-${id}`, `${topic}-0`, '**', '*.keys'));
  if (files.length === 0) throw new Error(`node ${id} has no key files`);
  for (const file of files) rmSync(file);

  await nodes.start(id);
  const end = timedPart();
  await until('rebuilt', async () => {
    if ((await gauge(nodes, id, 'varve_log_key_index_entries')) < entries) return false;
    return (await gauge(nodes, id, 'varve_log_key_indexes_loading')) === 0;
  });
  const { fromUs, seconds } = end();
  return `${seconds.toFixed(1)} s, ${describePause(nodes.longestPauseSince(fromUs))}`;
}

async function leaderWhenInSync(client: Client): Promise<number> {
  const partition = async () => (await client.admin().describeTopic(topic)).partitions[0]!;
  await until('in sync', async () => (await partition()).isrIds.length === 3);
  await sleep(3_000);
  return (await partition()).leaderId;
}

async function gauge(nodes: ProbedNodes, id: number, name: string): Promise<number> {
  const text = await (await fetch(`http://${nodes.httpAddress(id)}/metrics`)).text();
  const value = new RegExp(`^${name}(?:{.*})? (.+)$`, 'm').exec(text)?.[1];
  if (value === undefined) throw new Error(`node ${id} has no metric ${name}`);
  return Number(value);
}

const describePause = ({ longestMs, mostCpuMs }: LongestPause): string =>
  `longest pause ${longestMs.toFixed(0)} ms, most CPU in a pause ${mostCpuMs.toFixed(0)} ms`;
