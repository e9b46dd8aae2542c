import { expect, test } from 'vitest';
import { Archive } from '../../../../../../src/features/backup/archive.ts';
import { Cluster } from '../../../../../../src/features/backup/cluster.ts';
import { createBackup } from '../../../../../../src/features/backup/create.ts';
import { restoreBackup } from '../../../../../../src/features/backup/restore.ts';
import { Transfer } from '../../../../../../src/features/backup/transfer.ts';
import { hostOf } from '../../../../../support/server-cluster.ts';
import { MemoryStore } from '../../../backup/backup-world.ts';
import { erasureWorld } from './erasure-world.ts';

async function withDeadSecret(spec = {}, nodes = 1) {
  const world = await erasureWorld(spec, nodes);
  await world.append('b', 'other key');
  await world.append('a', 'SECRET');
  await world.rejectAll();
  return world;
}

test('erased events leave the dead letters on all replicas, and nothing else does', async () => {
  const world = await withDeadSecret({}, 3);
  await world.send(['other topic'], { key: 'a' });
  await world.erase('a');
  await world.append('a', 'later');
  await world.rejectAll();
  await world.passDeadline();
  for (const id of [1, 2, 3]) expect(await world.secretFiles(id)).toEqual([]);
  expect(await world.letters()).toEqual(['later', 'other key', 'other topic']);
  expect((await world.counts()).dead).toBe(3);
  expect(await world.run(world.admin.redrive('q'))).toBe(3);
  expect(world.warnings()).toEqual([expect.stringContaining('1 dead in queue q')]);
});

test('they leave the redriven jobs, and the part of the dead letters that the redrive has deleted', async () => {
  const world = await withDeadSecret();
  await world.run(world.admin.redrive('q'));
  await world.erase('a');
  await world.passDeadline();
  expect(await world.secretFiles()).toEqual([]);
  const { seen } = world.work();
  await world.pass(1_000);
  expect(seen.sort()).toEqual(['null#1', 'other key#1']);
});

test('they leave the dead letters of a deleted queue, and those of a queue that has read them', async () => {
  const world = await withDeadSecret();
  await world.run(world.admin.createQueue('watch', { topics: ['q.dead-letters'] }));
  await world.rejectAll('watch');
  await world.run(world.admin.deleteQueue('q', { force: true }));
  await world.erase('a');
  await world.passDeadline();
  expect(await world.secretFiles()).toEqual([]);
  expect(await world.letters('watch')).toEqual(['other key']);
});

test.each([false, true])(
  'a purge waits for a replica that is down with erased events; forced: %s',
  async (isForced) => {
    const world = await withDeadSecret({}, 3);
    const { run, admin } = world;
    await world.cluster.killNode(3);
    await world.pass(3_000);
    await world.erase('a');
    await run(admin.deleteTopic('s', { purge: true }));
    expect(world.warnings().at(-1)).toContain('until broker 3 has checked them');
    expect(await world.letters()).toEqual(['other key']);
    if (isForced) await run(admin.purgeTopic('s'));
    await world.cluster.startNode(3);
    await world.passDeadline();
    expect(await run(admin.listDeletedTopics())).toEqual([]);
    for (const id of [1, 2, 3]) expect(await world.secretFiles(id)).toEqual([]);
  },
);

/** A follower has had its pass, and cannot copy the erased event that its leader still has. */
async function withFollowerBehind() {
  const world = await erasureWorld({}, 3);
  const { cluster, pass } = world;
  const { controllerId } = await world.run(world.admin.describeCluster());
  const [leader, follower] = [1, 2, 3].filter((id) => id !== controllerId);
  await cluster.move('s', 0, controllerId, leader);
  await cluster.move('q.dead-letters', 0, leader, controllerId);
  await cluster.move('q.dead-letters', 0, leader, controllerId, follower);
  await world.run(world.admin.electLeaders([{ topic: 'q.dead-letters', partition: 0 }]));
  await world.append('b', 'other key');
  await world.rejectAll();
  await cluster.killNode(follower);
  await pass(3_000);
  await world.append('a', 'SECRET');
  await world.rejectAll();
  await world.erase('a');
  cluster.servers.wires.cut(hostOf(leader), hostOf(follower));
  await cluster.startNode(follower);
  await pass(3_000);
  const reconnect = () => cluster.servers.wires.mend(hostOf(leader), hostOf(follower));
  return { world, follower, reconnect };
}

