import { expect, test } from 'vitest';
import { createBackup } from '../../../../../src/features/backup/create.ts';
import { restoreBackup } from '../../../../../src/features/backup/restore.ts';
import { anotherClient } from '../../../../support/client-world.ts';
import { large, strings } from '../backup-world.ts';
import { drain } from '../restore/readers.ts';
import {
  beforeCalls,
  imageOf,
  startFollower,
  type TwoSites,
  topicsOf,
  twoSites,
} from './two-sites.ts';

/** The standby has the first record of the topics t and u. */
async function followed(nodes = 1) {
  const sites = await twoSites({ nodes });
  const { original } = sites;
  const write = async (value: string) => {
    for (const name of ['t', 'u']) await original.send(name, [`k=${value}`]);
    return (await original.backUp()).id;
  };
  for (const name of ['t', 'u']) await original.cluster.addTopic(name);
  const first = await write('1');
  await sites.follow();
  return { ...sites, write, first };
}

/** Holds the next download of records until the returned function is called. */
async function pausedFollower({ store, standby }: TwoSites) {
  const [reached, held] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  store.before = (_, name) => {
    if (!name.startsWith('data/')) return;
    reached.resolve();
    return held.promise;
  };
  const follower = startFollower(standby, standby.client);
  await standby.run(reached.promise);
  store.heal();
  return () => {
    held.resolve();
    return standby.run(follower.ended);
  };
}

test('a promotion reads no file that the standby has, and lists none', async () => {
  const { original, standby, store, sync } = await twoSites();
  await original.run(original.admin.createEventStore('s'));
  const events = original.client.eventStore('s', strings);
  for (const key of ['a', 'b']) {
    await original.run(events.append(key, large(3), { expected: 'none' }));
    await original.run(events.erase(key));
    await sync();
  }
  const old = new Set(store.objects.keys());
  await original.run(events.append('c', ['new'], { expected: 'none' }));
  await original.backUp();
  const reads: string[] = [];
  store.before = (_, name) => reads.push(name);
  const list = store.list.bind(store);
  store.list = (folder) => list(folder.startsWith('data') ? expect.unreachable() : folder);
  const { plan, copied } = await standby.restore();
  expect(reads.filter((name) => old.has(name))).toEqual([]);
  expect(plan.promotion?.bytes).toBe(copied);
  expect(copied).toBeLessThan(500);
});

test('after half a backup, a promotion takes that one or a newer one, and no older', async () => {
  const { standby, write, first, promote } = await followed();
  const second = await write('2');
  const follower = startFollower(standby, standby.client);
  follower.deps.transfer.moved = async () => follower.abort();
  expect(await follower.next()).toBe('stopped');
  await expect(standby.restore({ backup: first })).rejects.toThrow(`records of backup ${second}`);
  await write('3');
  expect((await promote({ backup: second })).records['u']).toEqual(['0:k=1', '1:k=2']);
});

test('a follower that wakes during a promotion with a newer backup changes nothing', async () => {
  const sites = await followed();
  const { standby, store, write, promote } = sites;
  const second = await write('2');
  await write('3');
  const wake = await pausedFollower(sites);
  store.failAt(1);
  await expect(standby.restore({ backup: second })).rejects.toThrow('the store has failed');
  store.heal();
  expect(await wake()).toBe('promoted');
  expect((await promote()).records['t']).toEqual(['0:k=1', '1:k=2']);
});

test.for(['the last applied backup', 'the newest backup'])(
  'while a topic is copied anew after an unclean election, %s can be promoted',
  async (which) => {
    const sites = await followed(3);
    const { original, standby, write, follow, promote, store } = sites;
    const { cluster } = original;
    await cluster.move('t', 0, 2, 3);
    await cluster.killNode(3);
    const backup = await write('lost');
    await follow();
    await cluster.killNode(2);
    await cluster.startNode(3);
    await original.pass(2_000);
    await original.run(original.admin.electLeaders([], { unclean: true, force: true }));
    // The producer that has lost a record may not know the outcome of its next one.
    const producer = (await anotherClient(original)).producer(strings);
    await original.run(producer.send({ topic: 't', key: 'k', value: 'successor' }));
    await original.backUp();
    store.failAt(2);
    await follow();
    store.heal();
    expect(`${standby.warnings}`).toMatch(/t is copied anew: .* unclean election/);
    if (which === 'the last applied backup') {
      const { records, copied } = await promote({ backup });
      expect([records['t'], copied]).toEqual([['0:k=1', '1:k=lost'], 0]);
    } else {
      const { records, plan } = await promote();
      expect(records['t']).toEqual(['0:k=1', '1:k=successor']);
      expect(`${plan.warnings}`).toContain(`--backup ${backup}`);
    }
  },
);

