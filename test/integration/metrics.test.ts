import { expect, test } from 'vitest';
import { ClusterProcesses, LONG_SESSIONS, until } from '../support/cluster-processes.ts';
import { metric, metricsOf } from '../support/processes.ts';

test('metrics and probes follow the records and replicas of a cluster', async () => {
  // A replica that falls behind does not catch up at this rate.
  const slow = ['--set', 'leader.replication.throttled.rate=1'];
  await using cluster = await ClusterProcesses.started([1, 2, 3], ...slow, ...LONG_SESSIONS);
  await using client = await cluster.connect();
  const admin = client.admin();
  await admin.createTopic({ name: 't', partitionCount: 1 });
  const [{ leaderId, replicaIds }] = (await admin.describeTopic('t')).partitions;
  const follower = cluster.node(replicaIds.find((id) => id !== leaderId));
  const probe = async (path) => (await fetch(`http://${follower.httpAddress}${path}`)).status;
  const total = async (name) => {
    const values = await Promise.all([...cluster.nodes.values()].map((node) => metric(node, name)));
    return values.reduce((sum, value) => sum + value);
  };
  const ofPartition = (name) => total(`varve_partition_${name}{topic="t",partition="0"}`);
  await until('the follower is in sync', async () => (await probe('/readyz/replicas')) === 200);

  await follower.stop();
  const leader = cluster.node(leaderId);
  await until(
    'it is fenced',
    async () => (await metric(leader, 'varve_broker_fenced_brokers')) > 0,
  );
  const producer = client.producer({ value: 'string' });
  const value = 'x'.repeat(100_000);
  await Promise.all(Array.from({ length: 50 }, () => producer.send({ topic: 't', value })));
  await Array.fromAsync(client.consumer({ topics: ['t'], from: 'earliest', until: 'end' }));
  await follower.start();

  await until('the follower is ready', async () => (await probe('/readyz')) === 200);
  expect(await probe('/readyz/replicas')).toBe(503);
  expect(await metric(follower, 'varve_broker_lagging_replicas')).toBe(1);
  expect(await ofPartition('produced_records_total')).toBe(50);
  expect(await ofPartition('fetched_records_total')).toBe(50);
  expect(await ofPartition('fetched_bytes_total')).toBe(await ofPartition('produced_bytes_total'));
  expect(await ofPartition('size_bytes')).toBeGreaterThan(10_000_000);
  expect(await total('varve_log_fsync_seconds_count')).toBeGreaterThan(0);
  expect(await total('varve_server_connections{kind="grpc"}')).toBeGreaterThan(0);
  expect(await total('varve_server_connections{kind="peer"}')).toBeGreaterThan(0);
  await until('one node leads', async () => (await total('varve_quorum_is_leader')) === 1);

  expect(await metric(leader, 'varve_broker_moving_partitions')).toBe(0);
  const lagging = replicaIds.find((id) => id !== leaderId);
  await admin.reassignPartitions({
    partitions: [{ topic: 't', partition: 0, replicaIds: [lagging] }],
  });
  await until(
    'it moves',
    async () => (await metric(leader, 'varve_broker_moving_partitions')) === 1,
  );

  await admin.deleteTopic('t');
  await until('its series end', async () => !(await metricsOf(leader)).includes('topic="t"'));
  await until('nothing lags', async () => (await probe('/readyz/replicas')) === 200);
});