test('a replica that stays behind does not warn of erased events', async () => {
  const { world, follower } = await withFollowerBehind();
  await world.pass(90_000);
  const { log } = world.cluster.servers.node(follower);
  expect(log.filter(({ message }) => message.includes('erased events'))).toEqual([]);
});

test('a replica that has copied erased events since its pass does not wait for the next', async () => {
  const { world, follower, reconnect } = await withFollowerBehind();
  reconnect();
  await world.pass(20_000);
  expect(await world.letters()).toContain('SECRET');
  const { partitions } = await world.run(world.admin.describeTopic('q.dead-letters'));
  expect(partitions[0].isrIds).toContain(follower);
  expect(await world.secretFiles(follower)).toEqual([]);
});

test('without erased dead letters, a broker that is down holds up no purge', async () => {
  const world = await withDeadSecret({}, 3);
  await world.cluster.killNode(3);
  await world.pass(3_000);
  await world.run(world.admin.deleteTopic('s', { purge: true }));
  expect(await world.run(world.admin.listDeletedTopics())).toEqual([]);
});

test('a purge also waits for the erasure of dead letters that are deleted', async () => {
  const { run, admin, erase, letters } = await withDeadSecret();
  await erase('a');
  await run(admin.deleteTopic('q.dead-letters'));
  await run(admin.deleteTopic('s', { purge: true }));
  await run(admin.undeleteTopic('q.dead-letters'));
  expect(await run(admin.listDeletedTopics())).toEqual([]);
  expect(await letters()).toEqual(['other key']);
});

test('a new store of the same name erases no dead letter of the old one', async () => {
  const world = await withDeadSecret();
  await world.run(world.admin.deleteTopic('s'));
  await world.run(world.admin.createEventStore('s', { force: true }));
  await world.append('a', '1', '2', '3');
  await world.erase('a');
  await world.passDeadline();
  expect(await world.letters()).toEqual(['SECRET', 'other key']);
});

// Seed 309 of the whole simulation.
test.each(['copy', 'original'])(
  'an erasure in the %s reaches the dead letter of a restored event',
  async (kept) => {
    const world = await erasureWorld();
    const { run, admin, client, env } = world;
    const warn = () => {};
    const deps = {
      warn,
      archive: new Archive(new MemoryStore()),
      transfer: new Transfer(env),
      cluster: new Cluster(client, env, undefined, warn),
    };
    await world.append('a', 'SECRET');
    await run(createBackup(deps));
    await run(admin.deleteTopic('s', { purge: kept === 'copy' }));
    await run(restoreBackup(deps, { topic: 's' }));
    await world.rejectAll();
    expect(await world.letters()).toEqual(['SECRET']);
    if (kept === 'original') {
      await run(admin.deleteTopic('s', { purge: true }));
      await run(admin.undeleteTopic('s'));
    }
    await world.erase('a');
    await world.passDeadline();
    expect(await world.secretFiles()).toEqual([]);
  },
);

async function withLettersOffline() {
  const world = await withDeadSecret({}, 3);
  await world.cluster.move('q.dead-letters', 0, 3);
  await world.cluster.killNode(3);
  await world.pass(3_000);
  await world.erase('a');
  return { ...world, deleted: () => world.run(world.admin.listDeletedTopics()) };
}

test('a purge that cannot reach the dead letters frees the name, and ends when they are back', async () => {
  const world = await withLettersOffline();
  const { run, admin } = world;
  await run(admin.deleteTopic('s', { purge: true }));
  expect(world.warnings().at(-1)).toMatch(/purges it as soon as it can: .* has no leader/);
  await run(admin.createEventStore('s'));
  expect(world.warnings().join()).not.toContain('undelete');
  expect(await world.deleted()).toHaveLength(1);
  await world.cluster.startNode(3);
  await world.pass(10_000);
  expect(await world.deleted()).toEqual([]);
  expect(await world.letters()).toEqual(['other key']);
  expect((await run(admin.describeTopic('s'))).keyIndex).toBe('events');
});

test('the purge of such a deleted store is refused, until the store is past its time', async () => {
  const world = await withLettersOffline();
  const { run, admin } = world;
  await run(admin.deleteTopic('s'));
  expect((await world.failure(admin.purgeTopic('s'))).message).toMatch(
    /s is not purged: dead letters/,
  );
  await world.passDeadline();
  expect(await world.deleted()).toHaveLength(1);
  await run(admin.purgeTopic('s'));
  expect(world.warnings().at(-1)).toMatch(/dead letters may keep its erased events/);
  expect(await world.deleted()).toEqual([]);
});

