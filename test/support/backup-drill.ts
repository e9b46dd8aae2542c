import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Store } from '../../src/base/object-store/store.ts';
import type { Client } from '../../src/client/main.ts';
import { Archive } from '../../src/features/backup/archive.ts';
import { startCluster } from '../../src/testing/main.ts';
import { until } from './cluster-processes.ts';
import { type Finished, finished, varveWith } from './processes.ts';

const strings = { key: 'string', value: 'string' } as const;
const topics = { bulk: 2, in: 2, out: 2, accounts: 'events' } as const;
const KEYS = ['ann', 'bob', 'eve'];
/** The brokers share an event loop with the load, on a machine that may be busy. */
const settings = {
  'broker.session.timeout.ms': '10000',
  'offsets.commit.timeout.ms': '10000',
  'controller.quorum.election.timeout.ms': '2000',
};

/** Where the backups go, for the command and for the drill. */
export interface Destination {
  readonly store: Store;
  readonly variables: Readonly<Record<string, string>>;
}

/**
 * Backs up a cluster under load, destroys it, restores it, and compares all. The commands are
 * processes, and the first backup and the first restore are killed halfway.
 */
export async function backupDrill({ store, variables }: Destination): Promise<void> {
  const start = (verb: string, ...args: readonly string[]) =>
    varveWith(variables, ['backup', verb, store.location, ...args]);
  const json = async (verb: string, ...args: readonly string[]) => {
    const { code, stdout, stderr } = withoutWaits(await finished(start(verb, ...args, '--json')));
    assert.equal(code, 0, stderr);
    const result = JSON.parse(stdout);
    const warnings = verb === 'restore' ? result.plan.warnings : [];
    assert.equal(stderr, warnings.map((text) => `warning: ${text}\n`).join(''));
    return result;
  };
  const killWhen = async (verb: string, brokers: string[], isHalfway: () => Promise<boolean>) => {
    const child = start(verb, '--brokers', brokers.join(), '--rate', '512KiB');
    const ended = finished(child);
    try {
      await until(`${verb} is halfway`, async () => child.exitCode !== null || (await isHalfway()));
    } finally {
      child.kill('SIGKILL');
    }
    const { code, stdout, stderr } = await ended;
    assert.equal(code, null, stderr);
    assert.match(stdout, verb === 'restore' ? /^plan: / : /^$/);
  };

  const original = await backUpUnderLoad(async (brokers) => {
    await killWhen('create', brokers, async () => {
      const unfinished = JSON.stringify((await new Archive(store).unfinished('create')) ?? {});
      return (unfinished.match(/"bytes":\d{6}/g) ?? []).length >= 3;
    });
    assertNames(await finished(start('list')), 'has no complete backup');
    const create = () => json('create', '--brokers', brokers.join());
    const first = await create();
    assert.ok(first.copiedBytes < first.bytes - 1e6, 'the backup goes on after the kill');
    return create;
  });
  assert.ok(original.second.copiedBytes < original.second.bytes / 4, 'the second backup is small');

  await using cluster = await startCluster({ settings });
  await using client = await cluster.connect();
  const brokers = ['--brokers', cluster.addresses.join()];
  await killWhen('restore', cluster.addresses, async () => {
    const [bulk] = await client.admin().describeTopics(['bulk']);
    return bulk!.error === undefined && (await sleep(2_500, true));
  });
  assert.equal((await client.admin().describeTopic('bulk')).restore?.isRunning, true);
  assert.equal((await json('restore', ...brokers)).id, original.second.id);
  await compare(client, original, (group) => cluster.caughtUp(group, { timeoutMs: 60_000 }));

  await json('prune', '--keep', '1');
  assert.deepEqual(await json('verify'), { whole: [original.second.id], damage: [] });
  const files = (await Array.fromAsync(store.list(`data/${original.bulkId}/`))).map(
    ({ name }) => name,
  );
  const manifest = JSON.stringify(await new Archive(store).manifest(original.second.id));
  const [flipped, missing] = files.filter((name) =>
    manifest.includes(`"crc":${Number.parseInt(name.slice(-12, -4), 16)}`),
  );
  const restoreBulk = () =>
    finished(start('restore', ...brokers, '--topic', 'bulk', '--as', 'copy'));
  const bytes = (await store.get(flipped!))!;
  bytes[bytes.length >> 1]! ^= 1;
  await store.put(flipped!, bytes);
  assertNames(await restoreBulk(), `${flipped} fails its checksum`);
  assert.equal((await client.admin().describeTopic('copy')).restore?.isRunning, true);
  await store.remove(missing!);
  assertNames(await restoreBulk(), `${missing} is missing`);
  assertNames(
    await finished(start('verify')),
    `${flipped} fails its checksum`,
    `${missing} is missing`,
  );
}

/** On a busy machine a command may have to wait for the cluster, and says so. */
const withoutWaits = (result: Finished): Finished => ({
  ...result,
  stderr: result.stderr.replace(/^warning: .*; the command tries again .*\n/gm, ''),
});

function assertNames({ code, stdout, stderr }: Finished, ...texts: readonly string[]): void {
  assert.equal(code, 1);
  for (const text of texts) assert.ok((stdout + stderr).includes(text), stdout + stderr);
}

interface Backup {
  readonly id: string;
  readonly bytes: number;
  readonly copiedBytes: number;
}

