import { expect, test } from 'vitest';
import { ApiError, Errors } from '../../../../src/base/model/errors.ts';
import { hostOf } from '../../../support/server-cluster.ts';
import { groupWorld, valuesOf } from './group-world.ts';

const text = { from: 'earliest', value: 'string' };

/** Node 1 is the coordinator, and leads `t`. */
async function twoNodes() {
  const settings = { 'offsets.topic.replication.factor': '1' };
  const world = await groupWorld(1, { nodes: 2, settings });
  const first = world.join({ group: 'first' });
  await world.pass(1_000);
  await world.run(first.close());
  await world.cluster.move('__consumer_offsets', 0, 1);
  return world;
}

test('a member begins although the broker that it asks still knows the old topic', async () => {
  const { cluster, wire, join, pass } = await twoNodes();
  cluster.servers.wires.cut(hostOf(1), hostOf(2));
  await pass(2_000);
  await cluster.addTopic('t');
  await cluster.fill('t', 0, 2);
  wire.onCall = (call, nodeId) => {
    if (call === 'DescribeTopics' && nodeId === 1) throw new ApiError(Errors.NETWORK_EXCEPTION);
  };
  const values = valuesOf(join(text));
  await pass(5_000);
  expect(values).toEqual([]);
  wire.onCall = () => {};
  await pass(15_000);
  expect(values).toHaveLength(2);
});

test.each(['earliest', 'latest'])(
  'a member from %s begins when a topic without a leader is created again',
  async (from) => {
    const { cluster, admin, join, pass, run } = await twoNodes();
    await cluster.addTopic('u');
    await cluster.move('u', 0, 2);
    await cluster.killNode(2);
    await pass(3_000);
    const values = valuesOf(join({ ...text, topics: /^[tu]$/, from }));
    await pass(1_000);
    await run(admin.deleteTopic('u', { purge: true }));
    await run(admin.createTopic({ name: 'u', partitionCount: 1, replicationFactor: 1 }));
    await pass(6_000);
    for (const topic of ['t', 'u']) await cluster.fill(topic, 0, 2);
    await pass(1_000);
    expect(values).toHaveLength(4);
  },
);

test('a member begins when a topic is created again just after its assignment', async () => {
  const { cluster, wire, join, pass } = await groupWorld();
  const recreated = Promise.withResolvers();
  let isAsked = false;
  wire.aroundCall = async (call, send) => {
    if (call === 'DescribeTopics' && !isAsked) {
      isAsked = true;
      await recreated.promise;
    }
    return send();
  };
  const values = valuesOf(join({ ...text, topics: /^t$/ }));
  await pass(500);
  expect(isAsked).toBe(true);
  await cluster.addTopic('t');
  await cluster.fill('t', 0, 2);
  recreated.resolve();
  await pass(5_000);
  expect(values).toHaveLength(2);
});

test('a pattern member from latest begins when one of its topics is deleted meanwhile', async () => {
  const { cluster, admin, join, pass, run } = await twoNodes();
  await cluster.addTopic('u');
  await cluster.move('u', 0, 2);
  await cluster.killNode(2);
  await pass(3_000);
  const values = valuesOf(join({ ...text, topics: /^[tu]$/, from: 'latest' }));
  await pass(1_000);
  await run(admin.deleteTopic('u', { purge: true }));
  await pass(10_000);
  await cluster.fill('t', 0, 2);
  await pass(1_000);
  expect(values).toHaveLength(2);
});

test('a running member goes on when it learns of the new topic before its coordinator', async () => {
  const { cluster, join, pass, warnings } = await twoNodes();
  await cluster.move('__consumer_offsets', 0, 2);
  const values = valuesOf(join(text));
  await pass(1_000);
  cluster.servers.wires.cut(hostOf(1), hostOf(2));
  await pass(2_000);
  await cluster.addTopic('t');
  await cluster.fill('t', 0, 2);
  await pass(1_000);
  expect(warnings()).toContainEqual(expect.stringContaining('the topic was created again'));
  cluster.servers.wires.mend();
  await pass(15_000);
  expect(values).toHaveLength(2);
});

test('a member seeks in onAssigned although its coordinator still knows the old topic', async () => {
  const { cluster, wire, join, pass, run } = await twoNodes();
  await cluster.move('__consumer_offsets', 0, 2);
  await cluster.fill('t', 0, 3);
  const first = join(text);
  valuesOf(first);
  await pass(1_000);
  await run(first.close());
  cluster.servers.wires.cut(hostOf(1), hostOf(2));
  await pass(2_000);
  await cluster.addTopic('t');
  await cluster.fill('t', 0, 5);
  wire.onCall = (call, nodeId) => {
    if (call === 'DescribeTopics' && nodeId === 2) throw new ApiError(Errors.NETWORK_EXCEPTION);
  };
  const onAssigned = () => member.seek({ topic: 't', partition: 0, timestampMs: 0 });
  const member = join({ ...text, onAssigned });
  const values = valuesOf(member);
  await pass(10_000);
  cluster.servers.wires.mend();
  await pass(45_000);
  expect(values).toHaveLength(5);
});

test('the lag is known while a handler still works on the old topic', async () => {
  const { cluster, join, pass, run, sleep } = await groupWorld();
  await cluster.fill('t', 0, 2);
  const member = join(text);
  void member.run({ order: 'partition' }, () => sleep(10_000));
  await pass(2_000);
  await cluster.addTopic('t');
  await pass(500);
  expect(await run(member.lag())).toHaveLength(1);
});

/** A stopped group, whose topic was purged and made again with two records. */
async function stoppedAndPurged(from: string) {
  const world = await groupWorld(1, { settings: { 'offsets.retention.check.interval.ms': '1s' } });
  const { cluster, admin, join, pass, run } = world;
  await cluster.fill('t', 0, 1);
  const member = join({ ...text, from });
  valuesOf(member);
  await pass(1_000);
  await run(member.close());
  await run(admin.deleteTopic('t'));
  await run(admin.createTopic({ name: 't', partitionCount: 1, replicationFactor: 1 }));
  await cluster.fill('t', 0, 2);
  await run(admin.purgeTopic('t'));
  await pass(3_000);
  return world;
}

test('a stopped group from latest reads all of the new topic after the old one is purged', async () => {
  const { join, pass } = await stoppedAndPurged('latest');
  const values = valuesOf(join({ ...text, from: 'latest' }));
  await pass(2_000);
  expect(values).toHaveLength(2);
});

test('a stopped group fails if retention has passed it in the new topic', async () => {
  const { admin, join, pass, run, failure } = await stoppedAndPurged('earliest');
  await run(admin.alterConfigs([{ name: 't', set: { 'retention.ms': '1000' } }], { force: true }));
  await pass(400_000);
  expect((await failure(join(text).run(() => {}))).code).toBe('OFFSET_OUT_OF_RANGE');
});
