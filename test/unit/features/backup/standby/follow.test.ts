import { expect, test, vi } from 'vitest';
import { delay } from '../../../../../src/base/env/abortable.ts';
import { Archive, idOf } from '../../../../../src/features/backup/archive.ts';
import { createBackup } from '../../../../../src/features/backup/create.ts';
import { bytesOf } from '../../../../../src/features/backup/manifest.ts';
import { maxAgeOf } from '../../../../../src/features/backup/standby/rules.ts';
import { anotherClient } from '../../../../support/client-world.ts';
import { filesWith } from '../../../../support/files-with.ts';
import { type BackupWorld, large, strings } from '../backup-world.ts';
import { beforeCalls, COMPACTED, imageOf, startFollower, topicsOf, twoSites } from './two-sites.ts';

const DAY_MS = 86_400_000;
const namesIn = (world: BackupWorld) => topicsOf(world).map(({ name }) => name);

async function skip({ cluster, pass }: BackupWorld, ms: number): Promise<void> {
  cluster.servers.scheduler.skippedMs += ms;
  await pass(5_000);
}

test('a transaction that is open at one backup and commits before the next stays whole', async () => {
  const { original, sync, promote } = await twoSites();
  await original.cluster.addTopic('t');
  const producer = original.client.producer({ ...strings, transactionalId: 'x' });
  const open = async (value: string) => {
    const held = Promise.withResolvers<void>();
    const done = producer.transaction(async (transaction) => {
      await transaction.send({ topic: 't', key: 'k', value });
      await held.promise;
    });
    await original.pass(500);
    await original.send('t', [`after=${value}`]);
    await sync();
    held.resolve();
    await original.run(done);
  };
  await open('committed');
  await open('open');
  expect((await promote()).records['t']).toEqual([
    '0:k=committed',
    '1:after=committed',
    '4:after=open',
  ]);
});

test('a follower copies only what is new, also after a full backup', async () => {
  const { original, standby, sync, promote } = await twoSites();
  await original.cluster.addTopic('t');
  await original.send('t', large(5));
  expect((await sync()).copied).toBeGreaterThan(500_000);
  await original.cluster.growTopic('t', 2);
  await original.cluster.fill('t', 1, 1);
  await original.run(original.admin.alterConfigs([{ name: 't', set: { 'retention.ms': -1 } }]));
  expect((await sync({ full: true })).copied).toBeLessThan(200);
  expect(standby.warnings).toEqual([]);
  expect((await promote()).copied).toBe(0);
});

test('a table is copied anew if the follower has slept through the life of a tombstone', async () => {
  const { original, standby, sync, promote } = await twoSites();
  await original.run(
    original.admin.createTopic({ name: 't', partitionCount: 1, configs: COMPACTED }),
  );
  await original.send('t', ['gone=1', 'stays=1']);
  await sync();
  for (const text of ['gone', 'other=1', 'other=2']) {
    await original.send('t', [text]);
    original.log('t').roll();
    await original.pass(3_000);
  }
  await sync();
  expect(`${standby.warnings}`).toMatch(/t is copied anew: .* tombstones/);
  expect((await promote()).records).toEqual({ t: ['1:stays=1', '4:other=2'] });
});

test('a table is copied anew if a tombstone is dropped while a full backup runs', async () => {
  const { original, sync, promote } = await twoSites();
  await original.run(
    original.admin.createTopic({ name: 't', partitionCount: 1, configs: COMPACTED }),
  );
  await original.send('t', ['gone=1']);
  await sync();
  await original.send('t', ['gone', 'k=1']);
  original.log('t').roll();
  await original.pass(3_000);
  const deps = original.depsOf(original.client);
  await original.send('t', ['k=2']);
  beforeCalls(deps.cluster, async ({ path }) => {
    if (!path.endsWith('ReadBatches')) return;
    original.log('t').roll();
    await delay(3_000, original.env.timers);
  });
  await original.run(createBackup(deps, true));
  expect(original.log('t').tombstonesFrom).toBe(2);
  expect((await promote()).records).toEqual({ t: ['3:k=2'] });
});

test('a table is copied anew from an old manifest, which does not say what tombstones it has', async () => {
  const { original, sync, promote } = await twoSites();
  const { complete } = Archive.prototype;
  using _ = vi.spyOn(Archive.prototype, 'complete').mockImplementation(function (manifest) {
    const text = JSON.stringify(manifest, (key, value) =>
      key === 'tombstonesFrom' ? undefined : value,
    );
    return complete.call(this, JSON.parse(text));
  });
  await original.run(
    original.admin.createTopic({ name: 't', partitionCount: 1, configs: COMPACTED }),
  );
  await original.send('t', ['gone=1']);
  await sync();
  await original.send('t', ['gone', 'k=1']);
  original.log('t').roll();
  await original.pass(3_000);
  await original.send('t', ['k=2']);
  original.log('t').roll();
  await original.pass(3_000);
  expect(original.log('t').tombstonesFrom).toBe(2);
  await sync();
  expect((await promote()).records).toEqual({ t: ['3:k=2'] });
});