test('an erasure reaches the dead letter of an event that an unclean election has lost', async () => {
  const world = await erasureWorld({}, 3);
  const { run, pass, admin, cluster } = world;
  await run(admin.alterConfigs([{ name: 's', set: { 'min.insync.replicas': '1' } }]));
  await cluster.move('s', 0, 2, 3);
  await cluster.killNode(3);
  await pass(8_000);
  await world.append('a', 'x', 'SECRET');
  await world.rejectAll();
  await cluster.killNode(2);
  await cluster.startNode(3);
  await pass(15_000);
  await run(admin.electLeaders([{ topic: 's', partition: 0 }], { unclean: true }));
  await pass(15_000);
  expect(await world.letters()).toEqual(['SECRET', 'x']);
  expect((await world.erase('a')).version).toBe(0);
  await world.passDeadline();
  expect(await world.letters()).toEqual([]);
});

test('a queue on dead letters forgets the erased ones that it has read ahead', async () => {
  const world = await erasureWorld();
  await world.append('a', ...Array(60).fill('SECRET'));
  await world.append('b', 'kept');
  await world.rejectAll();
  await world.run(world.admin.createQueue('watch', { topics: ['q.dead-letters'] }));
  const slow = world.client.queue('watch');
  void slow.run({ concurrency: 1 }, () => world.sleep(200));
  await world.pass(500);
  await world.run(slow.close());
  await world.erase('a');
  await world.passDeadline();
  const seen = [];
  void world.client.queue('watch', { value: 'json' }).run(({ value }) => seen.push(value));
  await world.pass(1_000);
  expect(seen).toEqual(['kept']);
});

test('an error that quotes an erased event leaves the state of the queue', async () => {
  const world = await erasureWorld();
  await world.append('a', 'SECRET');
  world.work((job) => job.reject(`cannot parse ${job.value}`));
  await world.pass(1_000);
  await world.erase('a');
  await world.passDeadline();
  expect(await world.secretFiles()).toEqual([]);
});

test('such an error also leaves while no dead letter can be written', async () => {
  const world = await erasureWorld();
  await world.run(world.admin.deleteTopic('q.dead-letters'));
  await world.append('a', 'SECRET');
  await world.append('b', 'kept');
  world.work((job) => job.reject(`cannot parse ${job.value}`));
  await world.pass(1_000);
  await world.erase('a');
  await world.pass(20_000);
  await world.passDeadline();
  expect(await world.secretFiles()).toEqual([]);
  await world.run(world.admin.createTopic({ name: 'q.dead-letters' }));
  await world.pass(20_000);
  expect(await world.letters()).toEqual(['kept']);
});

test.each(['3600000', '1h'])('such an error leaves within a store time of %s', async (lag) => {
  const world = await erasureWorld();
  await world.run(world.admin.alterConfigs([{ name: 's', set: { 'max.compaction.lag.ms': lag } }]));
  await world.append('a', 'SECRET');
  world.work((job) => job.reject(`cannot parse ${job.value}`));
  await world.pass(1_000);
  await world.erase('a');
  await world.passDeadline(3_600_000);
  expect(await world.secretFiles()).toEqual([]);
});

test.each([
  ['s', [null]],
  ['q.dead-letters', []],
])('what a queue has read ahead of %s does not outlive the files', async (topic, expected) => {
  const world = await erasureWorld();
  await world.append('a', ...Array(60).fill('SECRET'));
  await world.rejectAll();
  await world.run(world.admin.createQueue('watch', { topics: [topic] }));
  const slow = world.client.queue('watch');
  void slow.run({ concurrency: 1 }, () => world.sleep(200));
  await world.pass(500);
  await world.run(slow.close());
  // So no pass finds a dead letter to remove.
  await world.run(world.admin.redrive('q'));
  await world.run(world.admin.deleteQueue('q', { force: true }));
  await world.erase('a');
  await world.passDeadline();
  const seen = [];
  void world.client.queue('watch', { value: 'json' }).run(({ value }) => seen.push(value));
  await world.pass(1_000);
  expect(seen).toEqual(expected);
});

