import { expect, test } from 'vitest';
import { openClient } from '../../../../src/client/client.ts';
import { rotFile } from '../../../simulation/env/bit-rot.ts';
import { DATA_DIR, hostOf, ServerCluster } from '../../../support/server-cluster.ts';

const SEGMENT = `${DATA_DIR}/t-0/00000000000000000000.log`;
/** The journal is off, as its replay would repair the damage. */
const settings = {
  'log.journal.commit.max.bytes': '0',
  'replica.lag.time.max.ms': '1000',
  'log.tail.cache.bytes': '0',
};

const keptFolders = (cluster, id) =>
  [...cluster.node(id).machine.disk.tree.find(DATA_DIR, 'look').entries.keys()].filter((name) =>
    name.endsWith('-damaged'),
  );

/** A partition with the record "safe". */
async function open(replicationFactor) {
  const cluster = new ServerCluster(3, [1, 2, 3]);
  await cluster.run(Promise.all([1, 2, 3].map((id) => cluster.start(id, settings))));
  const brokers = [1, 2, 3].map((id) => `${hostOf(id)}:9095`);
  const ports = { env: cluster.clients.env, transport: cluster.transport };
  const client = await cluster.run(openClient({ brokers }, ports));
  const admin = client.admin();
  await cluster.run(admin.createTopic({ name: 't', partitionCount: 1, replicationFactor }));
  const partition = async () => (await cluster.run(admin.describeTopic('t'))).partitions[0];
  const send = (value, options = {}) =>
    cluster.run(client.producer({ value: 'string', ...options }).send({ topic: 't', value }));
  await send('safe');
  const { leaderId, replicaIds } = await partition();
  const { state } = cluster.node(leaderId).machine.disk;
  const flip = (position = state.tree.find(SEGMENT, 'rot').content.size - 1) =>
    rotFile(state, SEGMENT, { type: 'flip', position, bit: 7 });
  const options = { topics: ['t'], from: 'earliest', until: 'end', value: 'string' };
  const read = () => cluster.run(Array.fromAsync(client.consumer(options), ({ value }) => value));
  return { cluster, admin, leaderId, replicaIds, partition, send, flip, read };
}

test('a leader that is alone in sync and cannot send its last records hands over to an eligible replica', async () => {
  const { cluster, leaderId, replicaIds, partition, send, flip, read } = await open(2);
  const follower = replicaIds.find((id) => id !== leaderId);
  await cluster.stop(follower);
  await send('never safe', { acks: 'leader', idempotent: false });
  await cluster.stop(leaderId);
  cluster.start(leaderId, settings);
  await cluster.pass(8_000);
  flip();
  await cluster.run(cluster.start(follower, settings));
  await cluster.pass(5_000);
  expect((await partition()).isrIds).toHaveLength(2);
  await send('later');
  expect(await read()).toEqual(['safe', 'later']);
});

test('an unclean election passes over an unreadable replica for one that is behind', async () => {
  const { cluster, admin, leaderId, replicaIds, partition, send, flip, read } = await open(2);
  await cluster.run(
    admin.alterConfigs([{ name: 't', set: { 'min.insync.replicas': 1 } }], { force: true }),
  );
  const follower = replicaIds.find((id) => id !== leaderId);
  await cluster.stop(follower);
  await send('lost');
  await cluster.pass(3_000);
  cluster.crash(leaderId);
  flip();
  await cluster.run(Promise.all([leaderId, follower].map((id) => cluster.start(id, settings))));
  await cluster.pass(15_000);
  expect((await partition()).leaderId).toBe(-1);
  await cluster.run(admin.electLeaders([], { unclean: true, force: true }));
  await cluster.pass(5_000);
  expect((await partition()).isrIds).toHaveLength(2);
  expect(await read()).toEqual(['safe']);
});

// The checksum does not cover these bytes.
test.each(Array.from({ length: 17 }, (_, position) => position))(
  'a node starts after a crash with a flipped bit in byte %i of a batch, and copies the replica again',
  async (position) => {
    const { cluster, admin, leaderId, partition, flip, read } = await open(3);
    await cluster.pass(3_000);
    cluster.crash(leaderId);
    flip(position);
    await cluster.run(cluster.start(leaderId, settings));
    await cluster.pass(3_000);
    await cluster.run(admin.electLeaders());
    expect(await read()).toEqual(['safe']);
    expect((await partition()).leaderId).toBe(leaderId);
    expect(keptFolders(cluster, leaderId)).toEqual([]);
  },
);