/** @param backUpFirst makes the first backup, and returns how to make another */
async function backUpUnderLoad(backUpFirst: (brokers: string[]) => Promise<() => Promise<Backup>>) {
  await using cluster = await startCluster({ topics, settings });
  await using client = await cluster.connect();
  await client.admin().createQueue('workers', { topics: ['in'] });
  const producer = client.producer(strings);
  for (let n = 0; n < 80; n++)
    await producer.send({ topic: 'bulk', partition: n % 2, value: `${n}`.padEnd(100_000) });
  let isOver = false;
  const repeat = async (step: (n: number) => Promise<unknown>) => {
    for (let n = 0; !isOver; n++) await Promise.all([step(n), sleep(10)]);
  };
  const accounts = client.eventStore('accounts', { value: 'string' });
  const writing = Promise.all([
    repeat((n) => producer.send({ topic: 'in', partition: n % 2, value: `${n}` })),
    repeat((n) => accounts.append(KEYS[n % KEYS.length]!, [`${n}`], { expected: 'any' })),
  ]);
  writing.catch(() => {});
  const readers = startReaders(client);
  try {
    const backUp = await backUpFirst(cluster.addresses);
    await until('all have worked', async () => (await progressOf(client)).every((sum) => sum > 0));
    const before = {
      progress: await progressOf(client),
      records: await contentOf(client),
      jobs: readers.jobs.size,
    };
    const second = await backUp();
    isOver = true;
    await writing;
    const bulkId = (await client.admin().describeTopic('bulk')).topicId;
    return { second, before, bulkId, records: await contentOf(client), jobs: readers.jobs };
  } finally {
    isOver = true;
    await Promise.allSettled([writing]);
    await readers.stop();
  }
}

/** A group, a queue, and a pipeline that writes each record of `in` to both partitions of `out`. */
function startReaders(client: Client) {
  const jobs = new Set<string>();
  const member = client.consumer({ group: 'readers', topics: ['in'], commitIntervalMs: 20 });
  const queue = client.queue('workers', strings);
  const pipeline = client.pipeline(
    { group: 'pipeline', topics: ['in'], commitIntervalMs: 20, ...strings },
    ({ value }, out) => {
      for (const partition of [0, 1]) out.send({ topic: 'out', partition, value });
    },
  );
  const running = Promise.all([
    member.run(() => {}),
    queue.run(({ value }) => void jobs.add(value!)),
    pipeline,
  ]);
  running.catch(() => {});
  return {
    jobs,
    stop: () => Promise.all([member.close(), queue.close(), pipeline.stop(), running]),
  };
}

async function offsetsOf(client: Client, group: string): Promise<number[]> {
  const described = await client
    .admin()
    .describeGroup(group)
    .catch(() => ({ partitions: [] }));
  return [0, 1].map((at) =>
    Math.max(0, described.partitions.find(({ partition }) => partition === at)?.offset ?? 0),
  );
}

const progressOf = async (client: Client): Promise<number[]> => [
  ...(await offsetsOf(client, 'readers')),
  ...(await offsetsOf(client, 'pipeline')),
];

interface Stored {
  readonly offset: number;
  readonly timestampMs: number;
  readonly key: string | null;
  readonly value: string | null;
}

/** By `TOPIC-PARTITION`. */
async function contentOf(client: Client): Promise<Record<string, Stored[]>> {
  const content: Record<string, Stored[]> = {};
  await using consumer = client.consumer({
    topics: Object.keys(topics),
    from: 'earliest',
    until: 'end',
    ...strings,
  });
  for await (const { topic, partition, offset, timestampMs, key, value } of consumer) {
    content[`${topic}-${partition}`] ??= [];
    content[`${topic}-${partition}`]!.push({ offset, timestampMs, key, value });
  }
  return content;
}

async function compare(
  client: Client,
  original: Awaited<ReturnType<typeof backUpUnderLoad>>,
  caughtUp: (group: string) => Promise<void>,
): Promise<void> {
  const content = await contentOf(client);
  const valuesOf = (records: readonly Stored[]) => records.map(({ value }) => value!).sort();
  for (const [name, records] of Object.entries(original.records)) {
    const { length } = content[name]!;
    assert.ok(
      length >= original.before.records[name]!.length,
      `${name} has all that was there before the backup`,
    );
    assert.deepEqual(content[name], records.slice(0, length));
  }
  const inputs = [content['in-0']!, content['in-1']!];
  const progress = await progressOf(client);
  for (const [at, offset] of progress.entries())
    assert.ok(
      offset >= original.before.progress[at]! && offset <= inputs[at % 2]!.length,
      'an offset is wrong',
    );
  const committed = valuesOf(inputs.flatMap((records, at) => records.slice(0, progress[2 + at])));
  for (const name of ['out-0', 'out-1']) assert.deepEqual(valuesOf(content[name]!), committed);
  for (const key of KEYS) {
    const expected = content['accounts-0']!.findLast((each) => each.key === key)!.offset;
    await client.eventStore('accounts').append(key, ['more'], { expected });
  }

  // All go on where they were.
  const readers = startReaders(client);
  try {
    await caughtUp('pipeline');
    await until(
      'the queue is empty',
      async () => (await client.admin().describeQueue('workers')).oldestMs === null,
    );
  } finally {
    await readers.stop();
  }
  const all = valuesOf(inputs.flat());
  assert.deepEqual(valuesOf((await contentOf(client))['out-1']!), all);
  assert.deepEqual(
    all.filter((job) => !original.jobs.has(job) && !readers.jobs.has(job)),
    [],
  );
  assert.ok(
    readers.jobs.size <= all.length - original.before.jobs / 2,
    'finished jobs stay finished',
  );
}