test('a standby goes on when a backup copies a topic anew that compaction has shrunk', async () => {
  const { original, standby, sync, promote } = await twoSites();
  const configs = { ...COMPACTED, 'delete.retention.ms': `${DAY_MS}` };
  await original.run(original.admin.createTopic({ name: 't', partitionCount: 1, configs }));
  await original.send('t', ['gone=1', ...Array(10).fill(`k=${'x'.repeat(900_000)}`)]);
  await sync();
  await original.send('t', ['gone', 'k=1', 'k=2']);
  original.log('t').roll();
  await original.pass(3_000);
  const { topics } = await original.archive.manifest((await sync()).id);
  expect(bytesOf(topics.at(-1)!.partitions[0]!.chunks)).toBeLessThan(2_000);
  expect(standby.warnings).toEqual([]);
  expect((await promote()).records).toEqual({ t: ['13:k=2'] });
});

test('records that only the standby has compacted come back when compaction is switched off', async () => {
  const { original, standby, sync, promote } = await twoSites();
  await original.run(
    original.admin.createTopic({ name: 't', partitionCount: 1, configs: COMPACTED }),
  );
  await original.send('t', ['k=1', 'k=2']);
  await sync();
  standby.log('t').roll();
  await standby.pass(3_000);
  await original.run(
    original.admin.alterConfigs([{ name: 't', unset: ['cleanup.policy'] }], { force: true }),
  );
  await sync();
  expect((await promote()).records['t']).toHaveLength(2);
});

test('an erased key leaves the events, snapshots and dead letters of a standby', async () => {
  const settings = { 'log.cleaner.backoff.ms': '500', 'log.retention.check.interval.ms': '1000' };
  const { original, standby, sync } = await twoSites({}, { settings });
  const { run, admin, client } = original;
  await run(admin.createEventStore('s', { snapshots: true }));
  await run(admin.createQueue('q', { topics: ['s'] }));
  void client.queue('q').run((job) => job.value !== null && job.reject('no'));
  const store = client.eventStore('s', strings);
  const append = (value: string) =>
    run(store.append('a', [value], { expected: 'any' })).then(() => original.pass(500));
  await append('SECRET');
  await run(admin.alterConfigs([{ name: 's.snapshots', set: { 'allowed.writes': 'all' } }]));
  await original.send('s.snapshots', ['a=SECRET']);
  await sync();
  const having = async (text: string) => {
    const { files } = standby.cluster.servers.node(1).machine.env;
    return `${await standby.run(filesWith(files, text))}`;
  };
  await standby.pass(10_000);
  for (const folder of ['/s-0', 'snapshots-0', 'letters-0'])
    expect(await having('SECRET')).toContain(folder);
  await run(store.erase('a', { ifFinished: false }));
  await append('LATER');
  await sync();
  await skip(standby, DAY_MS + 3_600_000);
  expect(await having('SECRET')).toBe('');
  expect(await having('LATER')).toContain('letters-0');
});

test('a deleted topic is kept for a day, so an undelete copies nothing', async () => {
  const { original, standby, sync } = await twoSites();
  const { run, admin } = original;
  await original.cluster.addTopic('t');
  await original.send('t', ['k=1']);
  await sync();
  await run(admin.deleteTopic('t'));
  await sync();
  expect(`${standby.warnings}`).toMatch(/has 1 record of t that this one lacks/);
  await run(admin.undeleteTopic('t'));
  expect((await sync()).copied).toBe(0);
  expect(namesIn(standby)).toEqual(['t']);
  await run(admin.deleteTopic('t'));
  await sync();
  await skip(original, DAY_MS / 2);
  await sync();
  expect(namesIn(standby)).toEqual([expect.stringMatching(/^t\.standby-/)]);
  await skip(original, DAY_MS / 2);
  await sync();
  expect(namesIn(standby)).toEqual([]);
});

