import { expect, test } from 'vitest';
import { consoleWorld } from '../console-world.ts';

const place = { topic: 't', partition: 0 };

test('takes a broker out of the cluster, and another one into the quorum', async () => {
  const { call, make, preview, cluster, pass } = await consoleWorld([1, 2, 3]);
  await expect(preview('drainBroker', { nodeId: 3 })).rejects.toThrow('3 of 3 items');
  await make('setReplicationFactor', { topic: 't', replicationFactor: 2 });
  await make('drainBroker', { nodeId: 3 });
  await make('transferLeadership', { nodeId: 2 });
  await cluster.stop(3);
  await pass(2_000);
  await make('removeBroker', { nodeId: 3 });
  await make('removeVoter', { nodeId: 3 });
  await cluster.run(cluster.start(4));
  await make('addVoter', { nodeId: 4 });
  expect((await call('cluster', {})).brokers.map(({ nodeId }) => nodeId)).toEqual([1, 2, 4]);
  expect(await call('quorum', {})).toMatchObject({
    leaderId: 2,
    members: [1, 2, 4].map((nodeId) => ({ nodeId, role: 'voter' })),
  });
  await expect(preview('upgradeCluster', {})).rejects.toThrow('up to date');
});

test('moves a partition, elects its leader, and gives it up only after a typed name', async () => {
  const { call, make, preview, cluster, pass } = await consoleWorld([1, 2, 3]);
  const state = async () => (await call('topic', { topic: 't' })).partitions[0]!;
  const replicaIds = (await state()).replicaIds.toReversed();
  await make('reassign', { ...place, replicaIds });
  await make('electPreferred', place);
  expect((await state()).leaderId).toBe(replicaIds[0]);
  await make('reassign', { ...place, replicaIds: [3] });
  await cluster.stop(3);
  await pass(2_000);
  await expect(make('electUnclean', place)).rejects.toThrow('t-0');
  expect((await preview('recreatePartition', place)).typed).toBe('t-0');
  expect((await state()).problem).toBe('offline');
  await make('recreatePartition', place);
  expect((await state()).problem).toBe(null);
  expect(await make('replaceBroker', { nodeId: 3 })).toContain('can start empty');
});

test('sets a broker setting for the cluster, and refuses one that needs a restart', async () => {
  const { call, make, preview, send, pass } = await consoleWorld();
  await send(3);
  await pass(1_000);
  const setting = { name: 'leader.replication.throttled.rate', value: '1000000' };
  await make('setBrokerSetting', setting);
  expect(await call('brokerSettings', { nodeId: 1 })).toContainEqual(
    expect.objectContaining({ ...setting, source: 'cluster' }),
  );
  const retention = { name: 'log.retention.ms', value: '1' };
  expect(await preview('setBrokerSetting', retention)).toMatchObject({ typed: 'all topics' });
  await expect(preview('setBrokerSetting', { name: 'node.id', value: '7' })).rejects.toThrow(
    'node.id',
  );
});

test('a partition that waits is shown so, until an unclean election', async () => {
  const { cluster, call, preview, make, pass } = await consoleWorld([1, 2, 3]);
  cluster.crash(3);
  await pass(5_000);
  for (const id of [1, 2]) cluster.crash(id, 'power');
  await cluster.run(Promise.all([1, 3].map((id) => cluster.start(id))));
  await pass(10_000);
  expect((await call('cluster', {})).troubled[0].problem).toBe('waiting');
  expect((await preview('replaceBroker', { nodeId: 2 })).warnings).toEqual([
    expect.stringContaining('t-0, t-1, t-2 on node 2'),
  ]);
  await make('electUnclean', { topic: 't', partition: 0 });
  expect(await call('topic', { topic: 't' })).toMatchObject({
    problem: 'waiting',
    partitions: [{ problem: 'under-replicated' }, { problem: 'waiting' }, { problem: 'waiting' }],
  });
});
