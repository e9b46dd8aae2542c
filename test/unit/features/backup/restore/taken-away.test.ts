import { expect, test } from 'vitest';
import { restoreBackup } from '../../../../../src/features/backup/restore.ts';
import { type BackupWorld, backupWorld } from '../backup-world.ts';
import { beforeCalls, twoSites } from '../standby/two-sites.ts';

const storeOf = ({ client }: BackupWorld, name = 's') =>
  client.eventStore(name, { value: 'string' });

const append = (world: BackupWorld, key: string, value: string) =>
  world.run(storeOf(world).append(key, [value], { expected: 'any' }));

/** Monday's backup has the addresses of ann and bob. Ann is erased before Tuesday's. */
async function erasedOnTuesday(given?: BackupWorld, onMonday = async () => {}) {
  const world = given ?? (await backupWorld());
  await world.run(world.admin.createEventStore('s', { partitionCount: 1, snapshots: true }));
  for (const key of ['ann', 'bob']) await append(world, key, 'address');
  await onMonday();
  const { id: backup } = await world.backUp();
  await world.pass(1_000);
  await world.run(storeOf(world).erase('ann', { ifFinished: false }));
  await world.pass(1_000);
  await world.backUp();
  return { world, backup };
}

const ERASED = ['1:bob=address', '2:ann=null'];

test('an older backup gets the erasures of the newest, unless they are to be undone', async () => {
  const { world, backup } = await erasedOnTuesday();
  const other = await world.another();
  const { plan } = await other.restore({ backup });
  expect(await other.read('s')).toEqual(ERASED);
  expect(plan.topics[0]).toMatchObject({ erasedKeys: 1, keysErasedSince: ['ann'] });
  await other.restore({ backup, topic: 's', as: 'revived', revives: true });
  expect(await other.read('revived')).toEqual(['0:ann=address', '1:bob=address']);
});

test('the erasure reaches the dead letters and the snapshots of the older backup', async () => {
  const world = await backupWorld();
  const { backup } = await erasedOnTuesday(world, async () => {
    await world.run(world.admin.createQueue('q', { topics: ['s'] }));
    void world.client.queue('q').run((job) => job.value !== null && job.reject('no'));
    const entity = storeOf(world).entity({
      initial: '',
      apply: (_, address) => address,
      snapshots: { every: 1 },
    });
    await world.run(entity.load('ann'));
    await world.pass(2_000);
  });
  const other = await world.another();
  await other.restore({ backup });
  expect((await other.read('s.snapshots')).join()).toMatch('address');
  other.cluster.servers.node(1).machine.clock.jumpWall(86_400_000);
  await other.pass(60_000);
  expect(await other.read('q.dead-letters')).toEqual([expect.stringContaining('bob')]);
  expect((await other.read('s.snapshots')).at(-1)).not.toMatch('address');
});

test('a key that only the running store has erased stays erased in a copy', async () => {
  const { world } = await erasedOnTuesday();
  await world.run(storeOf(world).erase('bob'));
  await world.restore({ topic: 's', as: 'copy' });
  expect(await world.read('copy')).toEqual(['0:ann=null', '2:ann=null', '3:bob=null']);
});

test('a key that was erased after the newest backup stays erased if its store is replaced', async () => {
  const { world } = await erasedOnTuesday();
  await world.run(storeOf(world).erase('bob'));
  await world.run(world.admin.deleteTopic('s'));
  await world.restore({ topic: 's' });
  expect((await world.read('s')).join()).not.toMatch('address');
});

test('the marker that a copy has got does not erase what the key was given afterwards', async () => {
  const { world, backup } = await erasedOnTuesday();
  await append(world, 'bob', 'more');
  await world.run(storeOf(world).erase('ann'));
  await append(world, 'ann', 'new address');
  await world.restore({ topic: 's', as: 'monday', backup });
  await world.backUp();
  await world.restore({ topic: 's', as: 'copy' });
  expect(await world.read('copy')).toContain('5:ann=new address');
});

test('a restore that is interrupted after its markers goes on, but not with the other choice', async () => {
  const { world, backup } = await erasedOnTuesday();
  const other = await world.another();
  const deps = other.depsOf(other.client);
  beforeCalls(deps.cluster, ({ path }) => {
    if (path.endsWith('FinishRestore')) throw new Error('killed');
  });
  await expect(other.run(restoreBackup(deps, { backup }))).rejects.toThrow('killed');
  await expect(other.restore({ backup, revives: true })).rejects.toThrow('another restore');
  await other.restore({ backup });
  expect((await other.read('s')).slice(0, 2)).toEqual(ERASED);
});

test('a standby that is promoted with an older backup gets the erasures of the newest', async () => {
  const { original, standby, follow } = await twoSites();
  const { backup } = await erasedOnTuesday(original, async () => {
    await original.backUp();
    await follow();
  });
  await standby.restore({ backup, promotes: true });
  expect(await standby.run(Array.fromAsync(storeOf(standby).read('ann')))).toEqual([]);
  expect(await standby.run(Array.fromAsync(storeOf(standby).read('bob')))).toHaveLength(1);
});
