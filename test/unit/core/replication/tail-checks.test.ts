import { expect, test } from 'vitest';
import { replaceFile } from '../../../../src/base/env/replace-file.ts';
import { openClient } from '../../../../src/client/client.ts';
import { askLogEnds } from '../../../../src/core/broker/offsets/end-offsets.ts';
import { encodeCheckpoints } from '../../../../src/core/log/format/checkpoints.ts';
import { readCheckpoints } from '../../../../src/core/log/write/checkpoint-file.ts';
import { rotFile } from '../../../simulation/env/bit-rot.ts';
import { hostOf, ServerCluster } from '../../../support/server-cluster.ts';

const IDS = [1, 2, 3];
const SEGMENT = '/data/t-0/00000000000000000000.log';
/** No marks are written, so all records are among the newest bytes of the segment. */
const SETTINGS = { 'log.journal.commit.max.bytes': '0', 'log.marks.interval.ms': '600000' };
const movedSettings = (id) => ({
  ...SETTINGS,
  'peer.listener': `${hostOf(id)}:9193`,
  'peer.advertised.listener': `${hostOf(id)}:9193`,
});

/** Three records are acknowledged. */
async function written(minimum, more = {}) {
  const settings = { ...SETTINGS, ...more };
  const cluster = new ServerCluster(1, IDS);
  const start = (ids) => cluster.run(Promise.all(ids.map((id) => cluster.start(id, settings))));
  await start(IDS);
  const deps = { env: cluster.clients.env, transport: cluster.transport };
  const client = await cluster.run(
    openClient({ brokers: IDS.map((id) => `${hostOf(id)}:9095`) }, deps),
  );
  await cluster.run(
    client.admin().createTopic({ name: 't', configs: { 'min.insync.replicas': minimum } }),
  );
  const producer = client.producer({ value: 'string', idempotent: false });
  const send = async () => (await cluster.run(producer.send({ topic: 't', value: 'v' }))).offset;
  for (let count = 0; count < 3; count++) await send();
  const [leader] = await cluster.leaders(1, 't');
  const others = IDS.filter((id) => id !== leader);
  const disk = cluster.node(leader).machine.disk.state;
  /** The leader is the last in sync when it goes down, and a bit of its records flips. */
  const damage = async () => {
    for (const id of others) await cluster.stop(id);
    cluster.crash(leader);
    rotFile(disk, SEGMENT, { type: 'flip', position: 100, bit: 0 });
  };
  const said = (part) => cluster.node(leader).log.some(({ message }) => message.includes(part));
  return { cluster, client, start, send, leader, others, damage, said };
}

test.for(['1', '2'])(
  'with a minimum of %s, a leader that has cut acknowledged records lets another replica lead',
  async (minimum) => {
    const { start, send, damage, said } = await written(minimum);
    await damage();
    await start(IDS);
    expect(await send()).toBe(3);
    // Otherwise an eligible replica may be elected first.
    if (minimum === '1') expect(said('lets a newer one lead')).toBe(true);
  },
);

test('it stays unchecked through another crash', async () => {
  const { cluster, start, send, leader, others, damage } = await written('1');
  await damage();
  // It gets its metadata from a node whose logs never open.
  const { machine } = cluster.node(others[0]);
  machine.disk.plan({ operation: 'open', path: /t-0/, isStuck: true, times: Infinity });
  void cluster.start(others[0], SETTINGS);
  await start([leader]);
  for (const id of [leader, others[0]]) cluster.crash(id, 'power');
  machine.disk.clearFaults();
  await start(IDS);
  expect(await send()).toBe(3);
});

