import { expect, test } from 'vitest';
import { openClient } from '../../../../../src/client/client.ts';
import { rotFile } from '../../../../simulation/env/bit-rot.ts';
import { DATA_DIR, hostOf, ServerCluster } from '../../../../support/server-cluster.ts';

const UNCLEAN = 'unclean.leader.election.enable';
const SEGMENT = `${DATA_DIR}/t-0/00000000000000000000.log`;
/** So many that the metadata outlive all replicas of the partition. */
const IDS = [1, 2, 3, 4, 5, 6, 7];

/** A partition with the record "first", which takes records while one replica is in sync. */
async function open(replicationFactor, own = {}, settings = {}) {
  const cluster = new ServerCluster(3, IDS);
  const start = async (...ids) => {
    await cluster.run(Promise.all(ids.map((id) => cluster.start(id, settings))));
    // The other nodes learn a moment later that these are in service.
    await cluster.pass(100);
  };
  await start(...IDS);
  const brokers = IDS.map((id) => `${hostOf(id)}:9095`);
  const ports = { env: cluster.clients.env, transport: cluster.transport };
  const client = await cluster.run(openClient({ brokers }, ports));
  const admin = client.admin();
  const configs = { 'min.insync.replicas': 1, ...own };
  await cluster.run(admin.createTopic({ name: 't', replicationFactor, configs }));
  const partition = async () => (await cluster.run(admin.describeTopic('t'))).partitions[0];
  const send = (value) =>
    cluster.run(client.producer({ value: 'string' }).send({ topic: 't', value }));
  const options = { topics: ['t'], from: 'earliest', until: 'end', value: 'string' };
  const read = () => cluster.run(Array.fromAsync(client.consumer(options), ({ value }) => value));
  const elect = async () =>
    (await cluster.run(admin.electLeaders([], { unclean: true, force: true })))[0];
  await send('first');
  const { replicaIds } = await partition();
  return { cluster, admin, replicaIds, start, partition, send, read, elect };
}

/** The first replica has three records and is down. The second has one, the third two. */
async function staggered() {
  const world = await open(3);
  const { cluster, replicaIds, send } = world;
  await cluster.stop(replicaIds[1]);
  await send('second');
  await cluster.stop(replicaIds[2]);
  await send('third');
  await cluster.stop(replicaIds[0]);
  return world;
}

test('the replica with the most records is elected, not the first', async () => {
  const { replicaIds, start, elect, read } = await staggered();
  await start(replicaIds[1], replicaIds[2]);
  expect((await elect()).leaderId).toBe(replicaIds[2]);
  expect(await read()).toEqual(['first', 'second']);
});

test('an unreadable replica comes last', async () => {
  const { cluster, replicaIds, start, elect, read } = await staggered();
  rotFile(cluster.node(replicaIds[2]).machine.disk.state, SEGMENT, { type: 'cut', size: 100 });
  await start(replicaIds[1], replicaIds[2]);
  expect((await elect()).leaderId).toBe(replicaIds[1]);
  expect(await read()).toEqual(['first']);
});

test('of two replicas with the same records, the one without known damage is elected', async () => {
  const { cluster, replicaIds, start, send, elect, read } = await open(
    3,
    {},
    { 'log.scrub.interval.ms': '1000', 'log.scrub.bytes.per.second': '1000000' },
  );
  const [leader, ...others] = replicaIds;
  const [rotten, sound] = others.toSorted();
  await send('second');
  for (const id of others) await cluster.stop(id);
  await send('third');
  await cluster.stop(leader);
  await start(rotten, sound);
  rotFile(cluster.node(rotten).machine.disk.state, SEGMENT, { type: 'flip', position: 68, bit: 0 });
  await cluster.pass(3_000);
  expect((await elect()).leaderId).toBe(sound);
  expect(await read()).toEqual(['first', 'second']);
});

test('a replica that knows of a deletion beats one that has only deleted records', async () => {
  const { cluster, admin, replicaIds, start, send, elect, read } = await open(3);
  const [leader, stale, current] = replicaIds;
  await cluster.stop(stale);
  await send('second');
  await cluster.run(admin.deleteRecords([{ topic: 't', partition: 0, beforeOffset: 2 }]));
  for (const id of [current, leader]) await cluster.stop(id);
  await start(stale, current);
  expect((await elect()).leaderId).toBe(current);
  expect(await read()).toEqual([]);
  expect((await send('third')).offset).toBe(2);
});

test('nobody is elected while a candidate in service cannot be asked', async () => {
  const { cluster, replicaIds, start, elect } = await staggered();
  const [, short, long] = replicaIds;
  await start(short, long);
  const controller = await cluster.controller(short);
  const asked = IDS.find((id) => !replicaIds.includes(id) && id !== controller);
  cluster.wires.cut(hostOf(asked), hostOf(long));
  const ports = { env: cluster.clients.env, transport: cluster.transport };
  const client = await cluster.run(openClient({ brokers: [`${hostOf(asked)}:9095`] }, ports));
  const [{ error }] = await cluster.run(
    client.admin().electLeaders([], { unclean: true, force: true }),
  );
  expect(error.message).toContain('have said how many records of t-0 they have; ask again');
  cluster.wires.mend();
  expect((await elect()).leaderId).toBe(long);
});

test.each([
  ['nothing is set', {}, {}, false],
  ['its topic allows it', {}, { [UNCLEAN]: true }, true],
  ['the nodes allow it', { [UNCLEAN]: 'true' }, {}, true],
  ['only the nodes allow it', { [UNCLEAN]: 'true' }, { [UNCLEAN]: false }, false],
])('a replica that is behind, alone, when %s', async (_, settings, own, leads) => {
  const { cluster, replicaIds, start, partition, send, read } = await open(2, own, settings);
  const [ahead, behind] = replicaIds;
  await cluster.stop(behind);
  await send('second');
  cluster.crash(ahead);
  await start(behind);
  await cluster.pass(12_000);
  expect((await partition()).leaderId).toBe(leads ? behind : -1);
  await start(ahead);
  await cluster.pass(3_000);
  expect((await partition()).isrIds).toHaveLength(2);
  expect(await read()).toEqual(leads ? ['first'] : ['first', 'second']);
});

test('the setting does not let an empty replica lead', async () => {
  const { cluster, replicaIds, start, read } = await open(2, { [UNCLEAN]: true });
  const [whole, emptied] = replicaIds;
  cluster.wipe(emptied);
  await cluster.pass(4_000);
  expect(await cluster.run(cluster.replaceBroker(whole, emptied))).toBe(true);
  await cluster.stop(whole);
  await start(emptied);
  await cluster.pass(12_000);
  await start(whole);
  expect(await read()).toEqual(['first']);
});

test('the setting does not let a replica lead that is still being added', async () => {
  const slow = { 'leader.replication.throttled.rate': '100000' };
  const { cluster, admin, replicaIds, start, send, read } = await open(
    1,
    { [UNCLEAN]: true },
    slow,
  );
  const [old] = replicaIds;
  for (let count = 0; count < 9; count++) await send('x'.repeat(100_000));
  const move = { topic: 't', partition: 0, replicaIds: [(old % IDS.length) + 1] };
  await cluster.run(admin.reassignPartitions({ partitions: [move] }));
  await cluster.pass(1_000);
  await cluster.stop(old);
  await cluster.pass(12_000);
  await start(old);
  expect(await read()).toHaveLength(10);
});
