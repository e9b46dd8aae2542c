import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, readFileSync } from 'node:fs';
import { afterEach, expect, test, vi } from 'vitest';
import { type Client, connect } from '../../src/client/main.ts';
import { NEWEST_LEVEL } from '../../src/model/features.ts';
import { ClusterProcesses, LONG_SESSIONS, until } from '../support/cluster-processes.ts';
import { command } from '../support/command.ts';
import {
  ANN,
  changeReminders,
  checkEveryFeature,
  FEW_SHARDS,
  finishEveryFeature,
  REMINDER_DELAY_MS,
  snapshotOf,
  useEveryFeature,
  valuesOf,
} from '../support/every-feature.ts';
import { allEvicted, bucketOptions, checkLevel6 } from '../support/level-6-features.ts';
import { checkLevel7 } from '../support/level-7-features.ts';
import { finished, TemporaryFolder, varveWith } from '../support/processes.ts';
import { releasedClient, releasedProgram } from '../support/released-program.ts';
import { archiveOf } from './directory-content.ts';

const OPTIONS = [...FEW_SHARDS, ...LONG_SESSIONS];
const LEVELS = { ef47f196: 5, d656a34e: 6, '458f3644': 7 } as const;
type Release = keyof typeof LEVELS;
const RELEASES = Object.keys(LEVELS) as Release[];
const realNow = Date.now;

afterEach(() => {
  Date.now = realNow;
  vi.unstubAllEnvs();
});

/** Sets the wall clock of this process, and of those that it starts. */
function setClock(nowMs: number): void {
  const aheadMs = nowMs - realNow();
  Date.now = () => realNow() + aheadMs;
  const code = `const { now } = Date; Date.now = () => now() + ${aheadMs};`;
  vi.stubEnv('NODE_OPTIONS', `--import data:text/javascript,${encodeURIComponent(code)}`);
}

/** Goes back to the time of the fixture, when its schedules and its deleted topic still wait. */
function unpack(release: Release): TemporaryFolder {
  const folder = new TemporaryFolder();
  const { path } = folder;
  execFileSync('tar', ['-xzf', archiveOf(`every-feature-v${LEVELS[release]}`), '-C', path]);
  setClock(JSON.parse(readFileSync(`${path}/fixture.json`, 'utf8')).madeMs + 60_000);
  return folder;
}

function optionsWith(bucket: string): string[] {
  mkdirSync(bucket, { recursive: true });
  return [...OPTIONS, ...bucketOptions(bucket)];
}

async function checkFixture(client: Client, release: Release): Promise<void> {
  await checkEveryFeature(client);
  if (LEVELS[release] >= 6) await checkLevel6(client);
  if (LEVELS[release] >= 7) await checkLevel7(client);
}

async function expectBucketInUse(cluster: ClusterProcesses, client: Client): Promise<void> {
  // All nodes have new addresses.
  await cluster.ask(1, 'tier', 'adopt');
  await client.producer().send({ topic: 'history', value: 'new' });
  await allEvicted(client);
  for (const topic of ['history', 'archive']) await cluster.ask(1, 'tier', 'verify', topic);
  expect((await valuesOf(client, 'history')).slice(29)).toEqual(['record 29', 'new']);
}

async function expectOnlyKeptReminders(cluster: ClusterProcesses): Promise<void> {
  await Promise.all([...cluster.nodes.values()].map((node) => node.kill()));
  setClock(Date.now() + 2 * REMINDER_DELAY_MS);
  await cluster.start(...cluster.nodes.keys());
  await using client = await cluster.connect();
  // Each shard delivers these after all that was due before.
  const lasts = Array.from({ length: 16 }, (_, n) => ({
    topic: 'reminders',
    id: `${n}`,
    value: 'last',
    delayMs: 1,
  }));
  const producer = client.producer();
  await Promise.all(lasts.map((last) => producer.schedule(last)));
  const arrived = async (isLast: boolean) =>
    (await valuesOf(client, 'reminders')).filter((value) => (value === 'last') === isLast);
  await until('all have arrived', async () => (await arrived(true)).length === lasts.length);
  expect(await arrived(false)).toEqual(['new early', 'new', 'kept']);
}

