import { expect, test } from 'vitest';
import { silentLogger } from '../../src/base/telemetry/logger.ts';
import { connect } from '../../src/client/main.ts';
import { startBroker, startCluster } from '../../src/testing/main.ts';
import { varve } from '../unit/cli/run-varve.ts';

const ANY = { expected: 'any' } as const;
const listing = {
  initial: [],
  apply: (list, event) => void list.push(event),
  snapshots: { every: 2, schema: 1 },
};

const commandsAt =
  (address: string) =>
  (line: string, input = '') =>
    varve(line.split(' '), { variables: { VARVE_BROKERS: address }, connect, input });

test('a lost partition of a store or table is not recreated, and nothing old matches a new topic', async () => {
  await using cluster = await startCluster({ nodes: 3, logger: silentLogger });
  await using client = await cluster.connect({ logger: silentLogger });
  const admin = client.admin();
  const run = commandsAt(cluster.addresses[0]);
  await admin.createEventStore('e', { snapshots: true });
  await admin.createTable('t');
  const partitions = ['e', 't'].map((topic) => ({ topic, partition: 0, replicaIds: [3] }));
  await admin.reassignPartitions({ partitions });
  const replicas = async () =>
    (await admin.describeTopics(['e', 't'])).map(({ partitions }) => partitions[0].replicaIds);
  await expect.poll(replicas, { timeout: 20_000 }).toEqual([[3], [3]]);
  const open = () => client.eventStore('e', { value: 'json' });
  const [store, table] = [open(), client.table('t', { value: 'json' })];
  const entity = store.entity(listing);
  const { version } = await entity.handle('k', () => ['old', 'old']);
  await expect.poll(async () => (await client.table('e.snapshots').get('k')).version).toBe(0);
  await table.put('gone', 'old');
  const view = await table.view();

  await cluster.kill(3);
  for (const [kind, topic] of [
    ['events', 'e'],
    ['table', 't'],
  ]) {
    const refused = await run(`partition recreate ${topic} 0 --yes`);
    expect(refused).toMatchObject({ code: 4, stderr: expect.stringContaining('delete the topic') });
    expect((await run(`topic delete ${topic} --yes`)).code).toBe(0);
    expect((await run(`${kind} create ${topic} --replication-factor 2 --yes`)).code).toBe(0);
  }
  await open().append('k', ['new', 'new'], ANY);
  await client.table('t', { value: 'json' }).put('gone', 'new');

  const outcomes = await Promise.allSettled([
    entity.load('k'),
    store.append('k', ['late'], { expected: version }),
    table.put('gone', 'late', { expected: 0 }),
    view.done,
  ]);
  expect(outcomes.map(({ reason }) => reason?.code)).toEqual(
    Array(4).fill('INCONSISTENT_TOPIC_ID'),
  );
  expect(() => view.get('gone')).toThrow();
  expect((await open().entity(listing).load('k')).state).toEqual(['new', 'new']);
});

test('a copy of a store has its events, ids and erasures, with versions and snapshots of its own', async () => {
  await using broker = await startBroker();
  await using client = await broker.connect();
  const run = commandsAt(broker.address);
  await run('events create from --snapshots --partitions 3');
  await run('events create to --snapshots --config allowed.writes=all');
  await run('topic alter to.snapshots --config allowed.writes=all');
  const [from, to] = ['from', 'to'].map((name) => client.eventStore(name, { value: 'json' }));
  for (const key of 'abcdef') await from.append(key, [1, 2], { expected: 'none', id: `id-${key}` });
  for (const key of 'abcdef') await from.append(key, [3], ANY);
  await from.erase('b');
  await from.append('b', ['again'], ANY);
  await from.entity(listing).load('c');
  const snapshots = client.table('from.snapshots', { value: 'json' });
  await expect.poll(async () => (await snapshots.get('c')).version).not.toBe('none');
  const { value: snapshot } = await snapshots.get('c');
  await snapshots.put('c', { ...snapshot, state: ['of the source'] });

  for (const suffix of ['', '.snapshots']) {
    const { stdout } = await run(`consume from${suffix} --until-end --format json`);
    expect((await run(`produce to${suffix} --format json`, stdout)).code).toBe(0);
  }
  const loadAll = (store) =>
    Promise.all([...'abcdef'].map((key) => store.entity(listing).load(key)));
  const [originals, copies] = [await loadAll(from), await loadAll(to)];
  expect(copies.map(({ state }) => `${state}`)).toEqual([
    '1,2,3',
    'again',
    ...Array(4).fill('1,2,3'),
  ]);
  expect(copies.map(({ version }) => version)).not.toEqual(originals.map(({ version }) => version));
  for (const key of 'acdef') {
    const repeat = await to.append(key, [1, 2], { expected: 'none', id: `id-${key}` });
    const [, second] = await Array.fromAsync(to.read(key));
    expect(repeat).toMatchObject({ duplicate: true, version: second.offset });
  }

  // The broker does not check the ids of a plain producer.
  const { stdout } = await run('consume from --until-end --format json');
  await run('produce to --format json', stdout);
  expect(`${(await to.entity(listing).load('a')).state}`).toBe('1,2,3,1,2,3');
});

test('the repeat of an append that a copy has split over batches gets its last version', async () => {
  await using broker = await startBroker();
  await using client = await broker.connect();
  await client.admin().createEventStore('to', { configs: { 'allowed.writes': 'all' } });
  const [producer, store] = [client.producer(), client.eventStore('to', { value: 'json' })];
  const copy = (value, id) =>
    producer.send({ topic: 'to', key: 'k', value, headers: id ? { 'varve-id': id } : {} });
  const repeat = async () => (await store.append('k', [1, 2, 3], { ...ANY, id: 'a' })).version;
  await copy('1', 'a');
  await copy('2');
  expect(await repeat()).toBe(1);
  await copy('3');
  await copy('not of that append');
  expect(await repeat()).toBe(2);
});
