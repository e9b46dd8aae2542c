import { describe, expect, test, vi } from 'vitest';
import { effort } from '../../support/effort.ts';
import { hostOf } from '../../support/server-cluster.ts';
import { item } from '../../unit/core/broker/broker-world.ts';
import { keyedBatch } from '../../unit/core/log/log-world.ts';
import { KeysWorld } from '../../unit/features/event-stores/broker/keys-world.ts';
import { segmentsOf } from '../cluster/flip-bit.ts';
import { KeyCluster, NODES } from '../keys/key-cluster.ts';
import { COMPACTION_LAG_MS, EVENTS, TABLE } from '../keys/key-topics.ts';

const REFUSED = /^(no answer|NOT_LEADER_OR_FOLLOWER)$/;

describe('during a slow look-up in a file', () => {
  async function withKeyInFile(): Promise<KeyCluster> {
    const keys = await KeyCluster.open(EVENTS);
    await keys.append(1, ['a=1']);
    await keys.flush(1);
    keys.slowDownLookUp(1);
    return keys;
  }

  test('a rival wins, and its entry leaves memory: the check still sees it', async () => {
    const keys = await withKeyInFile();
    const slow = keys.sendAppend(1, ['a=slow'], { a: 0 });
    await keys.cluster.pass(50);
    expect(await keys.append(1, ['a=quick'], { a: 0 })).toBe('a@9');
    await keys.flush(1);
    expect(await keys.cluster.run(slow)).toBe('VERSION_CONFLICT a@9');
  });

  test('a compressed batch of 4,000 keys lands: the check sees it', async () => {
    const keys = await withKeyInFile();
    const slow = keys.sendAppend(1, ['a=slow'], { a: 0 });
    await keys.cluster.pass(50);
    const producer = keys.client.producer({ key: 'string', value: 'string', compression: 'gzip' });
    const sends = Array.from({ length: 4_000 }, (_, at) =>
      producer.send({ topic: EVENTS.name, key: at === 3_000 ? 'a' : `k${at}`, value: 'v' }),
    );
    await keys.cluster.run(Promise.all(sends));
    expect(await keys.cluster.run(slow)).toBe('VERSION_CONFLICT a@3009');
  });

  test('an event comes: a subscriber that looks for it is woken', async () => {
    const keys = await withKeyInFile();
    const waiting = keys.sendRead(1, 'a', { after: 0, maxWaitMs: 30_000 });
    await keys.cluster.pass(50);
    await keys.append(1, ['a=2']);
    expect(await keys.cluster.run(waiting)).toBe('9:2 @9');
  });
});

describe('a subscriber that waits', () => {
  test('is woken by an event, and gets it when it is committed', async () => {
    const keys = await KeyCluster.open(EVENTS);
    const waiting = keys.sendRead(1, 'a', { maxWaitMs: 30_000, stale: true });
    await keys.cluster.pass(50);
    await keys.append(1, ['a=1']);
    expect(await keys.cluster.run(waiting)).toBe('0:1 @0');
  });

  test('is sent away when another node leads', async () => {
    const keys = await KeyCluster.open(EVENTS);
    const waiting = keys.sendRead(1, 'a', { maxWaitMs: 30_000, stale: true });
    await keys.cluster.pass(50);
    await keys.lead(2);
    expect(await keys.cluster.run(waiting)).toBe('NOT_LEADER_OR_FOLLOWER');
  });

  test('still hears of its key after the index was loaded again', async () => {
    const keys = await KeyCluster.open(EVENTS);
    await keys.flush(1);
    const waiting = keys.sendRead(1, 'a', { maxWaitMs: 30_000, stale: true });
    await keys.cluster.pass(50);
    keys.cluster
      .node(1)
      .machine.disk.plan({ operation: 'read', path: /\.keys$/, code: 'EIO', times: 5 });
    expect(await keys.read(1, 'filler', { limit: 1 })).toBe('0:x @7');
    await keys.append(1, ['a=1']);
    expect(await keys.cluster.run(waiting)).toBe('8:1 @8');
  });
});