test.each(
  RELEASES.flatMap((release) => ['killed', 'cluster'].map((name) => [release, name] as const)),
)('the data of release %s (%s) is whole before and after the upgrade', async (release, name) => {
  using fixture = unpack(release);
  const options = optionsWith(`${fixture.path}/${name}-bucket`);
  await using cluster =
    name === 'killed'
      ? ClusterProcesses.alone(...options)
      : await ClusterProcesses.prepared([1, 2, 3], ...options);
  cpSync(`${fixture.path}/${name}`, cluster.folder.path, { recursive: true });
  await cluster.start(...cluster.nodes.keys());
  await using client = await connect({ brokers: [cluster.node(1).address], auth: ANN });
  const admin = client.admin();
  expect((await admin.describeCaller()).principal).toBe('User:ann');
  await checkFixture(client, release);
  await changeReminders(client, ' early');
  expect(await cluster.ask(1, 'cluster', 'upgrade')).toMatch(
    new RegExp([...new Set([LEVELS[release], NEWEST_LEVEL])].join('.*'), 's'),
  );
  await checkFixture(client, release);
  if (LEVELS[release] >= 6) await expectBucketInUse(cluster, client);
  expect([await snapshotOf(client, 'ann'), await snapshotOf(client, 'erased')]).toEqual([70, 0]);
  await until(
    'no transaction is open',
    async () => (await admin.listOpenTransactions()).transactions.length === 0,
  );
  await finishEveryFeature(client);
  await admin.undeleteTopic('deleted');
  expect(await valuesOf(client, 'deleted')).toEqual(['comes back']);
  await client.close();
  await expectOnlyKeptReminders(cluster);
});

test.each(RELEASES)('a backup of release %s is restored whole', async (release) => {
  using fixture = unpack(release);
  await using cluster = ClusterProcesses.alone(...optionsWith(`${fixture.path}/new-bucket`));
  await cluster.start(1);
  await cluster.ask(1, 'backup', 'restore', `${fixture.path}/backup`);
  await using client = await cluster.connect();
  await checkFixture(client, release);
  await changeReminders(client, ' early');
  await finishEveryFeature(client);
  await client.close();
  await expectOnlyKeptReminders(cluster);
});

test.each(RELEASES)(
  'a node of release %s works beside new ones, and goes on with all that they wrote',
  async (release) => {
    await using cluster = await ClusterProcesses.prepared([1, 2, 3], ...OPTIONS);
    const released = releasedProgram(cluster.folder.path, release);
    const restart = async (ids: number[], program?: string): Promise<void> => {
      await Promise.all(ids.map((id) => cluster.node(id).kill()));
      for (const id of ids) cluster.node(id).program = program;
      await cluster.start(...ids);
    };
    await restart([1, 2, 3], released);
    await restart([1, 2]);
    {
      await using client = await cluster.connect();
      await until('a new node is the controller', async () => {
        await cluster.try(1, 'quorum', 'transfer', '1');
        return (await client.admin().describeQuorum()).leaderId === 1;
      });
      await useEveryFeature(client);
      await checkEveryFeature(client);
      await changeReminders(client, ' early');
      const { code } = await cluster.try(1, 'cluster', 'upgrade');
      expect(code === 0).toBe(LEVELS[release] === NEWEST_LEVEL);
      expect((await client.admin().describeTopic('wallets')).partitions[0].isrIds).toContain(3);
    }
    await restart([1, 2], released);
    await using client = await cluster.connect();
    await checkEveryFeature(client);
    await finishEveryFeature(client);
  },
);