test.for(['t', '__consumer_offsets'])(
  'a backup that lacks a file of %s is not begun, so the one before can be promoted',
  async (name) => {
    const { original, standby, store, write, follow, first, promote } = await followed();
    const old = new Set(store.dataFiles);
    await original.run(original.admin.resetGroupOffsets('g', [{ topic: 't', to: 'latest' }]));
    await write('2');
    const { topicId } = await original.run(original.admin.describeTopic(name));
    for (const file of store.dataFiles)
      if (!old.has(file) && file.includes(topicId)) store.objects.delete(file);
    await follow();
    await expect(standby.restore()).rejects.toThrow(new RegExp(`is missing.*--backup ${first}`));
    expect((await promote({ backup: first })).records['u']).toEqual(['0:k=1']);
  },
);

test('users, jobs and schedules that have ended meanwhile do not come back', async () => {
  const { original, sync, write, promote } = await followed();
  const { run, admin, producer } = original;
  for (const name of ['stays', 'leaves']) {
    await run(admin.createUser(name, 'a long password'));
    await run(producer.schedule({ topic: 't', id: name, value: name, delayMs: 3_600_000 }));
  }
  await run(admin.createQueue('q', { topics: ['t'] }));
  await sync();
  await run(admin.deleteUser('leaves'));
  await run(producer.cancel({ topic: 't', id: 'leaves' }));
  await run(admin.resetGroupOffsets('g', [{ topic: 't', to: 'latest' }]));
  await drain(original, 'q');
  await write('2');
  expect(await promote()).toMatchObject({
    users: ['stays'],
    jobs: { q: ['2#1', 'stays#1'] },
    groups: { g: [1] },
  });
});

test('a promotion that is killed at any call keeps its backup, though the old site goes on', async () => {
  const { original, standby, write, promote, kill } = await followed();
  await original.run(original.admin.createQueue('q', { topics: ['t'] }));
  const second = await write('2');
  expect((await standby.restore({ isDryRun: true })).plan.promotion).toBeDefined();
  expect(imageOf(standby).standby?.promotion).toBe('');
  for (let calls = 1, isAtEnd = false; !isAtEnd; calls++) {
    isAtEnd = await kill(calls);
    if (!imageOf(standby).standby?.promotion) continue;
    const backup = await write('later');
    await original.prune();
    if (imageOf(standby).standby?.backup === second)
      await expect(standby.restore({ backup })).rejects.toThrow(second);
  }
  expect((await promote()).plan.backup).toBe(second);
  await expect(standby.restore()).rejects.toThrow(/promoted .* already/);
});

test('a promotion keeps the copy of an excluded topic, which may be the last one', async () => {
  const { original, standby, follow, kill } = await followed();
  for (const _ of [1, 2]) {
    original.cluster.servers.scheduler.skippedMs += 2 * 86_400_000;
    await original.run(createBackup({ ...original.depsOf(original.client), excluded: ['t'] }));
    await follow();
  }
  await kill(Number.POSITIVE_INFINITY);
  const { plan } = await standby.restore();
  const [, name] = /topic (t\.standby-\S+) opens/.exec(`${plan.warnings}`)!;
  expect(await standby.read(name!)).toEqual(['0:k=1']);
});

test('a promotion that wakes after another has ended brings back no deleted user', async () => {
  const { original, standby, sync } = await followed();
  await original.run(original.admin.createUser('dismissed', 'a long password'));
  await sync();
  const deps = standby.depsOf(standby.client);
  const held = Promise.withResolvers<void>();
  beforeCalls(deps.cluster, ({ path }) => path.endsWith('RestoreMetadata') && held.promise);
  const paused = restoreBackup(deps, { promotes: true });
  await standby.pass(2_000);
  await standby.restore();
  await standby.run(standby.admin.deleteUser('dismissed'));
  held.resolve();
  await standby.failure(paused);
  expect([...imageOf(standby).access.users.keys()]).toEqual([]);
});

test("a promotion keeps the follower's --config, and says so", async () => {
  const { standby, follow } = await followed();
  const configs = { 'retention.ms': '-1' };
  await follow({ configs });
  const warningsOf = async (options: object) =>
    (await standby.restore({ ...options, isDryRun: true })).plan.warnings;
  expect(await warningsOf({})).toEqual([expect.stringContaining('keep retention.ms=-1')]);
  expect(await warningsOf({ configs })).toEqual([]);
  await standby.restore();
  expect(topicsOf(standby).map(({ configs }) => configs.get('retention.ms'))).toEqual(['-1', '-1']);
});
