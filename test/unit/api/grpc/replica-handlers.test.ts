import { expect, test } from 'vitest';
import { adminMethods } from '../../../../src/base/rpc/api/services.ts';
import { ServerCluster } from '../../../support/server-cluster.ts';

test('no change is begun for a caller that has gone before there was a controller', async () => {
  const cluster = await ServerCluster.started(1);
  // What the controller itself has begun may still be done.
  const asked = (await cluster.controller(1)) === 1 ? 2 : 1;
  const others = [1, 2, 3].filter((id) => id !== asked);
  const call = (method, request, timeoutMs) => cluster.call(asked, method, request, timeoutMs);
  await cluster.run(cluster.start(4));
  await cluster.stop(4);
  expect(await cluster.createTopic(asked, 't')).toBe('ok');
  const described = async () => {
    const { topics } = await call(adminMethods.describeTopics, { names: [] });
    const { fencedBrokers } = await call(adminMethods.describeCluster, {});
    return [
      topics.map(({ name, partitions }) => [name, partitions.length]),
      fencedBrokers.map(({ nodeId }) => nodeId),
    ];
  };
  const before = await described();
  expect(before).toEqual([[['t', 1]], [4]]);
  for (const id of others) cluster.crash(id);
  const newTopic = { name: 'new', partitionCount: 1, replicationFactor: 0, configs: {} };
  const more = { name: 't', totalCount: 2 };
  const changes = [
    [adminMethods.createTopics, { topics: [newTopic], validateOnly: false }],
    [adminMethods.createPartitions, { topics: [more], validateOnly: false }],
    [adminMethods.unregisterBroker, { nodeId: 4 }],
    [adminMethods.deleteTopics, { names: ['t'] }],
  ];
  for (const [method, request] of changes)
    await expect(call(method, request, 2_000)).rejects.toThrow();
  await cluster.run(Promise.all(others.map((id) => cluster.start(id))));
  await cluster.pass(20_000);
  expect(await described()).toEqual(before);
});