test('a leader whose segment is deleted under it hands over, and copies the replica again', async () => {
  const { cluster, admin, leaderId, partition, send, read } = await open(3);
  await cluster.run(admin.alterConfigs([{ name: 't', set: { 'segment.bytes': 16_384 } }]));
  for (let count = 0; count < 3; count++) await send('x'.repeat(12_000));
  await cluster.pass(3_000);
  await cluster.run(cluster.node(leaderId).machine.env.files.removeFile(SEGMENT));
  expect(await read()).toHaveLength(4);
  await cluster.pass(3_000);
  expect((await partition()).isrIds).toHaveLength(3);
});

test('new replicas of a damaged only copy get into sync once the damaged records are deleted', async () => {
  const { cluster, admin, leaderId, partition, send, flip, read } = await open(1);
  await cluster.pass(1_000);
  flip();
  await send('later');
  const replicaIds = [...new Set([leaderId, 1, 2, 3])];
  await cluster.run(
    admin.reassignPartitions({ partitions: [{ topic: 't', partition: 0, replicaIds }] }),
  );
  await cluster.pass(5_000);
  expect((await partition()).isrIds).toEqual([leaderId]);
  await cluster.run(admin.deleteRecords([{ topic: 't', partition: 0, beforeOffset: 1 }]));
  await cluster.pass(10_000);
  expect((await partition()).isrIds).toHaveLength(3);
  expect(await read()).toEqual(['later']);
});

test.each([
  [6_000_000, 'the new copy needs the space'],
  [20_000_000, 'the replica is in sync or gone'],
])('with room for %i bytes, a damaged replica of 8 MB goes when %s', async (room, reason) => {
  const { cluster, leaderId, partition, send, flip } = await open(3);
  for (let count = 0; count < 80; count++) await send('x'.repeat(100_000));
  await cluster.pass(3_000);
  cluster.crash(leaderId);
  flip();
  const reserve = 1_000_000;
  cluster.node(leaderId).machine.disk.faults.spaceLeft = reserve + room;
  await cluster.run(
    cluster.start(leaderId, { ...settings, 'log.disk.free.min.bytes': `${reserve}` }),
  );
  await cluster.pass(15_000);
  expect((await partition()).isrIds).toHaveLength(3);
  expect(keptFolders(cluster, leaderId)).toEqual([]);
  const removals = cluster.node(leaderId).log.filter(({ message }) => /are removed/.test(message));
  expect(removals).toMatchObject([{ fields: { reason } }]);
});

test('a damaged replica keeps its files, through a power cut, while its leader is damaged too', async () => {
  const { cluster, admin, leaderId, replicaIds, send, flip, read } = await open(2);
  await send('later');
  await cluster.pass(3_000);
  const follower = cluster.node(replicaIds.find((id) => id !== leaderId));
  rotFile(follower.machine.disk.state, SEGMENT, { type: 'flip', position: 68, bit: 0 });
  flip();
  for (let restarts = 0; restarts < 2; restarts++) {
    cluster.crash(leaderId, 'power');
    await cluster.run(cluster.start(leaderId, settings));
    await cluster.pass(5_000);
  }
  await expect(read()).rejects.toMatchObject({ code: 'CORRUPT_MESSAGE' });
  const [kept] = keptFolders(cluster, leaderId);
  const { tree } = cluster.node(leaderId).machine.disk;
  const { content } = tree.find(SEGMENT.replace('t-0', kept), 'look');
  expect(Buffer.from(content.read(0, content.size)).includes('safe')).toBe(true);

  await cluster.run(admin.deleteTopics(['t'], { purge: true }));
  await cluster.pass(2_000);
  expect(keptFolders(cluster, leaderId)).toEqual([]);
});

test('an unreadable log of committed offsets does not pass for an empty one', async () => {
  const cluster = new ServerCluster(3, [1]);
  const single = { 'offsets.topic.num.partitions': '1', 'controller.quorum.voters': '' };
  await cluster.run(cluster.start(1, single));
  const ports = { env: cluster.clients.env, transport: cluster.transport };
  const admin = (await cluster.run(openClient({ brokers: [`${hostOf(1)}:9095`] }, ports))).admin();
  await cluster.run(admin.createTopic({ name: 't' }));
  await cluster.run(admin.resetGroupOffsets('g', [{ topic: 't', to: 'latest' }]));
  await cluster.pass(3_000);
  cluster.crash(1);
  const segment = SEGMENT.replace('t-0', '__consumer_offsets-0');
  rotFile(cluster.node(1).machine.disk.state, segment, { type: 'flip', position: 70, bit: 0 });
  await cluster.run(cluster.start(1, single));
  await expect(cluster.run(admin.describeGroup('g'))).rejects.toMatchObject({ retriable: true });
});
