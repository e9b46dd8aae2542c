import { expect, test } from 'vitest';
import { delay } from '../../../../../src/base/env/abortable.ts';
import { manifestName } from '../../../../../src/features/backup/archive.ts';
import { continueSeries } from '../../../../../src/features/backup/create.ts';
import { restoreBackup } from '../../../../../src/features/backup/restore.ts';
import { anotherClient } from '../../../../support/client-world.ts';
import { beforeCalls, imageOf, startFollower, twoSites } from './two-sites.ts';

/** A continuous backup, whose merges put old records into new files. */
async function continuous() {
  const sites = await twoSites();
  const { original, store } = sites;
  await original.cluster.addTopic('t');
  const [damaged, suspects] = [new Set<string>(), new Set<string>()];
  const series = { everyMs: 100, trusted: undefined, damaged, suspects };
  const backUp = async () =>
    (await original.run(continueSeries(original.depsOf(original.client), series))).id;
  /** Only the manifest reaches a replicated destination, until `deliver` is called. */
  const backUpLate = async () => {
    const old = new Set(store.dataFiles);
    await original.pass(1_000);
    const id = await backUp();
    const late = [...store.objects].filter(([name]) => name.startsWith('data/') && !old.has(name));
    expect(late).not.toEqual([]);
    for (const [name] of late) store.objects.delete(name);
    return { id, deliver: () => Promise.all(late.map((each) => store.put(...each))) };
  };
  return { ...sites, backUp, backUpLate };
}

test('a backup that lacks a merged file of old offsets is not begun', async () => {
  const { original, standby, backUp, backUpLate, promote } = await continuous();
  await original.run(original.admin.resetGroupOffsets('g', [{ topic: 't', to: 'latest' }]));
  const backup = await backUp();
  const follower = startFollower(standby, standby.client);
  await follower.next();
  await backUpLate();
  await follower.next();
  follower.abort();
  expect((await promote({ backup })).groups).toEqual({ g: [0] });
});

test.for(['follower', 'promotion'])(
  'after half a backup, a %s loses nothing to a missing merged file of the other half',
  async (next) => {
    const { original, standby, follow, backUp, backUpLate, promote, promoteAlone } =
      await continuous();
    await backUp();
    await follow();
    await original.send('t', ['k=1']);
    const backup = await backUp();
    const follower = startFollower(standby, standby.client);
    beforeCalls(follower.deps.cluster, () => {
      if (imageOf(standby).standby?.backup === backup) follower.abort();
    });
    expect(await follower.next()).toBe('stopped');
    const late = await backUpLate();
    if (next === 'follower') {
      // It has kept those records, and so does without their new file.
      await follow();
      await late.deliver();
      expect((await promoteAlone()).records['t']).toEqual(['0:k=1']);
      return;
    }
    await expect(standby.restore()).rejects.toThrow('is missing');
    expect((await promote({ backup })).records['t']).toEqual(['0:k=1']);
  },
);

test('a follower advances although the files of the newest backup are always late', async () => {
  const { original, standby, backUpLate } = await continuous();
  await original.send('t', ['k=1']);
  const { id, deliver } = await backUpLate();
  const follower = startFollower(standby, standby.client);
  expect(await follower.next()).toMatch('is missing');
  await deliver();
  await original.send('t', ['k=2']);
  await backUpLate();
  await standby.pass(20_000);
  follower.abort();
  expect(imageOf(standby).standby?.backup).toBe(id);
});

test('a promotion that fails keeps the backup to fall back on from being pruned', async () => {
  const { original, standby, store, backUp, backUpLate, promote } = await continuous();
  const backup = await backUp();
  const follower = startFollower(standby, standby.client);
  await follower.next();
  await original.send('t', ['k=1']);
  await backUpLate();
  await expect(standby.restore()).rejects.toThrow(`--backup ${backup}`);
  await standby.run(follower.ended);
  await backUp();
  await original.prune();
  await promote({ backup });
  expect([...store.objects.keys()].filter((name) => name.endsWith(`${backup},`))).toEqual([]);
});

test('a promotion whose plan takes longer than a backup stops the follower', async () => {
  const { standby, store, backUp } = await continuous();
  const ids = [];
  for (let count = 0; count < 7; count++) ids.push(await backUp());
  const later = ids
    .slice(1)
    .map(manifestName)
    .map((name) => [name, store.objects.get(name)!] as const);
  for (const [name] of later) store.objects.delete(name);
  const follower = startFollower(standby, await anotherClient(standby));
  await follower.next();
  const slowly = async () => {
    await store.put(...later.shift()!);
    await delay(6_000, standby.env.timers);
  };
  const { topics } = await standby.run(
    restoreBackup(standby.depsOf(standby.client), { promotes: true }, slowly),
  );
  expect([topics, await standby.run(follower.ended)]).toEqual([['t'], 'promoted']);
});

test('a standby follows queues that adopt a topic, and that are deleted and created again', async () => {
  const { original, sync, promote } = await twoSites();
  const { run, admin, cluster } = original;
  for (const name of ['t', 'dead']) await cluster.addTopic(name);
  await sync();
  await run(admin.createQueue('q', { topics: ['t'], deadLetters: 'dead' }));
  await sync();
  await run(admin.deleteQueue('q', { force: true }));
  await sync();
  await run(admin.createQueue('q', { topics: ['t'] }));
  await sync();
  await promote();
});

test('a follower gives up a backup whose files never arrive', async () => {
  const { original, standby, backUp, backUpLate } = await continuous();
  await original.send('t', ['k=1']);
  await backUpLate();
  const follower = startFollower(standby, standby.client);
  await follower.next();
  const id = await backUp();
  await standby.pass(16 * 60_000);
  follower.abort();
  expect(imageOf(standby).standby?.backup).toBe(id);
});

test('a promotion says how to go on when a lost node had the only replica', async () => {
  const { original, standby, sync } = await twoSites({}, { nodes: 3 });
  await original.run(original.admin.createTopic({ name: 't', partitionCount: 3 }));
  await original.send('t', ['k=1']);
  await sync();
  await standby.cluster.killNode(3);
  await expect(standby.restore()).rejects.toThrow(/no leader.*"varve topic delete t"/);
  await standby.run(standby.admin.deleteTopic('t'));
  await standby.restore();
  expect(await standby.read('t')).toEqual(['0:k=1']);
});

test('a topic that an earlier promotion has named can be replaced on the way back', async () => {
  const { original, sync, promote } = await twoSites();
  const name = `t.standby-${'a'.repeat(22)}`;
  const setPolicy = (policy: string) =>
    original.run(
      original.admin.alterConfigs([{ name, set: { 'cleanup.policy': policy } }], { force: true }),
    );
  await original.cluster.addTopic(name);
  await setPolicy('compact');
  await original.send(name, ['k=1']);
  await sync();
  await setPolicy('delete');
  await sync();
  await original.run(original.admin.deleteTopic(name));
  await original.cluster.addTopic(name);
  await original.send(name, ['k=2']);
  await sync();
  expect((await promote()).records[name]).toEqual(['0:k=2']);
});
