import { expect, test } from 'vitest';
import { adminMethods } from '../../../../src/base/rpc/api/services.ts';
import { silentLogger } from '../../../../src/base/telemetry/logger.ts';
import { newPartitions } from '../../../../src/core/controller/change-plan.ts';
import { replayEncoded } from '../../../../src/core/controller/metadata-replica.ts';
import { emptyImage, topicByName } from '../../../../src/core/metadata/image.ts';
import { MetadataQuorum } from '../../../../src/core/quorum/metadata-quorum.ts';
import { SurvivingNode } from '../../../../src/server/storage/quorum-recovery.ts';
import { written } from '../../../simulation/scenarios/one-partition.ts';
import { DATA_DIR, ServerCluster } from '../../../support/server-cluster.ts';

/** Nodes 2 and 3 have worked on without node 1. Then all have lost their power. */
async function disaster(): Promise<ServerCluster> {
  const cluster = await ServerCluster.started(1);
  await cluster.createTopic(1, 'shared', 3);
  const single = { name: 'single', partitionCount: 3, replicationFactor: 1, configs: {} };
  await cluster.call(1, adminMethods.createTopics, { topics: [single], validateOnly: false });
  await cluster.pass(500);
  cluster.crash(1, 'power');
  for (const id of [2, 3]) {
    cluster.crash(id);
    await cluster.run(cluster.start(id));
  }
  await cluster.createTopic(2, 'later');
  await cluster.pass(500);
  for (const id of [2, 3]) cluster.crash(id, 'power');
  return cluster;
}

/** Runs a command on the machine of a stopped node, and cuts the power afterwards. */
async function offline(cluster: ServerCluster, id: number, command) {
  try {
    return await cluster.run(command(cluster.node(id).machine.restart()));
  } finally {
    cluster.crash(id, 'power');
  }
}

const survivor = (cluster, id, work) =>
  offline(cluster, id, (env) => SurvivingNode.use(DATA_DIR, env, work));
const recover = (cluster, id) => survivor(cluster, id, (node) => node.recover());
const rejoin = (cluster, id, clusterId) => survivor(cluster, id, (node) => node.rejoin(clusterId));
const startAll = (cluster, ...ids) => Promise.all(ids.map((id) => cluster.start(id)));

const storedImage = (cluster, id) =>
  offline(cluster, id, async (env) => {
    const quorum = await MetadataQuorum.open({ dataDirectory: DATA_DIR }, env, silentLogger);
    return replayEncoded(emptyImage, quorum.storedRecords(), quorum.storage.hardState.last.index);
  });

test('a recovery skips the epochs and producer ids of the lost metadata', async () => {
  const cluster = await disaster();
  await recover(cluster, 1);
  const [recovered, lost] = [await storedImage(cluster, 1), await storedImage(cluster, 2)];
  expect(recovered.position).toBeGreaterThan(lost.position);
  expect(recovered.nextProducerId).toBeGreaterThan(lost.nextProducerId);
  for (const [index, partition] of topicByName(recovered, 'shared').partitions.entries()) {
    const { leaderEpoch } = topicByName(lost, 'shared').partitions[index];
    expect(partition.leaderEpoch).toBeGreaterThan(leaderEpoch);
    expect(partition).toMatchObject({ isr: [1], eligible: [] });
    const [added] = newPartitions({ image: recovered }, topicByName(lost, 'shared').topicId, 3, [
      [1],
    ]);
    expect(added.leaderEpoch).toBeGreaterThan(leaderEpoch);
  }
});

test('a partition that only another node holds waits until that node rejoins', async () => {
  const cluster = await disaster();
  const { partitions } = await survivor(cluster, 1, (node) => node.report);
  expect(Object.values(partitions).map(({ length }) => length)).toEqual([4, 0, 2]);
  const clusterId = await recover(cluster, 1);
  await cluster.run(cluster.start(1));
  expect((await cluster.leaders(1, 'single')).toSorted()).toEqual([-1, -1, 1]);
  await rejoin(cluster, 2, clusterId);
  await cluster.run(cluster.start(2));
  expect((await cluster.leaders(1, 'single')).toSorted()).toEqual([-1, 1, 2]);
});

test('old voters that rejoin do not elect each other, and take the recovered metadata', async () => {
  const cluster = await disaster();
  const clusterId = await recover(cluster, 1);
  for (const id of [2, 3]) await rejoin(cluster, id, clusterId);
  const started = startAll(cluster, 2, 3);
  await cluster.pass(5_000);
  expect(cluster.node(2).server).toBeUndefined();
  await cluster.run(Promise.all([started, cluster.start(1)]));
  expect(await cluster.topics(2)).toEqual(['shared', 'single']);
});

test('an old majority that returns refuses to start beside the recovered node', async () => {
  const cluster = await disaster();
  const clusterId = await recover(cluster, 1);
  cluster.onFatal = ({ id }) => queueMicrotask(() => cluster.crash(id));
  await cluster.run(cluster.start(1));
  startAll(cluster, 2, 3).catch(() => {});
  await cluster.pass(10_000);
  for (const id of [2, 3]) expect(`${cluster.node(id).fatal}`).toContain(`=${clusterId}`);
  expect(await cluster.topics(1)).toEqual(['shared', 'single']);
  expect(cluster.node(1).fatal).toEqual([]);
});

