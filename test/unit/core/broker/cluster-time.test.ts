import { expect, test } from 'vitest';
import { adminMethods } from '../../../../src/base/rpc/api/services.ts';
import { clientWorld } from '../../../support/client-world.ts';

const DAY_MS = 86_400_000;
const settings = { 'log.retention.check.interval.ms': '1000', 'min.insync.replicas': '1' };

/** `t` has three records of today. Node 1 is the controller. */
async function withRecords(nodes, leaderId) {
  const world = await clientWorld({ nodes, settings });
  const { cluster, client, run, pass } = world;
  await cluster.addTopic('t');
  await cluster.move('t', 0, leaderId);
  await run(client.producer().sendBatch(Array(3).fill({ topic: 't', value: 'x' })));
  return {
    ...world,
    jump: (nodeId, ms) => cluster.servers.node(nodeId).machine.clock.jumpWall(ms),
    async count() {
      await pass(40_000);
      return (await cluster.values('t')).length;
    },
    async wrongClocks() {
      const { problems } = await run(client.admin().checkHealth());
      return problems.filter(({ kind }) => kind === 'clock-wrong').map(({ cause }) => cause);
    },
  };
}

test.each([1, 2])(
  'node %i deletes nothing by its own wrong clock, and health names it',
  async (id) => {
    const { jump, count, wrongClocks } = await withRecords(3, id);
    jump(id, 30 * DAY_MS);
    expect(await count()).toBe(3);
    expect(await wrongClocks()).toEqual([expect.stringMatching(`node ${id} is 30 days ahead`)]);
    jump(3, 30 * DAY_MS);
    expect(await count()).toBe(0);
  },
);

test('one clock that is behind holds no retention up', async () => {
  const { jump, count, wrongClocks } = await withRecords(3, 2);
  for (const id of [2, 3]) jump(id, 8 * DAY_MS);
  expect(await count()).toBe(0);
  expect(await wrongClocks()).toEqual([expect.stringMatching('node 1 is 8 days behind')]);
});

test.each([3650, -30])(
  'a record that a leader %i days off has taken stays for its retention',
  async (days) => {
    const { client, cluster, env, run, pass, jump, count } = await withRecords(3, 2);
    jump(2, days * DAY_MS);
    await pass(5_000);
    await cluster.deleteRecords('t', 0, 3);
    const timestampMs = env.clock.wallMs() - 40 * DAY_MS;
    await run(client.producer().send({ topic: 't', value: 'x', timestampMs }));
    jump(2, -days * DAY_MS);
    expect(await count()).toBe(1);
    for (const id of [1, 2, 3]) jump(id, 8 * DAY_MS);
    expect(await count()).toBe(0);
  },
);

test('a node that starts alone waits for a second clock, unless it is the only node', async () => {
  for (const [nodes, left] of [
    [2, 3],
    [1, 0],
  ]) {
    const { cluster, jump, count } = await withRecords(nodes, 1);
    await count();
    for (let id = nodes; id > 0; id--) await cluster.killNode(id);
    await cluster.startNode(1);
    jump(1, 30 * DAY_MS);
    expect(await count()).toBe(left);
  }
});

test('the wrong clock of the controller purges no deleted topic', async () => {
  const { client, run, pass, jump } = await withRecords(2, 2);
  jump(1, -30 * DAY_MS);
  await pass(5_000);
  await run(client.admin().deleteTopic('t'));
  jump(1, 60 * DAY_MS);
  await pass(120_000);
  expect(await run(client.admin().listDeletedTopics())).toHaveLength(1);
  jump(2, 30 * DAY_MS);
  await pass(120_000);
  expect(await run(client.admin().listDeletedTopics())).toEqual([]);
});

test('a wrong clock drops no tombstone, and expires no offset', async () => {
  const { cluster, client, run, pass } = await clientWorld({
    nodes: 2,
    settings: {
      'offsets.retention.minutes': '10080',
      'offsets.retention.check.interval.ms': '1000',
      'log.cleaner.backoff.ms': '1000',
      'offsets.topic.num.partitions': '2',
    },
  });
  const jump = (nodeId, ms) => cluster.servers.node(nodeId).machine.clock.jumpWall(ms);
  const configs = {
    'cleanup.policy': 'compact',
    'min.cleanable.dirty.ratio': '0',
    'segment.ms': '1000',
  };
  await run(client.admin().createTopic({ name: 't', replicationFactor: 1, configs }));
  await cluster.move('t', 0, 2);
  const send = async (key, value) => {
    await run(client.producer().send({ topic: 't', key, value }));
    await pass(10_000);
  };
  await send('gone', null);
  await send('a', 'x');
  const groups = ['a', 'b', 'c', 'd'];
  for (const group of groups)
    await run(client.admin().resetGroupOffsets(group, [{ topic: 't', to: 'earliest' }]));
  const left = async () => {
    await pass(5_000);
    for (const key of ['b', 'c']) await send(key, 'x');
    return [(await cluster.values('t'))[0], (await run(client.admin().listGroups())).groups.length];
  };
  jump(2, 30 * DAY_MS);
  expect(await left()).toEqual([null, 4]);
  jump(1, 30 * DAY_MS);
  expect(await left()).toEqual(['x', 0]);
});

test('a controller that has just started with a clock far behind purges no deleted topic', async () => {
  const { cluster, client, run, pass, jump } = await withRecords(2, 2);
  for (const id of [2, 1]) await cluster.killNode(id);
  jump(1, -30 * DAY_MS);
  await cluster.startNode(1);
  await cluster.startNode(2);
  await cluster.servers.call(1, adminMethods.deleteTopics, { names: ['t'] });
  jump(1, 30 * DAY_MS);
  await pass(120_000);
  expect(await run(client.admin().listDeletedTopics())).toHaveLength(1);
});
