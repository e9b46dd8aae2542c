import { expect, test } from 'vitest';
import { consoleWorld } from './console-world.ts';

test('the views count what the cluster holds, and name what a dead broker leaves', async () => {
  const { call, send, pass, cluster } = await consoleWorld([1, 2, 3]);
  await send(30);
  await pass(6_000);
  const healthy = await call('cluster', {});
  expect(healthy).toMatchObject({ topicCount: 1, partitionCount: 3, records: 30, troubled: [] });
  expect(healthy.bytes).toBeGreaterThan(300);
  cluster.crash(3);
  await pass(15_000);
  const { brokers, troubledCount } = await call('cluster', {});
  expect(brokers[2]).toMatchObject({ isInService: false, leaders: 0, replicas: 3, outOfSync: 3 });
  expect(troubledCount).toBe(3);
  expect(await call('topics', {})).toMatchObject([
    { name: 't', problem: 'under-replicated', records: 30, replicationFactor: 3 },
  ]);
});

test('the cluster is shown without a majority, too', async () => {
  const { call, pass, cluster } = await consoleWorld([1, 2, 3]);
  cluster.crash(2);
  cluster.crash(3);
  await pass(15_000);
  expect((await call('cluster', {})).controllerId).toBe(-1);
  expect((await call('quorum', {})).leaderId).toBe(-1);
});

test('the views count more partitions than one call asks for', async () => {
  const { call, pass, cluster, context } = await consoleWorld();
  const topics = ['a', 'b', 'c'].map((name) => ({ name, partitionCount: 300 }));
  await cluster.run(context.session.admin.createTopics(topics));
  await call('cluster', {});
  await pass(6_000);
  expect(await call('cluster', {})).toMatchObject({ topicCount: 4, partitionCount: 903 });
  expect(await call('topics', {})).toMatchObject(
    ['a', 'b', 'c', 't'].map((name) => ({ name, records: 0 })),
  );
});
