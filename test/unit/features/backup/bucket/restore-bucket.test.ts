import { expect, test } from 'vitest';
import { nodeCaller } from '../../../../../src/base/model/caller.ts';
import { Archive } from '../../../../../src/features/backup/archive.ts';
import { restoreBucket } from '../../../../../src/features/backup/bucket/restore-bucket.ts';
import { Cluster } from '../../../../../src/features/backup/cluster.ts';
import { createBackup } from '../../../../../src/features/backup/create.ts';
import { restoreBackup } from '../../../../../src/features/backup/restore.ts';
import { Transfer } from '../../../../../src/features/backup/transfer.ts';
import { PLACE, tierCluster } from '../../../../simulation/tiers/tier-cluster.ts';
import { numbers, padded, TIERED, tierWorld } from '../../../../support/tier-world.ts';
import { MemoryStore } from '../backup-world.ts';

const NO_SWEEPS = { 'remote.storage.delete.delay.ms': '6h' };

function depsOf({ servers, client }, warnings: string[] = []) {
  const { env } = servers.clients;
  const warn = (text: string) => void warnings.push(text);
  return {
    warn,
    cluster: new Cluster(client, env, undefined, warn),
    transfer: new Transfer(env, 20_000),
  };
}

/** An empty cluster that restores from the bucket of another. */
async function newSite({ bucket }) {
  const world = await tierWorld({ seed: 7 });
  await world.run(world.admin.deleteTopic('t', { purge: true }));
  const warnings: string[] = [];
  return {
    ...world,
    warnings,
    restore: (options = {}, store = bucket.readOnlyCopy()) =>
      world.run(restoreBucket({ ...depsOf(world, warnings), store }, options)),
    values: (topic = 't') => world.run(world.replay(topic)),
  };
}

test('topics come back with their last names, settings, partitions and log starts', async () => {
  const old = await tierWorld({ settings: { ...NO_SWEEPS, 'log.retention.ms': '30d' } });
  const { admin, run } = old;
  for (const name of ['wide', 'deleted', 'purged', 'emptied']) {
    await run(admin.createTopic({ name, partitionCount: 3, configs: TIERED }));
    await old.fill(20, () => ({ topic: name, partition: 0 }));
  }
  await old.fill(50);
  await run(
    admin.deleteRecords([
      { ...PLACE, beforeOffset: 17 },
      { topic: 'emptied', partition: 0, beforeOffset: 20 },
    ]),
  );
  await run(admin.alterConfigs([{ name: 't', set: { 'max.message.bytes': 5_000 } }]));
  for (const name of ['wide', 'deleted', 'purged'])
    await run(admin.deleteTopic(name, { purge: name === 'purged' }));
  await run(admin.undeleteTopic('wide', { newName: 'renamed' }));
  await old.pass(1_000);
  expect(old.bucket.names('.topic')).toHaveLength(4);

  const site = await newSite(old);
  await site.restore({ isDryRun: true });
  expect(site.replica()).toBeUndefined();
  expect((await site.restore()).topics).toMatchObject([
    { name: 'emptied' },
    { name: 'renamed', partitions: [{ end: 15 }, { end: 0 }, { end: 0 }] },
    { name: 't' },
  ]);
  expect(await site.values()).toEqual(numbers(97, 125));
  expect(site.replica().log).toMatchObject({
    logStartOffset: 17,
    config: { retentionMs: 30 * 86_400_000, maxMessageBytes: 5_000, isTiered: true },
  });
  expect(site.replica(1, 'emptied').log).toMatchObject({ logStartOffset: 20, logEndOffset: 20 });
  expect(site.services().replicas.image.nextProducerId).toBeGreaterThan(1e9);
  expect(`${site.warnings}`).toMatch(
    /without a name.*deleted topic deleted.*no common moment.*no groups.*such an erasure/,
  );
  await expect(site.restore()).rejects.toThrow('nothing is changed');
  await expect(site.restore({ topic: 'purged' })).rejects.toThrow('has no topic purged');
  await expect(site.restore({ topic: 't', as: 'renamed' })).rejects.toThrow('renamed exists');
  await site.restore({ topic: 'deleted' });
  expect(await site.values('deleted')).toEqual(numbers(20, 35));
});

test('the late root of a deposed leader is not taken, though it has the highest revision', async () => {
  const old = await tierCluster();
  await old.fill(20);
  let isOnItsWay = false;
  old.bucket.fateOf = ({ nodeId, operation, name }) => {
    if (operation === 'remove' || (nodeId !== 1 && name.endsWith('.chunk')))
      return name.includes('/0/') ? { loses: 'request' } : undefined;
    // No sweep ends, so the pointer keeps its revision.
    if (operation === 'list' && name.endsWith('/0/')) return { loses: 'request' };
    if (operation !== 'put' || !name.endsWith('.root')) return undefined;
    isOnItsWay = true;
    return { afterMs: 6_000 };
  };
  await old.fill(20);
  await old.until(() => isOnItsWay);
  await old.lead(2);
  await old.pass(6_000);
  expect(old.bucket.names('.root').at(-1)).not.toContain(old.pointer(2).root);
  const site = await newSite(old);
  await site.restore();
  expect(await site.values()).toEqual(numbers(0, old.pointer(2).endOffset));
});