test('a clean stop of 0.3.0, which noted its cut in cut-tails, leaves the replica unchecked', async () => {
  const { cluster, start, send, leader, others, damage, said } = await written('1');
  await damage();
  const { machine: stuck } = cluster.node(others[0]);
  stuck.disk.plan({ operation: 'open', path: /t-0/, isStuck: true, times: Infinity });
  void cluster.start(others[0], SETTINGS);
  await start([leader]);
  await cluster.stop(leader);
  cluster.crash(others[0]);
  stuck.disk.clearFaults();
  const { machine } = cluster.node(leader);
  machine.restart();
  const { files } = machine.env;
  // That release stored neither epoch markers nor a record of the stop.
  const { logs, journal, cleanStop } = await cluster.run(readCheckpoints(files, '/data'));
  expect(cleanStop.unchecked).toHaveLength(1);
  const unmarked = Array.from(logs.values(), ({ marker: _, ...checkpoint }) => checkpoint);
  await cluster.run(
    replaceFile(files, '/data', 'durable-marks', encodeCheckpoints(unmarked, journal)),
  );
  await cluster.run(replaceFile(files, '/data', 'cut-tails', Buffer.from('t-0')));
  await start(IDS);
  expect(await send()).toBe(3);
  expect(said('lets a newer one lead')).toBe(true);
  expect(machine.disk.state.tree.find('/data/cut-tails', 'test')).toBeUndefined();
});

test('without another report it does not lead', async () => {
  const { cluster, start, leader, others, damage } = await written('1');
  await damage();
  cluster
    .node(others[0])
    .machine.disk.plan({ operation: 'open', path: /t-0/, isStuck: true, times: Infinity });
  void cluster.start(others[0], SETTINGS);
  await start([leader]);
  await cluster.pass(40_000);
  expect(cluster.node(leader).server.readiness.unservedPartitions).toEqual(['t-0']);
});

test('a replica that was emptied after its report does not become the successor', async () => {
  const { cluster, client, start, send, leader, others, damage } = await written('1');
  const [emptied, late] = others;
  await damage();
  await start([leader, emptied]);
  await cluster.pass(2_000);
  for (const replicaIds of [[leader, late], IDS]) {
    const partitions = [{ topic: 't', partition: 0, replicaIds }];
    await cluster.run(client.admin().reassignPartitions({ partitions }));
    await cluster.pass(1_000);
  }
  await start([late]);
  expect(await send()).toBe(3);
});

test('a broker tells where its log ends only in the leader epoch of the question', async () => {
  const { cluster, client, others } = await written('1');
  const { topicId, partitions } = await cluster.run(client.admin().describeTopic('t'));
  const ask = (...epochsAhead) => {
    const channel = cluster.transport.connect(`${hostOf(others[0])}:9093`, {
      maxMessageBytes: 1e6,
    });
    const requests = epochsAhead.map((ahead) => {
      const leaderEpoch = partitions[0].leaderEpoch + ahead;
      return {
        topic: 't',
        partition: 0,
        end: { topicId, leaderEpoch, nextOffset: 0, lastEpoch: -1 },
      };
    });
    return cluster.run(askLogEnds(() => channel, others[0], requests));
  };
  expect(await ask(0)).toMatchObject([{ nextOffset: 3, continues: true }]);
  expect(await ask(1)).toEqual([]);
  expect(await ask(-1)).toEqual([]);
  // The last question takes a second call. Its answer must not pass for that of the first.
  expect(await ask(...Array(1_000).fill(1), 0)).toEqual([]);
});

test('a new leader epoch waits for reports again', async () => {
  const { cluster, client, start, send, leader, others, damage } = await written('1');
  const [moved, late] = others;
  await damage();
  await start([leader, moved]);
  await cluster.pass(25_000);
  const partitions = [{ topic: 't', partition: 0, replicaIds: [leader, late] }];
  await cluster.run(client.admin().reassignPartitions({ partitions }));
  await cluster.pass(10_000);
  await start([late]);
  expect(await send()).toBe(3);
});

test('a node whose journal is given up as the manual says lets another replica lead', async () => {
  const { cluster, start, send, leader, others } = await written('1', {
    'log.journal.commit.max.bytes': '128KiB',
  });
  for (let count = 3; count < 50; count++) await send();
  for (const id of others) await cluster.stop(id);
  cluster.crash(leader);
  const { machine } = cluster.node(leader);
  machine.restart();
  const { files } = machine.env;
  const parts = (await cluster.run(files.list('/data'))).filter((name) =>
    name.startsWith('commit-journal'),
  );
  expect(parts).not.toEqual([]);
  for (const name of parts) await cluster.run(files.removeFile(`/data/${name}`));
  await cluster.run(replaceFile(files, '/data', 'cut-tails', Buffer.from(parts.join('\n'))));
  await start(IDS);
  expect(await send()).toBe(50);
});

