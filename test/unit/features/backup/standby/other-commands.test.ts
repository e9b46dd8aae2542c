import { expect, test } from 'vitest';
import { restoreBucket } from '../../../../../src/features/backup/bucket/restore-bucket.ts';
import { createBackup } from '../../../../../src/features/backup/create.ts';
import { anotherClient } from '../../../../support/client-world.ts';
import { beforeCalls, startFollower, topicsOf, twoSites } from './two-sites.ts';

async function backedUp() {
  const sites = await twoSites();
  const { original } = sites;
  await original.cluster.addTopic('t');
  await original.run(original.admin.createQueue('q', { topics: ['t'] }));
  await original.send('t', ['k=1']);
  await original.run(original.admin.resetGroupOffsets('g', [{ topic: 't', to: 'latest' }]));
  await original.backUp();
  const exclude = () =>
    original.run(createBackup({ ...original.depsOf(original.client), excluded: ['t'] }));
  return { ...sites, exclude };
}

test('a promotion completes after other commands at any step', { timeout: 300_000 }, async () => {
  for (let calls = 0, isLast = false; !isLast; calls++) {
    const { original, standby, store, follow, kill, promote } = await backedUp();
    await follow();
    await original.send('t', ['k=2']);
    await original.backUp();
    isLast = await kill(calls);
    await expect(standby.backUp()).rejects.toThrow('is a standby');
    await expect(standby.restore({ topic: 't', as: 'u' })).rejects.toThrow('--promote');
    const fromBucket = restoreBucket({ ...standby.depsOf(standby.client), store }, {});
    await expect(standby.run(fromBucket)).rejects.toThrow('--promote');
    await standby.restore({ isDryRun: true });
    await original.backUp();
    await follow();
    await original.prune();
    expect((await promote()).records).toMatchObject({ t: ['0:k=1', '1:k=2'] });
  }
});

test('the replicas of a closed topic can be measured, so a rebalance can be planned', async () => {
  const { standby, follow } = await backedUp();
  await follow();
  const [log] = await standby.run(standby.admin.describeReplicas([{ topic: 't', partition: 0 }]));
  expect(log).toMatchObject({ logEndOffset: 1 });
  expect((await standby.run(standby.admin.planRebalance())).moves).toEqual([]);
});

test('a follower that a promotion overtakes ends without a warning', async () => {
  const { standby, follow } = await backedUp();
  await follow();
  const follower = startFollower(standby, await anotherClient(standby));
  const [reached, held] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  beforeCalls(follower.deps.cluster, async ({ path }) => {
    if (!path.endsWith('ChangeStandby')) return;
    reached.resolve();
    await held.promise;
  });
  await standby.run(reached.promise);
  await standby.restore();
  held.resolve();
  expect(await follower.next()).toBe('promoted');
});

test('--config KEY= drops a setting of the follower from an excluded topic', async () => {
  const { standby, follow, exclude } = await backedUp();
  await follow({ configs: { 'retention.ms': '1000' } });
  await exclude();
  await standby.restore({ configs: { 'retention.ms': '' } });
  await standby.pass(310_000);
  const { name, configs } = topicsOf(standby).find(({ name }) => name.startsWith('t.standby'))!;
  expect(await standby.read(name)).toEqual(['0:k=1']);
  expect(configs.get('retention.ms')).toBe('-1');
});

test('an excluded topic does not keep the --config of an interrupted promotion', async () => {
  const { standby, follow, exclude, kill } = await backedUp();
  await follow();
  await exclude();
  await kill(Number.POSITIVE_INFINITY, { configs: { 'retention.ms': '1000' }, force: true });
  await standby.restore();
  await standby.pass(310_000);
  const { name } = topicsOf(standby).find(({ name }) => name.startsWith('t.standby'))!;
  expect(await standby.read(name)).toEqual(['0:k=1']);
});

test('an excluded topic does not keep the retention of an earlier follower', async () => {
  const { standby, follow, exclude } = await backedUp();
  await follow({ configs: { 'retention.ms': '1000' } });
  await exclude();
  await follow();
  await standby.restore();
  await standby.pass(310_000);
  const { name } = topicsOf(standby).find(({ name }) => name.startsWith('t.standby'))!;
  expect(await standby.read(name)).toEqual(['0:k=1']);
});

test('--config KEY= leaves an excluded topic the retention of its original', async () => {
  const { original, standby, sync, follow, exclude } = await backedUp();
  await original.run(original.admin.alterConfigs([{ name: 't', set: { 'retention.ms': '-1' } }]));
  await sync();
  await exclude();
  await follow({ configs: { 'retention.ms': '1000' } });
  await standby.restore({ configs: { 'retention.ms': '' } });
  const { configs } = topicsOf(standby).find(({ name }) => name.startsWith('t.standby'))!;
  expect(configs.get('retention.ms')).toBe('-1');
});

test('a promotion whose backup was pruned names the way out', async () => {
  const { original, standby, store, follow, kill } = await backedUp();
  await follow();
  await kill(Number.POSITIVE_INFINITY);
  original.cluster.servers.scheduler.skippedMs += 2 * 86_400_000;
  const { id } = await original.backUp();
  for (const name of store.objects.keys()) if (name.includes('leases/')) store.objects.delete(name);
  await original.prune();
  for (const options of [{}, { backup: id }, { isDryRun: true }])
    await expect(standby.restore(options)).rejects.toThrow(
      new RegExp(`interrupted.*prune.*restore the newest backup, ${id}, into a new cluster`),
    );
});
