import { writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { type Client, VarveError } from '../../src/client/main.ts';
import { ClusterProcesses, LONG_SESSIONS, until } from '../support/cluster-processes.ts';
import { effort } from '../support/effort.ts';
import { example } from '../support/examples.ts';
import { finished, varve } from '../support/processes.ts';

const EVENTS = effort(200_000, 20_000);
const KEYS = 50;

let cluster: ClusterProcesses;
let client: Client;

beforeAll(async () => {
  cluster = await ClusterProcesses.started([1, 2, 3], ...LONG_SESSIONS);
  client = await cluster.connect();
});

afterAll(async () => {
  await client?.close();
  await cluster?.[Symbol.asyncDispose]();
});

const ask = (line: string) => cluster.ask(1, ...line.split(' '));

function start(line: string) {
  const brokers = [...cluster.nodes.values()].map(({ address }) => address).join();
  const child = varve(...line.split(' '), '--brokers', brokers);
  onTestFinished(() => void child.kill('SIGKILL'));
  return { child, ended: finished(child) };
}

async function hasEvents(topic: string): Promise<boolean> {
  const [found] = await client.admin().describeTopics([topic]);
  if (found!.error !== undefined) return false;
  await using consumer = client.consumer({ topics: [topic], from: 'earliest', until: 'end' });
  for await (const _ of consumer) return true;
  return false;
}

/** The numbers of each key's events. */
async function histories(topic: string): Promise<Record<string, number[]>> {
  const strings = { key: 'string', value: 'string' } as const;
  const all: Record<string, number[]> = {};
  await using reader = client.consumer({
    topics: [topic],
    from: 'earliest',
    until: 'end',
    ...strings,
  });
  for await (const { key, value } of reader) {
    all[key!] ??= [];
    all[key!]!.push(Number(value));
  }
  return all;
}

/** Appends until the store is closed, and notes what was acknowledged. */
async function write(key: string, acknowledged: number[]): Promise<void> {
  const store = client.eventStore('old', { value: 'string' });
  for (;;) {
    const id = `${acknowledged.length}`;
    try {
      await store.append(key, [id], { expected: 'any', id });
      acknowledged.push(Number(id));
    } catch (error) {
      if (!VarveError.is(error)) throw error;
      if (error.code === 'POLICY_VIOLATION') return;
    }
  }
}

test('an import and a copy go on after kill -9 of the command and of a broker, under writers', {
  timeout: 300_000,
}, async () => {
  const owed: Record<string, number[]> = {};
  const lines = Array.from({ length: EVENTS }, (_, at) => {
    const key = `k${at % KEYS}`;
    owed[key] ??= [];
    owed[key].push(at);
    const timestamp = Date.UTC(2020, 0) + at;
    return `${JSON.stringify({ key, value: `${at}`.padEnd(600), id: at, timestamp })}\n`;
  });
  const first = start('events import old --partitions 2');
  first.child.stdin!.on('error', () => {}).write(lines.slice(0, -1).join(''));
  await until('the import has stored events', () => hasEvents('old'));
  first.child.kill('SIGKILL');
  await first.ended;
  writeFileSync(`${cluster.folder.path}/events`, lines.join(''));
  expect(await ask(`events import old --file ${cluster.folder.path}/events --json`)).toContain(
    `"events":${EVENTS},`,
  );

  const writers = ['a', 'b', 'c'].map((key) => {
    owed[key] = [];
    return write(key, owed[key]);
  });
  const killed = start('events copy old new --partitions 3 --keep-open');
  await until('the copy has stored events', () => hasEvents('new'));
  killed.child.kill('SIGKILL');
  await killed.ended;
  const { leaderId } = (await client.admin().describeTopic('new')).partitions[0]!;
  const copies = [0, 1].map(() => start('events copy old new'));
  await new Promise((resolve) => copies[0]!.child.stderr!.once('data', resolve));
  await cluster.node(leaderId).kill();
  for (const { ended } of copies) expect(await ended).toMatchObject({ code: 0 });
  await Promise.all(writers);
  await cluster.bringBack(leaderId, client);
  expect(await histories('new')).toEqual(owed);
});

test('a store whose offsets begin high is backed up, restored and moved', {
  timeout: 120_000,
}, async () => {
  const { path } = cluster.folder;
  writeFileSync(`${path}/one`, '{"key":"k","value":"1","id":"first"}');
  await ask(`events import high --file ${path}/one --above 6000000000 --replication-factor 1`);
  await ask(`backup create ${path}/backups`);
  await ask(`backup restore ${path}/backups --topic high --as restored`);
  for (const topic of ['high', 'restored']) {
    const described = async () => (await client.admin().describeTopic(topic)).partitions[0]!;
    const replicaIds = [((await described()).leaderId % 3) + 1];
    await client.admin().reassignPartitions({ partitions: [{ topic, partition: 0, replicaIds }] });
    await until(
      'it has moved',
      async () => `${(await described()).replicaIds}` === `${replicaIds}`,
    );
    await cluster.node(replicaIds[0]!).kill();
    await cluster.bringBack(replicaIds[0]!, client);
    const store = client.eventStore(topic, { value: 'string' });
    const repeat = await store.append('k', ['1'], { expected: 'none', id: 'first' });
    expect(repeat).toMatchObject({ duplicate: true, version: 7e9 });
    await store.append('k', ['2'], { expected: 7e9 });
    expect(await histories(topic)).toEqual({ k: [1, 2] });
  }
});

test('the commands of the guide run', { timeout: 120_000 }, async () => {
  await ask('events create wallets');
  await ask('events create accounts');
  await ask('events append wallets ann 5 --expected none');
  const script = [
    example('src/manual/guides/move-a-store.md', 'Copy a store'),
    example('src/manual/guides/move-a-store.md', 'Export and import'),
  ].join('');
  for (const line of script
    .replaceAll('wallets.jsonl', `${cluster.folder.path}/$&`)
    .match(/.+/g)!) {
    const [words, file] = line.replace('varve ', '').split(' > ');
    const output = await ask(words!);
    if (file !== undefined) writeFileSync(file, output);
  }
  expect(await histories('wallets-3')).toEqual({ ann: [5] });
});