test.for([
  [0, 1],
  [1, 0],
])('the third node keeps what two others have cut (order %i, %i)', async (order) => {
  const { cluster, start, leader, others } = await written('2');
  const [follower, whole] = others;
  await cluster.pass(100);
  await cluster.stop(whole);
  const cut = order.map((at) => [leader, follower][at]);
  for (const id of cut) cluster.crash(id);
  for (const id of cut) {
    const disk = cluster.node(id).machine.disk.state;
    rotFile(disk, SEGMENT, { type: 'flip', position: 100, bit: 0 });
  }
  await start(cut);
  await cluster.pass(10_000);
  await start([whole]);
  await cluster.pass(2_000);
  const replica = cluster.node(whole).server.broker.services.replicas.partition('t', 0);
  expect([replica.log.logEndOffset, replica.follower.conflict]).toEqual([3, { from: 1, to: 3 }]);
});

test('a former leader with a longer log of an older epoch does not become the successor', async () => {
  const { cluster, client, start, send, leader: former, others } = await written('1');
  for (const id of others) cluster.wires.cut(hostOf(former), hostOf(id));
  const hasty = client.producer({ value: 'string', idempotent: false, acks: 'leader' });
  for (let count = 0; count < 5; count++) await cluster.run(hasty.send({ topic: 't', value: 'v' }));
  await cluster.pass(100);
  cluster.crash(former);
  cluster.wires.mend();
  expect(await send()).toBe(3);
  const [leader] = await cluster.leaders(others[0], 't');
  await cluster.stop(others.find((id) => id !== leader));
  cluster.crash(leader);
  rotFile(cluster.node(leader).machine.disk.state, SEGMENT, {
    type: 'flip',
    // In the last record, as the marker has put the others below the checkpoint.
    position: 250,
    bit: 0,
  });
  await start(IDS);
  expect(await send()).toBe(4);
});

test('an older copy that takes the place of its node at another address loses nothing', async () => {
  const { cluster, start, send, leader, others } = await written('1');
  const copy = cluster.node(leader).machine.disk.state.clone();
  await send();
  for (const id of others) await cluster.stop(id);
  // It has the newest metadata, so that only its records tell that it is older.
  const disk = cluster.node(leader).machine.disk.state;
  cluster.crash(leader);
  rotFile(disk, SEGMENT, { type: 'old', content: copy.tree.find(SEGMENT, 'test').content });
  const started = cluster.start(leader, movedSettings(leader));
  await start(others);
  await cluster.run(started);
  expect(await send()).toBe(4);
});

test.for(['stayed', 'moved'])(
  'an older copy with unsafe records gives way to a replica that has %s',
  async (how) => {
    const { cluster, client, start, send, leader, others } = await written('2');
    for (const id of others) cluster.wires.cut(hostOf(leader), hostOf(id));
    const hasty = client.producer({ value: 'string', idempotent: false, acks: 'leader' });
    for (let count = 0; count < 5; count++)
      await cluster.run(hasty.send({ topic: 't', value: 'v' }));
    await cluster.pass(5_000);
    const disk = cluster.node(leader).machine.disk.state;
    const copy = disk.clone();
    cluster.wires.mend();
    await cluster.pass(5_000);
    expect(await send()).toBe(3);
    // The node of the copy is the last in sync.
    for (const id of others) await cluster.stop(id);
    cluster.crash(leader);
    rotFile(disk, SEGMENT, { type: 'old', content: copy.tree.find(SEGMENT, 'test').content });
    const started = cluster.start(leader, movedSettings(leader));
    await start([others[0]]);
    await cluster.run(started);
    await cluster.run(
      cluster.start(others[1], how === 'moved' ? movedSettings(others[1]) : SETTINGS),
    );
    expect(await send()).toBe(4);
  },
);