test('a backup of a node of release ef47f196 is loose, and that release backs up a new node', async () => {
  await using cluster = ClusterProcesses.alone(...OPTIONS);
  const [node, folder] = [cluster.node(1), cluster.folder.path];
  const released = releasedProgram(folder, 'ef47f196');
  node.program = released;
  await cluster.start(1);
  {
    await using client = await cluster.connect();
    await useEveryFeature(client);
  }
  expect(await cluster.try(1, 'backup', 'create', `${folder}/by-new`)).toMatchObject({
    code: 0,
    stderr: expect.stringContaining('could not fix one moment: that needs metadata.version 6'),
  });
  await node.stop();
  node.program = undefined;
  await cluster.start(1);
  const backUp = () =>
    finished(
      varveWith(
        {},
        ['backup', 'create', `${folder}/by-released`, '--brokers', node.address],
        released,
      ),
    );
  expect(await backUp()).toMatchObject({ code: 0, stderr: '' });
  await cluster.ask(1, 'cluster', 'upgrade');
  await cluster.ask(1, 'topic', 'create', 'deleted');
  await cluster.ask(1, 'topic', 'delete', 'deleted');
  expect(await backUp()).toMatchObject({ code: 0, stderr: '' });
  expect(await command(['backup', 'verify', `${folder}/by-released`])).toMatchObject({ code: 0 });
  await using fresh = ClusterProcesses.alone(...OPTIONS);
  await fresh.start(1);
  const restore = [
    'backup',
    'restore',
    `${folder}/by-released`,
    '--brokers',
    fresh.node(1).address,
  ];
  expect(await finished(varveWith({}, restore, released))).toMatchObject({ code: 0 });
  await using client = await fresh.connect();
  await checkEveryFeature(client);
});

test.each(RELEASES)(
  'the client of release %s uses every feature of a new node',
  async (release) => {
    await using cluster = ClusterProcesses.alone(...OPTIONS);
    releasedProgram(cluster.folder.path, release);
    await cluster.start(1);
    const released = releasedClient(cluster.folder.path);
    await using client = await released.connect({ brokers: [cluster.node(1).address] });
    await useEveryFeature(client);
    await checkEveryFeature(client);
    await finishEveryFeature(client);
  },
);

test.each(RELEASES.filter((release) => LEVELS[release] < 7))(
  'a node of release %s never ignores a deduplication id',
  async (release) => {
    await using cluster = ClusterProcesses.alone(...OPTIONS);
    cluster.node(1).program = releasedProgram(cluster.folder.path, release);
    await cluster.start(1);
    await using client = await cluster.connect();
    const producer = client.producer();
    const send = (topic: string) =>
      producer.send({ topic, key: 'k', value: 'v', deduplicationId: 'id' });
    for (const name of ['none', 'lookup', 'events'])
      await client.admin().createTopic({ name, configs: { 'key.index': name } });
    for (const topic of ['none', 'lookup']) {
      await expect(send(topic)).rejects.toThrow('needs metadata.version 7');
      expect(await valuesOf(client, topic)).toEqual([]);
    }
    for (const duplicate of [false, true])
      expect(await send('events')).toMatchObject({ offset: 0, duplicate });
  },
);

test('the upgrade carries an erasure of release ef47f196 to the dead letters that it has left', async () => {
  await using cluster = ClusterProcesses.alone(...OPTIONS, '--set', 'log.cleaner.backoff.ms=100');
  const node = cluster.node(1);
  node.program = releasedProgram(cluster.folder.path, 'ef47f196');
  await cluster.start(1);
  {
    await using client = await cluster.connect();
    const admin = client.admin();
    await admin.createEventStore('s');
    await admin.createQueue('q', { topics: ['s'] });
    void client.queue('q').run((job) => job.value !== null && job.reject('no'));
    const store = client.eventStore('s');
    for (const key of ['erased', 'kept']) await store.append(key, [key], { expected: 'none' });
    await until('both are dead', async () => (await admin.describeQueue('q')).dead === 2);
    await store.erase('erased');
  }
  await node.kill();
  node.program = undefined;
  await cluster.start(1);
  await cluster.ask(1, 'cluster', 'upgrade');
  await using client = await cluster.connect();
  const letters = async () => new Set(await valuesOf(client, 'q.dead-letters'));
  await until('one is left', async () => (await letters()).size < 2);
  expect(await letters()).toEqual(new Set(['kept']));
});
