import { expect, test } from 'vitest';
import { hostOf } from '../../support/server-cluster.ts';
import { PARTITION, written } from './one-partition.ts';

test('a damaged leader lets an older disk catch up before it hands over', async () => {
  const world = await written();
  const { cluster, crash, start, send, snapshot, settle, replica, values } = world;
  await crash(3);
  const rollBack = snapshot(2);
  await send('second');
  await crash(2);
  rollBack();
  await cluster.stop(1);
  await start(1);
  world.damage(1, 'first');
  await values().catch(() => {});
  expect(replica(1).log.isDamaged).toBe(true);
  cluster.wires.cut(hostOf(1), hostOf(2));
  await start(2);
  cluster.wires.mend(hostOf(1), hostOf(2));
  await cluster.pass(10_000);
  await start(3);
  await settle();
  expect([await values(), await world.problems()]).toEqual([['first', 'second'], []]);
});

test('an unreadable witness keeps its files if an older disk leads', async () => {
  const world = await written();
  const { cluster, admin, crash, start, send, snapshot, settle, folder, problems } = world;
  await crash(3);
  const rollBack = snapshot(1);
  for (const value of ['second', 'third']) await send(value);
  await cluster.stop(2);
  await crash(1);
  rollBack();
  world.damage(2, 'third', 'cut');
  await start(1, 2, 3);
  await cluster.pass(10_000);
  expect((await problems()).find(({ kind }) => kind === 'replica-stopped')).toMatchObject({
    nextStep: expect.stringContaining('varve partition refill t 0 2'),
  });
  await cluster.run(admin.refillReplica({ ...PARTITION, nodeId: 2 }));
  await settle();
  expect(await problems()).toMatchObject([{ kind: 'files-set-aside' }]);
  expect([...folder(2).entries.keys()]).toContainEqual(expect.stringMatching(/^t-0.*-stray$/));
});

/** Node 1 leads again, and has no records in memory. */
async function restartLeader({ cluster, admin, start, settle }) {
  await cluster.stop(1);
  await start(1);
  await cluster.run(admin.electLeaders());
  await settle();
}

test.for([
  [2, [3]],
  [3, []],
])('a damaged leader is refilled while node %i is slow and %j down', async ([slow, down]) => {
  const world = await written();
  const { cluster, replica, values } = world;
  await world.send('second');
  await restartLeader(world);
  cluster.node(slow).machine.disk.faults.syncDelayMs = 400;
  await cluster.pass(25_000);
  await world.crash(...down);
  world.damage(1, 'first');
  await values().catch(() => {});
  expect(replica(1).log.isDamaged).toBe(true);
  await cluster.pass(15_000);
  expect(await values()).toEqual(['first', 'second']);
});

test.for(['index', 'producers'])('an unreadable .%s file is rebuilt', async (suffix) => {
  const world = await written({ configs: { 'index.interval.bytes': 1 } });
  await world.move(1);
  world.replica(1).log.roll();
  for (const value of ['a', 'b']) await world.send(value);
  const path = new RegExp(`t-0.*${suffix}$`);
  world.cluster
    .node(1)
    .machine.disk.plan({ operation: 'read', path, code: 'EIO', times: Infinity });
  await restartLeader(world);
  expect(await world.values()).toEqual(['first', 'a', 'b']);
});

test('known bad sectors of one topic do not hold up writes to another', async () => {
  const world = await written();
  const { cluster, admin, client } = world;
  const partitions = Array.from({ length: 8 }, (_, partition) => ({ topic: 'u', partition }));
  await cluster.run(admin.createTopic({ name: 'u', partitionCount: partitions.length }));
  const moves = partitions.map((each) => ({ ...each, replicaIds: [1, 2, 3] }));
  await cluster.run(admin.reassignPartitions({ partitions: moves }));
  await world.settle();
  await world.crash(2);
  const producer = client.producer({ value: 'string', idempotent: false });
  for (const each of partitions) await cluster.run(producer.send({ ...each, value: 'x' }));
  await restartLeader(world);
  cluster
    .node(1)
    .machine.disk.plan({ operation: 'read', path: /u-.*log$/, code: 'EIO', times: Infinity });
  await world.crash(3);
  await world.start(2);
  await cluster.pass(15_000);
  const beganMs = cluster.scheduler.nowMs;
  for (const value of ['a', 'b', 'c']) await cluster.run(producer.send({ topic: 't', value }));
  expect(cluster.scheduler.nowMs - beganMs).toBeLessThan(1_000);
});

const keptBy = ({ folder }, id: number): string[] =>
  [...folder(id).entries.keys()].flatMap((name) => /-(stray|damaged)$/.exec(name)?.[1] ?? []);

test('an unreadable only copy is set aside when its partition is recreated', async () => {
  const world = await written();
  await world.move(1);
  await world.send('second');
  await world.cluster.stop(1);
  world.damage(1, 'second', 'cut');
  await world.start(1);
  await world.cluster.run(world.admin.recreatePartition(PARTITION));
  await world.settle();
  expect(keptBy(world, 1)).toEqual(['stray']);
  expect(await world.problems()).toContainEqual(
    expect.objectContaining({ kind: 'files-set-aside' }),
  );
});

test.for([false, true])(
  'the kept files of a damaged replica outlast an unclean election (after a restart: %s)',
  async (restarts) => {
    const world = await written();
    const { cluster, start } = world;
    await world.crash(3);
    await world.send('second');
    await cluster.stop(2);
    world.damage(2, 'second', 'cut');
    await cluster.run(cluster.start(2));
    while (keptBy(world, 2).length === 0) await cluster.pass(1);
    await world.crash(1);
    if (restarts) await cluster.stop(2);
    await start(...(restarts ? [2, 3] : [3]));
    expect([keptBy(world, 2), await world.electUnclean()]).toEqual([['damaged'], undefined]);
    await world.settle();
    expect([await world.values(), keptBy(world, 2)]).toEqual([['first'], ['stray']]);
  },
);

test('an earlier unclean election keeps no files of a later damage', async () => {
  const world = await written();
  await world.crash(3, 2, 1);
  await world.start(3);
  await world.electUnclean();
  await world.start(1, 2);
  await world.send('second');
  await world.cluster.stop(2);
  const before = keptBy(world, 2);
  world.damage(2, 'second', 'cut');
  await world.start(2);
  expect(keptBy(world, 2)).toEqual(before);
});
