import { expect, test } from 'vitest';
import { delay } from '../../../../../src/base/env/abortable.ts';
import { createBackup } from '../../../../../src/features/backup/create.ts';
import type { Manifest } from '../../../../../src/features/backup/manifest.ts';
import { type BackupWorld, backupWorld } from '../backup-world.ts';

/** Three backups. The change and `fast` come while `slow` is about to end. */
async function overtake(change: (world: BackupWorld) => Promise<unknown>) {
  const world = await backupWorld();
  const pause = () => delay(1_000, world.env.timers);
  await world.cluster.addTopic('t');
  await world.send('t', ['k=old']);
  await world.run(world.admin.createUser('ann', 'password of ann'));
  const first = await world.backUp();
  await world.run(pause());
  let fast!: Manifest;
  let saves = 0;
  world.store.before = async (action, name) => {
    if (action !== 'put' || !name.includes('unfinished-full') || ++saves < 2) return;
    world.store.heal();
    await pause();
    await change(world);
    await pause();
    fast = await createBackup(world.depsOf(world.client));
  };
  const slow = await world.backUp({ full: true });
  await world.run(pause());
  return { world, first, fast, slow };
}

const send = ({ producer }: BackupWorld) => producer.send({ topic: 't', key: 'k', value: 'new' });

test.for([-1, 0, 1])('a restore to %i ms after the fast backup has its records', async (ms) => {
  const { world, fast } = await overtake(send);
  await world.cluster.deleteRecords('t', 0, 2);
  await world.backUp();
  const { plan } = await world.restore({ topic: 't', as: 'u', untilMs: fast.timeMs + ms });
  expect(await world.read('u'), plan.warnings.join()).toEqual(['0:k=old', '1:k=new']);
});

test.for([-1, 0, 1])('a restore to %i ms after the fast backup has its schedules', async (ms) => {
  const { world, fast } = await overtake(({ producer }) =>
    producer.schedule({ topic: 't', value: 'x', delayMs: 1e7 }),
  );
  await world.backUp();
  const { plan } = await (await world.another()).restore({ topic: 't', untilMs: fast.timeMs + ms });
  expect(plan.schedules, plan.warnings.join()).toMatchObject([{ records: 1 }]);
});

test('the backup that ends last shows the latest moment', async () => {
  const { world, slow } = await overtake(send);
  const { manifest, plan } = await world.restore({ topic: 't', as: 'u' });
  expect(manifest.id).toBe(slow.id);
  expect(await world.read('u')).toEqual(['0:k=old', '1:k=new']);
  expect(plan.warnings).toEqual([]);
});

test('the first backup revives no user', async () => {
  const { world, first } = await overtake(({ admin }) => admin.deleteUser('ann'));
  const { plan } = await (await world.another()).restore({ backup: first.id });
  expect(plan.users).toEqual([]);
});