test('nobody hears of an append that its leader takes to the grave', async () => {
  const keys = await KeyCluster.open(EVENTS);
  const { cluster } = keys;
  await keys.append(1, ['b=1']);
  keys.isolate(1);
  const first = keys.sendAppend(1, ['a=lost'], { a: 'none' }, 'one');
  await cluster.pass(20);
  const rival = keys.sendAppend(1, ['a=rival'], { a: 'none' }, 'two');
  const repeat = keys.sendAppend(1, ['a=lost'], { a: 'none' }, 'one');
  expect(await keys.read(1, 'a', { stale: true })).toBe('@none');
  await cluster.pass(500);
  cluster.crash(1);
  expect(await cluster.run(Promise.all([first, rival, repeat]))).toEqual(
    Array(3).fill('no answer'),
  );
  const next = await keys.successor();
  expect(await keys.append(next, ['c=1'])).toBe('c@1');
  expect(await keys.append(next, ['a=rival'], { a: 'none' }, 'two')).toBe('a@2');
  cluster.wires.mend();
  await keys.start(1);
  await keys.lead(1);
  expect(await keys.append(1, ['a=lost'], { a: 'none' }, 'one')).toBe('VERSION_CONFLICT a@2');
  expect(await keys.read(1, 'a')).toBe('2:rival @2');
});

test.each([{ a: 'none' as const }, {}])(
  'an append that expects %o is stored once, though its answer is lost and an attempt comes late',
  async (expected) => {
    const keys = await KeyCluster.open(EVENTS);
    const { cluster } = keys;
    const attemptAt = (node: number) => keys.sendAppend(node, ['a=1', 'b=1'], expected, 'one');
    cluster.wires.cutOneWay(hostOf(1), 'clients');
    expect(await cluster.run(attemptAt(1))).toBe('no answer');
    cluster.wires.mend();
    expect(await keys.append(1, ['a=2'], { a: 0 })).toBe('a@2');
    await keys.flush(1);
    cluster.node(1).machine.pause();
    const late = attemptAt(1);
    const next = await keys.successor();
    expect(await cluster.run(attemptAt(next))).toBe('duplicate a@0 b@1');
    cluster.node(1).machine.resume();
    expect(await cluster.run(late)).toMatch(/^(duplicate a@0 b@1|NOT_LEADER_OR_FOLLOWER)$/);
    await keys.lead(1);
    expect(await cluster.run(attemptAt(1))).toBe('duplicate a@0 b@1');
    expect(await keys.read(1, 'a')).toBe('0:1 2:2 @2');
  },
);

test('a leader that is cut off answers neither a read nor a conflict', async () => {
  const keys = await KeyCluster.open(TABLE);
  await keys.append(1, ['a=1']);
  keys.isolate(1);
  const next = await keys.successor();
  expect(await keys.append(next, ['a=2', 'b=1'], { a: 0 })).toBe('a@1 b@2');
  // It still believes that it leads.
  expect(await keys.read(1, 'a', { stale: true })).toBe('0:1 @0');
  expect(await keys.read(1, 'a')).toMatch(REFUSED);
  expect(await keys.read(1, 'b')).toMatch(REFUSED);
  expect(await keys.append(1, ['a=3'], { a: 1 })).toMatch(REFUSED);
  expect(await keys.append(1, ['b=2'], { b: 2 })).toMatch(REFUSED);
  expect(await keys.append(1, ['a=3'], { a: 0 })).toMatch(REFUSED);
});

test('a new leader that cannot commit refuses reads, which would hold up those of other partitions', async () => {
  const configs = { ...EVENTS.configs, 'min.insync.replicas': '2' };
  const keys = await KeyCluster.open({ ...EVENTS, configs }, [1, 2]);
  const { cluster } = keys;
  // Node 2 gets the record, and never hears that it is committed.
  cluster.wires.cutOneWay(hostOf(2), hostOf(1));
  void keys.sendAppend(1, ['a=1']);
  await cluster.pass(20);
  cluster.crash(1);
  expect(await keys.successor()).toBe(2);
  expect(await keys.read(2, 'a')).toBe('LEADER_NOT_AVAILABLE');
  cluster.wires.mend();
  await keys.start(1);
  await keys.lead(2);
  await cluster.pass(3_000);
  expect(await keys.read(2, 'a')).toBe('0:1 @0');
});

