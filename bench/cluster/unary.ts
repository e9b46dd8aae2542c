import { fork } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { nodeEnv } from '../../src/base/env/node-env.ts';
import { recordMethods } from '../../src/base/rpc/api/record-service.ts';
import { GrpcTransport } from '../../src/base/rpc/grpc/grpc-transport.ts';
import { call, type Method } from '../../src/base/rpc/method.ts';
import type { Channel } from '../../src/base/rpc/transport.ts';
import { type Client, connect } from '../../src/client/main.ts';
import { readCpuSeconds } from '../run/cpu-watch.ts';
import { residentBytes } from '../run/resident.ts';
import { ClusterNodes, ENTRY } from './nodes.ts';
import { loopback } from './wires.ts';

const PER_CALL = 500;
const RECORDS = 300_000;
const POLLS = 1_000;
const POLLS_PER_CONNECTION = 50;
const { send, read, consume, take } = recordMethods;
const value = Buffer.alloc(100, 'x');
const keys = Array.from({ length: PER_CALL }, (_, at) => Buffer.from(`key-${at}`));
const newRecords = keys.map((key) => ({
  key,
  value,
  headers: [],
  timestampMs: 0,
  delayMs: 0,
  atMs: 0,
  scheduleId: '',
}));

const ask = <Request, Response>(
  channel: Channel,
  method: Method<Request, Response>,
  fields: Partial<Request>,
): Promise<Response> =>
  call(
    channel,
    method,
    { ...method.request.decode(new Uint8Array()), ...fields },
    { timeoutMs: 60_000 },
  );
const dial = (address: string): Channel =>
  new GrpcTransport({ onUnexpectedError: console.error }, nodeEnv()).connect(address, {
    maxMessageBytes: 4 * 1024 * 1024,
  });
const median = (values: readonly number[]): number =>
  values.toSorted((a, b) => a - b)[values.length >> 1]!;
const together = <T>(count: number, work: (at: number) => Promise<T>): Promise<T[]> =>
  Promise.all(Array.from({ length: count }, (_, at) => work(at)));

/** The calls of `RecordService` beside the client. Each caller stays with one node. */
export async function runUnary(
  folder: string,
  parts: readonly string[],
  rounds: number,
): Promise<number> {
  const file = join(folder, 'heap');
  const probe = new URL(`heap-probe.ts?${new URLSearchParams({ file })}`, import.meta.url);
  const nodes = new ClusterNodes(folder, [1, 2, 3], loopback, {
    program: ['--expose-gc', '--import', probe.href, ENTRY],
  });
  await using _nodes = { [Symbol.asyncDispose]: () => nodes.close() };
  await Promise.all(nodes.ids.map((id) => nodes.start(id)));
  await using client = await connect({ brokers: nodes.ids.map((id) => nodes.address(id)) });
  if (parts.length === 0 || parts.includes('rates')) await compare(nodes, client, rounds);
  if (parts.length === 0 || parts.includes('polls')) await idlePolls(nodes, client, file);
  return 0;
}

async function compare(nodes: ClusterNodes, client: Client, rounds: number): Promise<void> {
  const channels = nodes.ids.map((id) => dial(nodes.address(id)));
  const bareServer = fork(new URL('bare-server.ts', import.meta.url), [`${PER_CALL}`]);
  const bare = dial((await once(bareServer, 'message'))[0]);
  const producer = client.producer();
  const rows = new Map<string, [unary: number, own: number][]>();
  // The first round warms up.
  for (let round = 0; round <= rounds; round++) {
    const topic = `round-${round}`;
    await client.admin().createTopic({ name: topic, partitionCount: 6 });
    const senders = [
      unarySender(channels, topic),
      async (_: number, count: number) => {
        const records = keys.slice(0, count).map((key) => ({ topic, key, value }));
        return () => producer.sendBatch(records);
      },
    ];
    const readers = [unaryReader(channels, topic), ownReader(client, topic)];
    const bareReaders = [unaryReader([bare], topic), readers[1]];
    const measures: Record<string, (side: number) => Promise<number>> = {
      'Send, 1 caller, records/s': (side) => sendRate(senders[side]!, 1),
      'Send, 6 callers, records/s': (side) => sendRate(senders[side]!, 6),
      'Consume, 1 group, records/s': (side) => readRate(readers[side]!, 1),
      'Consume at a bare server, records/s': (side) => readRate(bareReaders[side]!, 1),
      'Consume, 3 groups, records/s': (side) => readRate(readers[side]!, 3),
      'Send of one record, p50 in µs': (side) => latency(senders[side]!),
    };
    for (const [name, measure] of Object.entries(measures))
      rows.set(name, [...(rows.get(name) ?? []), [await measure(0), await measure(1)]]);
    await client.admin().deleteTopic(topic, { purge: true });
  }
  for (const [name, [, ...pairs]] of rows) {
    const [unary, own] = [0, 1].map((side) => Math.round(median(pairs.map((pair) => pair[side]!))));
    const ratios = pairs.map(([a, b]) => a / b);
    const [usual, least, most] = [median(ratios), Math.min(...ratios), Math.max(...ratios)].map(
      (ratio) => ratio.toFixed(2),
    );
    console.log(`${name}: ${unary}, the client ${own}, ratio ${usual} (${least} to ${most})`);
  }
  await Promise.all([...channels, bare].map((channel) => channel.close()));
  bareServer.disconnect();
}

