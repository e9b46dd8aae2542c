import { expect, test } from 'vitest';
import { changeIsr } from '../../../src/core/controller/partitions/change-isr.ts';
import { topicByName } from '../../../src/core/metadata/image.ts';
import { hostOf } from '../../support/server-cluster.ts';
import { IDS, SickCluster } from './sick-cluster.ts';

const SYNC_MS = 1_000;
const RESERVE = 100_000_000;
const RECOVERY_MS = 10_000;

const open = (settings: Readonly<Record<string, string>> = {}) =>
  SickCluster.open({
    'log.disk.free.min.bytes': `${RESERVE}`,
    'broker.degraded.recovery.ms': `${RECOVERY_MS}`,
    ...settings,
  });

const without = (id: number): number[] => IDS.filter((other) => other !== id);

async function slowDown(cluster: SickCluster, ...ids: readonly number[]): Promise<void> {
  for (const id of ids) cluster.disk(id).syncDelayMs = SYNC_MS;
  await cluster.write(15_000);
}

test.each([
  ['a broker', 1],
  ['the controller', 0],
] as const)('no write waits for the slow disk of %s, which returns later', async (_, role) => {
  const cluster = await open();
  const slow = cluster.roles[role];
  await slowDown(cluster, slow);
  cluster.expectInSync(...without(slow));
  expect(await cluster.write(12_000)).toBeLessThan(SYNC_MS);
  expect(await cluster.controller(cluster.roles[2])).not.toBe(slow);
  expect(await cluster.events('broker-degraded')).toMatchObject([
    { subject: `${slow}`, reason: expect.stringMatching(/takes 1\d{3} ms/) },
  ]);
  const problems = async () => (await cluster.run(cluster.client.admin().checkHealth())).problems;
  expect(await problems()).toContainEqual(
    expect.objectContaining({ kind: 'broker-degraded', nodeIds: [slow] }),
  );
  cluster.disk(slow).syncDelayMs = 0;
  await cluster.write(RECOVERY_MS + 16_000);
  cluster.expectInSync(...IDS);
  expect(cluster.leaderIds).toEqual(new Set(IDS));
  expect(await problems()).toEqual([]);
  expect(await cluster.events('broker-recovered')).toMatchObject([{ subject: `${slow}` }]);
  await cluster.expectAllRecords();
});

test('a slow disk that idles does not rejoin, and leads no new topic', async () => {
  const cluster = await open();
  const [controller, slow] = cluster.roles;
  await slowDown(cluster, slow);
  const before = cluster.partitions;
  await cluster.createTopic(controller, 'new', 3);
  await cluster.pass(3 * RECOVERY_MS);
  cluster.expectInSync(...without(slow));
  expect(cluster.partitions).toEqual(before);
  expect(await cluster.leaders(controller, 'new')).not.toContain(slow);
});

test('a disk that relapses stays out for twice as long', async () => {
  const cluster = await open();
  const [, slow] = cluster.roles;
  for (const inSync of [IDS, without(slow)]) {
    await slowDown(cluster, slow);
    cluster.disk(slow).syncDelayMs = 0;
    await cluster.pass(1.8 * RECOVERY_MS);
    cluster.expectInSync(...inSync);
  }
  await cluster.pass(RECOVERY_MS);
  cluster.expectInSync(...IDS);
});

test('a slow replica rejoins when another dies, and leaves when that one is back', async () => {
  const cluster = await open();
  const [controller, dead, slow] = cluster.roles;
  await slowDown(cluster, slow);
  cluster.expectInSync(controller, dead);
  cluster.crash(dead);
  await cluster.write(1_000);
  cluster.expectInSync(controller, slow);
  await cluster.pass(5_000);
  const before = cluster.partitions;
  await cluster.pass(15_000);
  expect(cluster.partitions).toEqual(before);
  expect(cluster.leaderIds).toEqual(new Set([controller]));
  await cluster.run(cluster.start(dead));
  await cluster.write(5_000);
  cluster.expectInSync(controller, dead);
  await cluster.expectAllRecords();
});

test.each([
  ['between two brokers', 0, [1]],
  ['to the controller', 2, IDS],
  ['to the controller, and no producer ids', 1, IDS],
])('a slow replica replaces one with a broken link %s', async (_, role, voters) => {
  const cluster = await SickCluster.open({ 'replica.lag.time.max.ms': '20000' }, 1, voters);
  const slow = cluster.roles[role]!;
  cluster.disk(slow).syncDelayMs = 300;
  await cluster.write(15_000);
  const [a, b] = without(slow);
  cluster.expectInSync(a!, b!);
  cluster.wires.cut(hostOf(a!), hostOf(b!));
  expect(await cluster.write(25_000)).toBeLessThan(7_000);
  cluster.wires.mend();
  await cluster.write(10_000);
  cluster.expectInSync(a!, b!);
  await cluster.expectAllRecords();
});