test('after a forced election no entry points at the record that has taken its offset', async () => {
  const configs = { ...EVENTS.configs, 'min.insync.replicas': '1' };
  const keys = await KeyCluster.open({ ...EVENTS, configs }, [1, 2]);
  const { cluster } = keys;
  await keys.append(1, ['a=1']);
  await cluster.stop(2);
  expect(await keys.append(1, ['a=lost'], { a: 0 }, 'one')).toBe('a@1');
  await keys.flush(1);
  await cluster.stop(1);
  await keys.start(2);
  await cluster.pass(5_000);
  await cluster.run(keys.client.admin().electLeaders([keys.place], { unclean: true }));
  await cluster.pass(500);
  expect(await keys.append(2, ['b=1'])).toBe('b@1');
  await keys.flush(2);
  await keys.start(1);
  // It sets its files aside, and copies the log.
  await cluster.pass(5_000);
  await keys.lead(1);
  expect(await keys.append(1, ['a=2'], { a: 0, b: 1 }, 'one')).toBe('a@10');
  expect(await keys.read(1, 'a')).toBe('0:1 10:2 @10');
});

test('a deleted key has no version on a replica that drops its tombstone, keeps it or is refilled', async () => {
  const keys = await KeyCluster.open(TABLE);
  const { cluster } = keys;
  const hasKey = (id: number): boolean =>
    [...segmentsOf(cluster.node(id).machine.disk.state, TABLE.name)].some(({ bytes }) =>
      Buffer.from(bytes).includes('doomed'),
    );
  await keys.append(1, ['doomed=1']);
  await keys.append(1, ['kept=1']);
  await keys.flush(1);
  await cluster.stop(3);
  expect(await keys.append(1, ['doomed'], { doomed: 0 })).toBe('doomed@none');
  // Only node 1 takes the records for old, as if another clock had confirmed its own.
  const { machine, server } = cluster.node(1);
  vi.spyOn(server.broker.services.clusterTime, 'confirmedMs').mockImplementation(() =>
    machine.clock.wallMs(),
  );
  for (let round = 0; round < 4; round++) {
    await keys.flush(1);
    machine.clock.jumpWall(2 * COMPACTION_LAG_MS);
    await cluster.pass(1_500);
  }
  expect(NODES.map(hasKey)).toEqual([false, true, true]);
  await keys.start(3);
  for (const id of [3, 2, 1]) {
    await keys.lead(id);
    expect(await keys.read(id, 'doomed'), `node ${id}`).toBe('@none');
    expect(await keys.read(id, 'kept')).toBe('1:1 @1');
    expect(await keys.append(id, ['doomed=2'], { doomed: 0 })).toBe('VERSION_CONFLICT doomed@none');
    // A watcher that was away does not wait.
    expect(await keys.read(id, 'doomed', { after: 0, maxWaitMs: 30_000 })).toBe('@none');
  }
  expect(NODES.map(hasKey)).toEqual([false, true, false]);
});

test('a topic that is made anew under its name matches no old version, also on a node that was away', async () => {
  const keys = await KeyCluster.open(EVENTS);
  const { cluster, client } = keys;
  const store = client.eventStore(EVENTS.name, { value: 'string' });
  const { version } = await cluster.run(
    store.append('a', ['old'], { expected: 'none', id: 'one' }),
  );
  await keys.flush(1);
  await cluster.stop(3);
  await cluster.run(client.admin().deleteTopic(EVENTS.name));
  await keys.start(3);
  await keys.createTopic();
  await keys.lead(3);
  expect(await keys.append(3, ['a=new'], { a: 'none' }, 'one')).toBe(`a@${version}`);
  await expect(cluster.run(store.append('a', ['x'], { expected: version }))).rejects.toThrow(
    'created again',
  );
  expect(await keys.read(3, 'a')).toBe('0:new @0');
});

test('the broker prepares only a few answers for a subscriber that does not read', async () => {
  const [events, polls] = [effort(1_000_000, 20_000), 400];
  const keys = await KeysWorld.open();
  const { world } = keys.grpc;
  const records = Array(10_000).fill(['a', 'x'.repeat(20)]);
  for (let at = 0; at < events; at += records.length)
    await world.produce([item('k', 0, keyedBatch(records))]);
  keys.reads.stream.pause();
  const ids = Array.from({ length: polls }, (_, at) =>
    keys.sendRead('a', { after: (at * (events - 2_000)) / polls, maxWaitMs: 1_000 }),
  );
  await world.pass(5_000);
  // An answer that lacks this version was in memory during the stall.
  expect(await keys.append(['a=late'])).toBe(`a@${events}`);
  keys.reads.stream.resume();
  const responses = [];
  for (const id of ids) responses.push(await keys.respond(id));
  expect(new Set(responses.map(({ records }) => records.length))).toEqual(new Set([1_000]));
  expect(responses.filter(({ version }) => version < events).length).toBeLessThanOrEqual(128);
});