test('topics that swap their names, or are created again, are followed by their ids', async () => {
  const { original, standby, sync, promote } = await twoSites();
  const { run, admin, cluster } = original;
  for (const name of ['a', 'b', 'c']) {
    await cluster.addTopic(name);
    await original.send(name, [`was=${name}`]);
  }
  await sync();
  await run(admin.deleteTopics(['a', 'b']));
  await run(admin.undeleteTopic('a', { newName: 'b' }));
  await run(admin.undeleteTopic('b', { newName: 'a' }));
  await cluster.addTopic('c');
  expect((await sync()).copied).toBe(0);
  await standby.cluster.killNode(1);
  await standby.cluster.startNode(1);
  const { records, plan } = await promote();
  expect(records).toEqual({ a: ['0:was=b'], b: ['0:was=a'], c: [] });
  expect(`${plan.warnings}`).toMatch(/removes c\.standby-/);
});

test('a follower bridges what retention and a prune have removed, and its lease moves on', async () => {
  const { original, store, sync, promote } = await twoSites();
  await original.cluster.addTopic('t');
  await original.send('t', ['k=0']);
  await sync();
  const { id } = await sync();
  await original.send('t', ['k=1', 'k=2', 'k=3']);
  await original.cluster.deleteRecords('t', 0, 3);
  const newest = await original.backUp();
  expect((await original.prune()).kept).toEqual([id, newest.id]);
  store.nowMs = () => 2 * DAY_MS;
  expect((await original.prune()).removed).toEqual([id]);
  await sync();
  expect((await promote()).records['t']).toEqual(['3:k=3']);
});

test('health tells the age of the last applied backup, also when the follower has no lag', async () => {
  const { original, standby } = await twoSites();
  await original.cluster.addTopic('t');
  await original.backUp();
  const follower = startFollower(standby, standby.client);
  await follower.next();
  const problems = async () => (await standby.run(standby.admin.checkHealth())).problems;
  expect(await problems()).toEqual([]);
  await skip(standby, 600_000);
  expect(await problems()).toMatchObject([{ kind: 'standby-behind' }]);
  await standby.restore();
  expect(await follower.next()).toBe('promoted');
  expect(await problems()).toEqual([]);
});

test.for([
  [[0], 5],
  [[0, 1, 2, 600], 5],
  [[0, 60, 120, 121], 180],
] as const)('after backups at the minutes %s, the age may be %d minutes', ([minutes, max]) => {
  expect(maxAgeOf(minutes.map((each) => idOf(each * 60_000)))).toBe(max * 60_000);
});

test('applications that reach a standby are refused, and leave nothing there', async () => {
  const { original, standby, sync, promote } = await twoSites();
  await original.cluster.addTopic('t');
  await sync();
  const { admin, producer, failure } = standby;
  for (const call of [
    () => admin.createTopic({ name: 'new' }),
    () => admin.createQueue('q', { topics: ['t'] }),
    () => producer.send({ topic: 't', value: 'x' }),
    () => producer.schedule({ topic: 't', value: 'x', delayMs: 1 }),
    () => standby.client.queue('q').run(() => {}),
  ])
    expect((await failure(call())).message).toMatch(/this cluster is a standby/);
  await expect(standby.backUp()).rejects.toThrow(/is a standby/);
  await expect(standby.restore({ topic: 't', as: 'u' })).rejects.toThrow(/is a standby/);
  await promote();
  await standby.cluster.addTopic('new');
});

test('a follower refuses a cluster in use, its own backups, and those of a third cluster', async () => {
  const { original, standby, store, sync, follow } = await twoSites();
  await original.backUp();
  await expect(startFollower(original, original.client).next()).rejects.toThrow(/of this cluster/);
  await standby.cluster.addTopic('used');
  await expect(follow()).rejects.toThrow(/not empty: it has topic used/);
  await standby.cluster.removeTopic('used');
  await sync();
  store.objects.clear();
  const third = await original.another({ seed: 4 });
  await third.pass(5_000);
  await third.backUp();
  await expect(follow()).rejects.toThrow(/this standby follows/);
  await expect(standby.restore()).rejects.toThrow(/this standby follows/);
});

test('a follower refuses an open cluster if the original enforces rights', async () => {
  const { original, standby, follow } = await twoSites();
  const auth = { username: 'root', password: 'a long password' };
  await original.run(original.admin.createUser(auth.username, auth.password));
  await original.run(original.admin.alterBrokerConfigs({ set: { 'access.mode': 'audit' } }));
  await original.run(original.admin.grant({ user: 'root', admin: true }));
  const root = (await anotherClient(original, { auth })).admin();
  await original.run(root.alterBrokerConfigs({ set: { 'access.mode': 'enforce' } }));
  await original.backUp({ auth });
  await expect(follow()).rejects.toThrow(/set access.mode=enforce here/);
  expect(imageOf(standby).standby).toBeUndefined();
});
