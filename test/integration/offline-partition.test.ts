import { expect, test } from 'vitest';
import { ClusterProcesses, until } from '../support/cluster-processes.ts';

test('readers serve the partitions that have a leader, and name the other', async () => {
  await using cluster = await ClusterProcesses.started();
  await using client = await cluster.connect();
  const admin = client.admin();
  await admin.createTopic({ name: 't', partitionCount: 3, replicationFactor: 1 });
  const producer = client.producer({ value: 'string' });
  for (const value of ['old', 'new']) {
    for (const partition of [0, 1, 2]) await producer.send({ topic: 't', partition, value });
  }
  const ledBy = async (id) =>
    (await admin.describeTopic('t')).partitions.find(({ leaderId }) => leaderId === id)?.partition;
  const offline = await ledBy(3);
  await cluster.node(3).kill();
  await until('it has no leader', async () => (await ledBy(-1)) === offline);

  const replay = client.replay('t', { signal: AbortSignal.timeout(500) });
  await expect(Array.fromAsync(replay)).rejects.toMatchObject({ name: 'TimeoutError' });

  const last = cluster.try(1, 'consume', 't', '--last', '1', '--max-records', '3');
  const all = await cluster.try(1, 'consume', 't', '--from', 'earliest', '--max-records', '4');
  expect(all).toMatchObject({ code: 0, stderr: `waiting for a leader of t-${offline}\n` });
  expect(all.stdout.match(/old|new/g)).toHaveLength(4);
  await cluster.start(3);
  expect((await last).stdout.match(/old|new/g)).toEqual(['new', 'new', 'new']);
});