test('a move ends although it needs a replica on a slow disk', async () => {
  const cluster = await open();
  const [a, b, slow] = cluster.roles;
  await slowDown(cluster, slow);
  for (const replicaIds of [[a, slow], [a, b], IDS]) {
    const partitions = [{ topic: 't', partition: 0, replicaIds }];
    await cluster.run(cluster.client.admin().reassignPartitions({ partitions }));
    await cluster.write(2_000);
    await cluster.pass(20_000);
    expect(cluster.partitions[0]).toMatchObject({ replicas: replicaIds, adding: [], removing: [] });
  }
  cluster.expectInSync(a, b);
  await cluster.expectAllRecords();
});

test('a slow replica that the minimum needs stays in sync, and only stops leading', async () => {
  const cluster = await open({ 'min.insync.replicas': '3' });
  const [, slow] = cluster.roles;
  await slowDown(cluster, slow);
  cluster.expectInSync(...IDS);
  expect(cluster.leaderIds).toEqual(new Set(without(slow)));
  const before = cluster.partitions;
  await cluster.run(cluster.client.admin().electLeaders());
  await cluster.pass(12_000);
  expect(cluster.partitions).toEqual(before);
});

test('nothing moves when all disks are slow, or all are full', async () => {
  const cluster = await open();
  const before = cluster.partitions;
  await slowDown(cluster, ...IDS);
  // Heartbeats wait behind this commit, which takes longer than a session.
  await cluster.createTopic(cluster.roles[0], 'new');
  for (const id of IDS) cluster.disk(id).spaceLeft = RESERVE / 2;
  await cluster.pass(15_000);
  expect(cluster.partitions).toEqual(before);
  expect(await cluster.events('broker-degraded')).toEqual([]);
});

test('a full leader hands over, and returns when twice the reserve is free', async () => {
  const cluster = await open();
  const [full] = cluster.roles;
  cluster.disk(full).spaceLeft = RESERVE / 2;
  await cluster.write(8_000);
  cluster.disk(full).spaceLeft = 1.5 * RESERVE;
  await cluster.pass(2 * RECOVERY_MS);
  cluster.expectInSync(...without(full));
  cluster.disk(full).spaceLeft = 3 * RESERVE;
  await cluster.pass(2 * RECOVERY_MS);
  cluster.expectInSync(...IDS);
  await cluster.expectAllRecords();
});

test('when three disks fill one after the other, the last leader stays', async () => {
  const cluster = await open({ 'broker.degraded.recovery.ms': '600000' });
  for (const id of IDS) {
    cluster.disk(id).spaceLeft = RESERVE / 2;
    await cluster.pass(60_000);
  }
  expect(cluster.leaderIds).toEqual(new Set([3]));
  cluster.expectInSync(2, 3);
  await cluster.expectAllRecords();
  // The first two are needed now, so they do not wait for the recovery time.
  for (const id of [1, 2]) cluster.disk(id).spaceLeft = 3 * RESERVE;
  await cluster.write(1_000);
  cluster.expectInSync(1, 2);
});

test('the controller keeps a slow replica out, if a leader has not heard of the flag', async () => {
  const cluster = await open();
  await slowDown(cluster, cluster.roles[1]);
  const { image } = cluster;
  const { topicId, partitions } = topicByName(image, 't')!;
  const { leader, leaderEpoch, partitionEpoch } = partitions[0]!;
  const followers = [...image.brokers.values()].filter(({ nodeId }) => nodeId !== leader);
  const changes = [{ topicId, partition: 0, leaderEpoch, partitionEpoch, followers }];
  const { response } = changeIsr(image, { ...image.brokers.get(leader!)!, changes });
  expect(response).toMatchObject([{ name: 'INELIGIBLE_REPLICA' }]);
});

test('a restart ends the flag', async () => {
  const cluster = await open({ 'broker.degraded.recovery.ms': '600000' });
  const [, slow] = cluster.roles;
  await slowDown(cluster, slow);
  cluster.disk(slow).syncDelayMs = 0;
  await cluster.stop(slow);
  await cluster.run(cluster.start(slow));
  await cluster.write(3_000);
  cluster.expectInSync(...IDS);
});