test('a clone does not keep the voters of its original from starting, and its own can rejoin', async () => {
  const cluster = await disaster();
  const clusterId = await survivor(cluster, 1, (node) => node.recover('clone'));
  await cluster.run(cluster.start(1));
  await cluster.run(startAll(cluster, 2, 3));
  expect(await cluster.topics(2)).toContain('later');
  for (const id of [2, 3]) cluster.crash(id);
  await rejoin(cluster, 2, clusterId);
  await cluster.run(cluster.start(2));
  expect(await cluster.topics(2)).toEqual(['shared', 'single']);
});

test('a node that was recovered by mistake does not stop a healthy majority', async () => {
  const cluster = await ServerCluster.started(1);
  await cluster.stop(1);
  await recover(cluster, 1);
  await cluster.run(cluster.start(1));
  await cluster.pass(10_000);
  const majority = [2, 3].map((id) => cluster.node(id));
  expect(majority.flatMap(({ fatal }) => fatal)).toEqual([]);
  expect(JSON.stringify(majority.map(({ log }) => log))).toContain('stop node 1');
  await cluster.createTopic(2, 'later');
  expect(await cluster.topics(1)).toEqual([]);
});

test('an old observer that still runs does not serve in the recovered cluster', async () => {
  const cluster = await ServerCluster.started(1);
  await cluster.run(cluster.start(4));
  const { leaderId } = await cluster.call(1, adminMethods.describeQuorum, {});
  await cluster.pass(500);
  for (const id of [1, 2, 3]) cluster.crash(id, 'power');
  await recover(cluster, leaderId);
  await cluster.run(cluster.start(leaderId));
  await cluster.pass(10_000);
  const { brokers } = await cluster.call(leaderId, adminMethods.describeCluster, {});
  expect(brokers.map(({ nodeId }) => nodeId)).toEqual([leaderId]);
  expect(cluster.node(4).server.readiness.ready).toBe(false);
});

test('a cluster can be recovered again, also when positions outgrow 32 bits', async () => {
  const cluster = await disaster();
  for (let round = 0; round < 5; round++) {
    await rejoin(cluster, 2, await recover(cluster, 1));
    await cluster.run(startAll(cluster, 1, 2));
    await cluster.call(1, adminMethods.addVoter, { nodeId: 2 });
    await cluster.pass(2_000);
    const { topics } = await cluster.call(2, adminMethods.describeTopics, { names: ['shared'] });
    expect(topics[0].partitions[0].isrIds.toSorted()).toEqual([1, 2]);
    for (const id of [1, 2]) cluster.crash(id, 'power');
  }
});

test('a mistyped id is refused, and so is a node that was recovered by itself', async () => {
  const cluster = await disaster();
  const clusterId = await recover(cluster, 1);
  await expect(rejoin(cluster, 2, clusterId.slice(1))).rejects.toThrow('was not recovered from');
  await recover(cluster, 2);
  await expect(rejoin(cluster, 2, clusterId)).rejects.toThrow('was not recovered from');
});

test('a folder that is no data directory is refused and not created', async () => {
  const cluster = new ServerCluster(1, [1]);
  const { env } = cluster.add(1).machine;
  await expect(cluster.run(SurvivingNode.use('/typo', env, () => {}))).rejects.toThrow(
    'no metadata',
  );
  expect(await cluster.run(env.files.stat('/typo'))).toBeUndefined();
});

test('after a power cut at any step, the recovery is complete or can be repeated', async () => {
  const cluster = await disaster();
  const { disk } = cluster.node(1).machine;
  const states = [];
  disk.onChange = () => states.push(disk.state.clone());
  await recover(cluster, 1);
  let refusals = 0;
  for (const [seed, state] of states.entries()) {
    const after = new ServerCluster(seed, [1, 2, 3]);
    after.add(1, state);
    after.crash(1, 'power');
    if (!(await survivor(after, 1, (node) => node.isOnlyVoter))) {
      after.start(1).catch(({ message }) => message.includes('was interrupted') && refusals++);
      await after.pass(2_000);
      expect(after.node(1).server).toBeUndefined();
      after.crash(1);
      await recover(after, 1);
    }
    const { clusterId } = await after.run(after.start(1));
    expect(await after.call(1, adminMethods.describeCluster, {})).toMatchObject({ clusterId });
    expect(await after.topics(1)).toEqual(['shared', 'single']);
  }
  expect(refusals).toBeGreaterThan(0);
});

test('old voters wait for a recovered node that answers slowly', async () => {
  for (let seed = 1; seed <= 3; seed++) {
    const cluster = await disaster(seed);
    await recover(cluster, 1);
    cluster.onFatal = ({ id }) => queueMicrotask(() => cluster.crash(id));
    await cluster.run(cluster.start(1));
    cluster.node(1).machine.pause();
    for (const id of [2, 3]) cluster.start(id).catch(() => {});
    await cluster.pass(450);
    cluster.node(1).machine.resume();
    await cluster.pass(5_000);
    expect([2, 3].filter((id) => cluster.node(id).server !== undefined)).toEqual([]);
  }
});

test.for([false, true])(
  'a node that rejoins sets aside the records that the recovered one lacks (unreadable: %s)',
  async (isDamaged) => {
    const world = await written({ voters: [1, 2, 3] });
    const { cluster } = world;
    await world.crash(1);
    for (const value of ['second', 'third']) await world.send(value);
    await cluster.stop(2);
    cluster.crash(3, 'power');
    if (isDamaged) world.damage(2, 'third', 'cut');
    const clusterId = await recover(cluster, 1);
    await rejoin(cluster, 2, clusterId);
    await world.start(1, 2);
    await world.settle();
    expect(await world.values()).toEqual(['first']);
    expect([...world.folder(2).entries.keys()]).toContainEqual(
      expect.stringMatching(/^t-0.*-stray$/),
    );
  },
);