test('a purge checks the jobs that a slow redrive has returned since the deletion', async () => {
  const world = await withDeadSecret();
  const { run, admin, client } = world;
  const consumer = client.consumer({ topics: ['q.dead-letters'], from: 'earliest', until: 'end' });
  const [other, secret] = (await run(Array.fromAsync(consumer))).map(({ key, value, headers }) => ({
    topic: '__redrive.q',
    key,
    value,
    headers,
  }));
  const producer = client.producer();
  await run(producer.send(other));
  await world.erase('a');
  await run(admin.deleteTopic('s'));
  await world.pass(3_000);
  await run(producer.send(secret));
  await run(admin.purgeTopic('s'));
  const { seen } = world.work();
  await world.pass(1_000);
  expect(seen).toEqual(['other key#1']);
});

test('a broker that may have agreed to a purge before its restart holds a redrive back', async () => {
  const world = await withDeadSecret();
  const { run, admin, cluster } = world;
  await run(admin.deleteTopic('s'));
  await world.pass(1_000);
  await cluster.killNode(1);
  await cluster.startNode(1);
  await expect(run(admin.redrive('q'))).rejects.toThrow('s may be about to be purged');
  await world.pass(60_000);
  expect(await run(admin.redrive('q'))).toBe(2);
});

/** The queue `q` reads the table `users`, and has dead letters of the keys `a` and `b`. */
async function withDeadValues() {
  const world = await erasureWorld();
  const { run, admin, client } = world;
  await run(admin.createTable('users'));
  await run(admin.alterQueue('q', { addTopics: ['users'] }));
  const table = client.table('users', { value: 'json' });
  await run(table.put('a', 'SECRET'));
  await run(table.put('b', 'newest'));
  await world.rejectAll();
  return { ...world, table };
}

test.each([
  ['deleted', (table) => table.delete('a'), 'null#1'],
  ['replaced', (table) => table.put('a', 'later'), 'later#1'],
])(
  'a value of a table that was %s is not redriven, and leaves the files',
  async (_, change, job) => {
    const world = await withDeadValues();
    await world.run(change(world.table));
    await world.run(world.admin.redrive('q'));
    const { seen } = world.work();
    await world.pass(1_000);
    expect(seen.sort()).toEqual([job, 'newest#1'].sort());
    await world.passDeadline();
    expect(await world.secretFiles()).toEqual([]);
  },
);

test('once a tombstone is gone, its dead letter stays, and that of the value does not', async () => {
  const world = await withDeadValues();
  const { run, admin, table, client } = world;
  await run(table.delete('a'));
  const queue = client.queue('q');
  void queue.run((job) => job.reject('no'));
  await world.pass(1_000);
  await run(queue.close());
  for (let day = 0; day < 4; day++) {
    await run(table.put('b', 'newest'));
    await world.rejectAll();
    await world.passDeadline();
  }
  const [first] = await run(admin.listOffsets([{ topic: 'users', partition: 0, at: 'earliest' }]));
  expect(first.tombstonesFrom).toBeGreaterThan(0);
  const { letters } = await run(admin.listDeadLetters('q'));
  expect(letters.map(({ value }) => value && `${value}`)).toEqual([null, '"newest"']);
});

const PAID = { filter: { headers: { status: ['paid'] } } };

test('a queue on a table cannot filter by headers', async () => {
  const { run, admin, failure } = await withDeadValues();
  for (const call of [
    () => admin.createQueue('r', { topics: ['users'], ...PAID }),
    () => admin.alterQueue('q', PAID, { force: true }),
  ])
    expect((await failure(call())).message).toContain('cannot filter table users by headers');
  await run(admin.createQueue('r', { topics: ['users'], filter: { key: ['a'] } }));
});

test('a queue that has such a filter keeps the dead letters of replaced values', async () => {
  const world = await withDeadValues();
  const { run, admin, table } = world;
  await run(admin.createTopic({ name: 'later' }));
  await run(admin.createQueue('r', { topics: ['later'], ...PAID }));
  await run(admin.deleteTopic('later', { purge: true }));
  await run(admin.createTable('later'));
  await run(admin.alterQueue('q', { addTopics: ['later'] }));
  const later = world.client.table('later', { value: 'json' });
  await run(later.put('a', 'paid'));
  await world.rejectAll();
  await run(Promise.all([later.put('a', 'shipped'), table.put('a', 'other')]));
  await world.passDeadline();
  expect(await world.letters()).toEqual(['newest', 'paid']);
});

test('the purge of a table waits until its deleted values have left the dead letters', async () => {
  const world = await withDeadValues();
  await world.run(world.table.delete('a'));
  await world.run(world.admin.deleteTopic('users', { purge: true, force: true }));
  expect(await world.letters()).toEqual(['newest']);
});