test('uploaded markers erase the events that the objects still have, and versions go on', async () => {
  const old = await tierWorld({
    configs: { 'key.index': 'events', 'allowed.writes': 'all', 'segment.ms': '1s' },
  });
  const append = (world, key, text, expected: unknown = 'any') =>
    world.run(
      world.client.eventStore('t', { value: 'string' }).append(key, [padded(text)], { expected }),
    );
  await append(old, 'ann', 'SECRET');
  for (let n = 0; n < 30; n++) await append(old, 'bob', n);
  await old.run(old.client.eventStore('t').erase('ann'));
  const { version } = await append(old, 'bob', 30);
  await old.pass(3_000);
  expect(old.objectsWith('SECRET')).toHaveLength(1);
  const site = await newSite(old);
  await site.restore();
  expect((await site.values()).filter(Boolean)).toEqual(numbers(0, 31));
  await expect(append(site, 'bob', 31, 'none')).rejects.toThrow();
  await append(site, 'bob', 31, version);
  await site.run(site.client.eventStore('t').erase('bob'));
  const { topics } = await site.restore({ topic: 't', as: 'again', isDryRun: true });
  expect(topics[0].keysErasedSince).toEqual(['bob']);
});

test('an interrupted restore keeps its topic closed, and goes on where it was', async () => {
  const old = await tierWorld();
  await old.fill(100);
  const site = await newSite(old);
  const store = old.bucket.readOnlyCopy();
  const loaded: string[] = [];
  const failingAt = (count: number) => ({
    ...store,
    async get(name, options) {
      if (options?.range?.start === 0 && loaded.push(name) === count) throw new Error('unplugged');
      return await store.get(name, options);
    },
  });
  await expect(site.restore({}, failingAt(5))).rejects.toThrow('unplugged');
  const { topicId, log } = site.replica();
  expect(site.services().replicas.image.topics.get(topicId).restore.isRunning).toBe(true);
  expect(log.logEndOffset).toBeGreaterThan(15);
  await old.fill(20);
  await expect(site.restore()).rejects.toThrow('from other objects');
  const [first] = loaded.splice(0);
  await site.restore({}, failingAt(0));
  expect(await site.values()).toEqual(numbers(0, 90));
  expect(loaded).not.toContain(first);
});

test('a lost object is named, and costs only its own records if the operator agrees', async () => {
  const old = await tierWorld({ settings: NO_SWEEPS });
  for (const count of [16, 15, 15, 15]) await old.fill(count);
  const chunks = old.bucket.names('.chunk');
  const site = await newSite(old);
  old.bucket.objects.delete(chunks[2]);
  await site.restore({ topic: 't', as: 'older' });
  expect(await site.values('older')).toEqual(numbers(0, 30));
  expect(`${site.warnings}`).toContain(`${chunks[2]} is missing`);
  old.bucket.objects.get(chunks[0]).bytes[200] ^= 1;
  await expect(site.restore({ topic: 't', as: 'bad' })).rejects.toThrow('fail their checksum');
  old.bucket.objects.delete(chunks[0]);
  await expect(site.restore()).rejects.toThrow(`${chunks[0]} is missing`);
  await site.restore({ skipsLost: true });
  expect(await site.values()).toEqual([...numbers(15, 30), ...numbers(45, 60)]);
  expect(`${site.warnings}`).toMatch(/lacks offsets 0 to 14.*lacks offsets 30 to 44/);
});

test('a restored backup names the topics of an old bucket, and its readers go on in them', async () => {
  const old = await tierWorld();
  const read = async ({ client }, last: number) => {
    await using consumer = client.consumer({ topics: ['t'], group: 'g', from: 'earliest' });
    const offsets: string[] = [];
    await consumer.run(({ offset }) => {
      offsets.push(`${offset}`);
      if (offset === last) void consumer.close();
    });
    return offsets;
  };
  await old.fill(20);
  const early = old.bucket.readOnlyCopy();
  await old.run(read(old, 19));
  await old.run(old.admin.createQueue('q', { topics: ['t'], from: 'latest' }));
  await old.pass(1_000);
  const archive = new Archive(new MemoryStore());
  await old.run(createBackup({ ...depsOf(old), archive }));
  await old.fill(30);
  for (const name of old.bucket.names('.topic')) old.bucket.objects.delete(name);
  const site = await newSite(old);
  await expect(site.restore()).rejects.toThrow('--topic ID --as NAME');
  await site.run(restoreBackup({ ...depsOf(site), archive }, {}));
  const { warnings } = await site.restore({ topic: 't', as: 'u', isDryRun: true }, early);
  expect(`${warnings}`).toMatch('topic t was restored with newer records');
  await site.run(site.admin.deleteTopic('t'));
  expect((await site.restore({ topic: 't' })).queues).toMatchObject([
    { progress: 'cluster', jobs: 25 },
  ]);
  expect(await site.values()).toEqual(numbers(0, 45));
  expect(await site.run(read(site, 44))).toEqual(numbers(20, 45));
});

test('the topics of a cluster that enforced rights need a confirmation in an open one', async () => {
  const old = await tierWorld({ settings: { 'super.users': 'User:root' } });
  await old.fill(50);
  const auth = { username: 'root', password: 'password of root' };
  await old.run(old.admin.createUser('root', auth.password));
  await old.pass(1_000);
  const { controller } = old.servers.node(1).server!.broker.services;
  const changes = [{ name: '', set: { 'access.mode': 'enforce' }, unset: [] }];
  await old.run(controller.alterBrokerConfigs(changes, false, nodeCaller));
  await old.pass(3_000);
  const site = await newSite(old);
  await expect(site.restore()).rejects.toMatchObject({ reason: 'unconfirmed' });
  await site.restore({ force: true });
});