/** Makes the function with which one caller sends `count` records. */
type Sender = (caller: number, count: number) => Promise<() => Promise<unknown>>;
/** Reads all records as a new group, and calls back at the first and after the last. */
type Reader = (caller: number, group: string, mark: () => void) => Promise<void>;

const unarySender =
  (channels: readonly Channel[], topic: string): Sender =>
  async (caller, count) => {
    const channel = channels[caller % channels.length]!;
    const records = newRecords.slice(0, count);
    let id = (await ask(channel, send, { topic })).nextId;
    return async () => {
      id = (await ask(channel, send, { topic, id, records })).nextId;
    };
  };

const unaryReader =
  (channels: readonly Channel[], topic: string): Reader =>
  async (caller, group, mark) => {
    const request = { group, topics: [topic], limit: PER_CALL, cursor: '' };
    for (let count = 0; count < 2 * RECORDS;) {
      const { records, cursor } = await ask(channels[caller]!, consume, request);
      if (count === 0) mark();
      count += records.length;
      request.cursor = cursor;
    }
    mark();
    await ask(channels[caller]!, consume, { ...request, leave: true });
  };

const ownReader =
  (client: Client, topic: string): Reader =>
  async (_, group, mark) => {
    await using consumer = client.consumer({ group, topics: [topic] });
    let count = 0;
    for await (const _record of consumer) {
      if (count++ === 0) mark();
      if (count === 2 * RECORDS) return mark();
    }
  };

async function sendRate(sender: Sender, callers: number): Promise<number> {
  const fromMs = performance.now();
  await together(callers, async (caller) => {
    const sendSome = await sender(caller, PER_CALL);
    for (let sent = 0; sent < RECORDS / callers; sent += PER_CALL) await sendSome();
  });
  return (1000 * RECORDS) / (performance.now() - fromMs);
}

async function readRate(reader: Reader, groups: number): Promise<number> {
  const marks: number[] = [];
  await together(groups, (caller) =>
    reader(caller, crypto.randomUUID(), () => marks.push(performance.now())),
  );
  return (1000 * groups * 2 * RECORDS) / (marks.at(-1)! - marks[0]!);
}

/** The nodes take turns, so two of three calls need a hop to the leader. */
async function latency(sender: Sender): Promise<number> {
  const senders = await together(3, (caller) => sender(caller, 1));
  const times: number[] = [];
  for (let at = 0; at < 900; at++) {
    const fromMs = performance.now();
    await senders[at % senders.length]!();
    times.push(1000 * (performance.now() - fromMs));
  }
  return median(times);
}

async function liveBytes(nodes: ClusterNodes, file: string): Promise<number> {
  writeFileSync(file, '');
  nodes.signal(1, 'SIGUSR2');
  while (nodes.isRunning(1) && readFileSync(file).length === 0) await sleep(50);
  return Number(readFileSync(file, 'utf8'));
}

async function idlePolls(nodes: ClusterNodes, client: Client, file: string): Promise<void> {
  const [topic, waitMs] = ['idle', 20_000];
  await client.admin().createTopic({ name: topic, partitionCount: 6 });
  await client.admin().createQueue('jobs', { topics: [topic] });
  const kinds: Record<
    string,
    (channel: Channel, cursor: string, at: number) => Promise<{ cursor: string }>
  > = {
    Read: (channel, cursor) => ask(channel, read, { topic, cursor, waitMs }),
    Consume: (channel, cursor, at) =>
      ask(channel, consume, { group: `idle-${at >> 1}`, topics: [topic], cursor, waitMs }),
    Take: (channel, cursor) => ask(channel, take, { queue: 'jobs', cursor, waitMs }),
  };
  for (const [name, poll] of Object.entries(kinds)) {
    // A heap that has grown before would hide the cost.
    await nodes.end(1, 'SIGTERM');
    await nodes.start(1);
    await sleep(3_000);
    await client.admin().electLeaders();
    const channels = Array.from({ length: POLLS / POLLS_PER_CONNECTION }, () =>
      dial(nodes.address(1)),
    );
    await ask(channels[0]!, read, { topic });
    const pid = nodes.pid(1);
    const memory = async (): Promise<number[]> => [
      residentBytes(pid),
      await liveBytes(nodes, file),
    ];
    const before = await memory();
    // A node that is busy with the first polls may be too slow to accept further connections.
    for (const channel of channels) await ask(channel, read, { topic });
    const polling = together(POLLS, async (at) => {
      await sleep(10 * at);
      for (let cursor = ''; ;)
        ({ cursor } = await poll(channels[at % channels.length]!, cursor, at));
    });
    await Promise.race([polling, sleep(15_000)]);
    const cpuBefore = readCpuSeconds(pid);
    await Promise.race([polling, sleep(waitMs)]);
    const cores = (1000 * (readCpuSeconds(pid) - cpuBefore)) / waitMs;
    const [resident, live] = (await memory()).map((bytes, at) =>
      Math.round((bytes - before[at]!) / 1e6),
    );
    console.log(
      `${POLLS} idle calls of ${name} at one node: ${resident} MB more resident, ${live} MB more live, ${cores.toFixed(2)} cores`,
    );
    await Promise.all(channels.map((channel) => channel.close()));
  }
}
