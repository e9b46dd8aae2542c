import { rmSync } from 'node:fs';
import { expect, test } from 'vitest';
import { ClusterProcesses, until } from '../support/cluster-processes.ts';

test('a partition whose only copy is gone is recreated, and its clients go on', async () => {
  await using cluster = await ClusterProcesses.started();
  const client = await cluster.connect();
  const admin = client.admin();
  await admin.createTopics([
    { name: 'alone', partitionCount: 3, replicationFactor: 1 },
    {
      name: 'pair',
      partitionCount: 1,
      replicationFactor: 2,
      configs: { 'min.insync.replicas': 1 },
    },
  ]);
  await cluster.ask(1, 'partition', 'reassign', 'pair', '0', '1,3');
  await until('the pair is on the brokers 1 and 3', async () => {
    const { replicaIds, isrIds, removingIds } = (await admin.describeTopic('pair')).partitions[0];
    return removingIds.length === 0 && `${replicaIds}` === '1,3' && isrIds.length === 2;
  });
  const { partitions } = await admin.describeTopic('alone');
  const { partition } = partitions.find(({ leaderId }) => leaderId === 3);
  const producer = client.producer({ value: 'string' });
  const send = (topic, value, to) => producer.send({ topic, partition: to, value });
  for (const value of ['a', 'b', 'c']) await send('alone', value, partition);

  const read = [];
  const reader = client.consumer({
    topics: [{ topic: 'alone', partition }],
    from: 'earliest',
    value: 'string',
  });
  const reading = (async () => {
    for await (const { value, leaderEpoch } of reader) {
      read.push(value);
      if (value === 'last') return leaderEpoch;
    }
  })();
  await until('it has read all', () => read.length === 3);

  // Broker 1 lacks what broker 3 took alone, and that is gone then.
  await cluster.node(1).stop();
  await until('broker 3 leads the pair', async () => {
    const { leaderId, isrIds } = (await admin.describeTopic('pair')).partitions[0];
    return leaderId === 3 && isrIds.length === 1;
  });
  await send('pair', 'only on broker 3', 0);
  await cluster.node(3).kill();
  rmSync(cluster.dataDir(3), { recursive: true });
  await cluster.start(1);
  const hasNoLeader = async (topic, index) =>
    (await admin.describeTopic(topic)).partitions[index].leaderId === -1;
  await until('nobody leads them', async () => {
    return (await hasNoLeader('alone', partition)) && (await hasNoLeader('pair', 0));
  });
  const ready = await fetch(`http://${cluster.node(1).httpAddress}/readyz`);
  expect(ready.status).toBe(200);
  expect(await ready.json()).toMatchObject({ ready: true, unservedPartitions: ['pair-0'] });

  const refused = await cluster.try(2, 'broker', 'replace', '3');
  expect(refused.code).toBe(4);
  expect(refused.stderr).toContain(`only broker 3 has all records of alone-${partition}, pair-0`);
  // What broker 1 has of it need not be given up.
  const saved = await cluster.try(2, 'partition', 'recreate', 'pair', '0', '--yes');
  expect(saved.stderr).toContain('varve partition elect pair 0 --unclean');
  await cluster.ask(2, 'partition', 'elect', 'pair', '0', '--unclean');

  const asked = await cluster.try(2, 'partition', 'recreate', 'alone', `${partition}`);
  expect(asked.code).toBe(4);
  expect(asked.stderr).toContain(
    `this gives up all records of alone-${partition}, which only broker 3 had`,
  );
  expect(await hasNoLeader('alone', partition)).toBe(true);
  const done = await cluster.ask(2, 'partition', 'recreate', 'alone', `${partition}`, '--yes');
  expect(done).toMatch(new RegExp(`^alone-${partition} was recreated on broker [12]; given up: `));

  await send('alone', 'd', partition);
  await send('alone', 'last', partition);
  await reading;
  expect(read).toEqual(['a', 'b', 'c', 'd', 'last']);

  await cluster.ask(2, 'broker', 'replace', '3', '--yes');
  await cluster.start(3);
  await until('all is well', async () => (await cluster.try(2, 'cluster', 'health')).code === 0);
  await producer.close();
  await client.close();
});

test('a partition whose only copy is damaged is seen to be offline, and can be recreated', async () => {
  await using cluster = await ClusterProcesses.started();
  const client = await cluster.connect();
  const admin = client.admin();
  await admin.createTopics([{ name: 't', partitionCount: 3, replicationFactor: 1 }]);
  const producer = client.producer({ value: 'string' });
  await Promise.all(
    [0, 1, 2].map((partition) => producer.send({ topic: 't', partition, value: 'a' })),
  );
  const { partitions } = await admin.describeTopic('t');
  const { partition } = partitions.find(({ leaderId }) => leaderId === 2);
  expect(await cluster.node(2).stop()).toBe(0);
  rmSync(`${cluster.dataDir(2)}/t-${partition}`, { recursive: true });
  await cluster.start(2);

  let health;
  await until('it is the only one that is offline', async () => {
    health = await cluster.try(1, 'cluster', 'health');
    return health.stderr.includes('1 offline');
  });
  expect(health.stdout).toMatch(new RegExp(`^t +${partition} +none +2 +2 +offline$`, 'm'));
  const preview = await admin.recreatePartition({ topic: 't', partition }, { validateOnly: true });
  expect(preview.lostIds).toEqual([2]);
  await cluster.ask(1, 'partition', 'recreate', 't', `${partition}`, '--yes');
  await producer.send({ topic: 't', partition, value: 'b' });
  // The single copies, and node 2, which has none now.
  expect(await cluster.ask(1, 'cluster', 'health')).toContain('in sync, with 2 warnings');
  await producer.close();
  await client.close();
});
