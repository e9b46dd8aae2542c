import { expect, test } from 'vitest';
import { outcomesOf } from '../../../../src/client/admin/failed-items.ts';
import { clientWorld } from '../../../support/client-world.ts';

/** Each node has memory for 322 replicas. */
async function smallNodes(nodes = 1, heap = '4MiB') {
  const world = await clientWorld({ nodes, settings: { 'state.heap.bytes': heap } });
  const admin = world.client.admin();
  const create = (name, partitionCount) => admin.createTopic({ name, partitionCount });
  return { ...world, admin, create };
}

test('topics and partitions that would not fit are refused, until others are purged', async () => {
  const { run, failure, admin, create } = await smallNodes();
  await run(create('a', 223));
  expect((await failure(create('b', 100))).message).toMatch(/323 replicas .* memory for 322/);
  await run(create('b', 99));
  const [grown] = await run(outcomesOf(admin.createPartitions([{ name: 'b', totalCount: 100 }])));
  expect(grown.error.code).toBe('POLICY_VIOLATION');
  await run(admin.resetGroupOffsets('g', [{ topic: 'b', to: 'earliest' }]));
  await run(admin.deleteTopics(['a'], { purge: true }));
  await run(create('c', 150));
});

test('the topics of one request count together', async () => {
  const { run, admin } = await smallNodes();
  const topics = ['a', 'b', 'c'].map((name) => ({ name, partitionCount: name < 'c' ? 200 : 9 }));
  const created = await run(outcomesOf(admin.createTopics(topics)));
  expect(created.map(({ error }) => error?.code)).toEqual([
    undefined,
    'POLICY_VIOLATION',
    undefined,
  ]);
});

test('queues get no more partitions than fit, by whichever call', async () => {
  const { run, failure, admin, create } = await smallNodes();
  await run(Promise.all([create('a', 26), create('wide', 5)]));
  for (let n = 0; n < 40; n++) await run(admin.createQueue(`q${n}`, { topics: ['a'] }));
  const [grown] = await run(outcomesOf(admin.createPartitions([{ name: 'a', totalCount: 30 }])));
  const errors = [
    grown.error,
    await failure(admin.alterQueue('q0', { addTopics: ['wide'] })),
    await failure(admin.createQueue('q0', { topics: ['a', 'wide'] })),
  ];
  for (const { message } of errors) expect(message).toContain('too little memory for 40 queues');
});

test('a single node with too little memory for its replicas says so', async () => {
  const { run, failure, cluster, create } = await smallNodes(1, '12MiB');
  await run(create('a', 800));
  await cluster.killNode(1);
  const error = await failure(cluster.servers.start(1, { 'state.heap.bytes': '4MiB' }));
  expect(error.message).toMatch(/800 replicas .* give it more memory/);
});

test('in a cluster such a node votes, and serves once a topic is purged', async () => {
  const { run, pass, cluster, admin, create } = await smallNodes(2, '12MiB');
  await run(create('a', 800));
  await cluster.killNode(2);
  let isStarted = false;
  void cluster.servers.start(2, { 'state.heap.bytes': '4MiB' }).then(() => (isStarted = true));
  await pass(8_000);
  expect(isStarted).toBe(false);
  await run(admin.deleteTopics(['a'], { purge: true }));
  await pass(5_000);
  expect(isStarted).toBe(true);
});
