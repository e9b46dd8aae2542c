import { expect, test } from 'vitest';
import { DATA_DIR, hostOf } from '../../support/server-cluster.ts';
import { PARTITION, REPLICAS, written } from './one-partition.ts';

/** Only node 2, which is down, has the record `second`. Node 1 has lost it, and node 3 is stale. */
async function waiting(options) {
  const world = await written(options);
  await world.crash(3);
  const rollBack = world.snapshot(1);
  await world.send('second');
  await world.crash(2, 1);
  rollBack();
  await world.start(1, 3);
  return world;
}

test('an older disk and a stale replica wait for the third, however long', async () => {
  const { cluster, start, values, problems } = await waiting();
  await cluster.pass(40_000);
  expect(await values()).toBeUndefined();
  expect((await problems()).find(({ kind }) => kind === 'partition-waiting')).toMatchObject({
    nodeIds: [2],
    nextStep: expect.stringContaining('varve partition elect t 0 --without-witness'),
  });
  await start(2);
  expect(await values()).toEqual(['first', 'second']);
  expect(await problems()).toEqual([]);
});

test('a clean stop does not count as a check', async () => {
  const { cluster, start, values } = await waiting();
  await cluster.stop(1);
  await start(1);
  expect(await values()).toBeUndefined();
});

test('an unclean election ends the wait of a lone replica', async () => {
  const { crash, electUnclean, values } = await waiting();
  await crash(3);
  expect(await electUnclean()).toBeUndefined();
  expect(await values()).toEqual(['first']);
  expect(await electUnclean()).toBe('ELECTION_NOT_NEEDED');
});

test('a replica that returns after an unclean election sets the last copy aside', async () => {
  const { cluster, start, send, electUnclean, settle, folder, problems, replica } = await waiting();
  await electUnclean();
  await send('other');
  await start(2);
  await settle();
  const [aside] = [...folder(2).entries.keys()].filter((name) => name.endsWith('-stray'));
  const { files } = cluster.node(2).machine.env;
  const segment = await cluster.run(files.readFile(`${DATA_DIR}/${aside}/${'0'.repeat(20)}.log`));
  expect(Buffer.from(segment).toString('latin1')).toMatch('second');
  expect(replica(2).log.highWatermark).toBe(2);
  expect(await problems()).toMatchObject([
    { kind: 'files-set-aside', nodeIds: [2], cause: expect.stringContaining(aside) },
  ]);
  await cluster.run(files.rename(`${DATA_DIR}/${aside}`, `${DATA_DIR}/saved`));
  expect(await problems()).toEqual([]);
});

test('an unclean election leaves an event, and never fails in silence', async () => {
  const { cluster, admin, electUnclean } = await waiting();
  const { replicas } = cluster.node(3).server.broker.services;
  const { logEnds } = replicas;
  replicas.logEnds = () => [];
  expect(await electUnclean()).toBe('ELIGIBLE_LEADERS_NOT_AVAILABLE');
  expect(await cluster.run(admin.electLeaders([], { unclean: true, force: true }))).toMatchObject([
    { error: { message: expect.stringContaining('t-0 may still wait') } },
  ]);
  replicas.logEnds = logEnds;
  await electUnclean();
  expect(JSON.stringify(cluster.node(4).log)).toContain('asked for an unclean election');
});

test('an unclean election sets the files of a stopped replica aside', async () => {
  const { crash, start, send, snapshot, electUnclean, folder, problems } = await written();
  const rollBacks = [1, 2].map(snapshot);
  await send('second');
  await crash(3, 2, 1);
  for (const rollBack of rollBacks) rollBack();
  await start(1, 2);
  await start(3);
  await crash(2, 1);
  await start(1);
  expect(await electUnclean()).toBeUndefined();
  await start(2);
  expect(await problems()).toMatchObject([{ kind: 'files-set-aside' }]);
  expect([...folder(3).entries.keys()]).toContainEqual(expect.stringMatching(/^t-0.*-stray$/));
});

test('health names an idle node whose disk refuses writes', async () => {
  const { cluster, settle, problems } = await written();
  const { disk } = cluster.node(3).machine;
  disk.plan({ operation: 'write', path: /disk-probe/, code: 'EIO', times: Infinity });
  await cluster.pass(10_000);
  expect(await problems()).toMatchObject([{ kind: 'disk-failing', nodeIds: [3] }]);
  disk.clearFaults();
  await settle();
  expect(await problems()).toEqual([]);
});

test("the topic's setting ends the wait", async () => {
  const { cluster, values } = await waiting({
    configs: { 'unclean.leader.election.enable': true },
  });
  await cluster.pass(10_000);
  expect(await values()).toEqual(['first']);
});

test('a follower that sleeps through an unclean and a clean election goes on', async () => {
  const { crash, start, send, electUnclean, values, problems } = await waiting();
  await electUnclean();
  await send('other');
  await crash(1);
  await start(1, 2);
  expect(await values()).toEqual(['first', 'other']);
  expect(await problems()).toMatchObject([{ kind: 'files-set-aside' }]);
});

test.for([
  [1, 2],
  [1, 3],
  [2, 3],
])('after all have died together, nodes %i and %i serve', async (two) => {
  const { cluster, start, send, values } = await written({ voters: REPLICAS });
  for (const id of REPLICAS) cluster.crash(id, 'power');
  // The third machine stays off, so only a timeout shows that its broker is dead.
  const third = REPLICAS.find((id) => !two.includes(id));
  for (const id of two) cluster.wires.cut(hostOf(id), hostOf(third));
  await start(...two);
  await send('second');
  expect(await values()).toEqual(['first', 'second']);
});

test('a last survivor serves after a clean stop, unless its checkpoints are missing', async () => {
  const { cluster, crash, start, values, folder } = await written();
  await crash(3, 2);
  await cluster.stop(1);
  await start(1);
  expect(await values()).toEqual(['first']);
  await cluster.stop(1);
  cluster.node(1).machine.disk.state.replaceEntry(folder(1), 'durable-marks', undefined);
  await start(1);
  expect(await values()).toBeUndefined();
});

test.for(['stopped', 'running'])(
  'an earlier clean stop does not vouch for the snapshot of a %s node',
  async (when) => {
    const { cluster, crash, start, send, snapshot, values } = await written();
    await cluster.stop(1);
    const stopped = snapshot(1);
    await start(1);
    const rollBack = when === 'stopped' ? stopped : snapshot(1);
    await send('second');
    await crash(3, 2, 1);
    rollBack();
    await start(1);
    await start(2);
    expect(await values()).toEqual(['first', 'second']);
  },
);

test('records that an idle leader has committed beat an older disk with a later epoch', async () => {
  const { cluster, crash, start, send, snapshot, values } = await written();
  await crash(3);
  await cluster.stop(2);
  await send('a', 'leader');
  await cluster.stop(1);
  await start(2);
  await send('b', 'leader');
  const rollBack = snapshot(2);
  await cluster.stop(2);
  await start(1);
  await start(2);
  expect(await values()).toEqual(['first', 'a']);
  await crash(1, 2);
  rollBack();
  // Node 1 prepares to follow the elected node 2, and must keep its marker.
  await start(2);
  await start(1);
  expect(await values()).toEqual(['first', 'a']);
});

test('an empty replica from before an unclean election does not win a clean one', async () => {
  const { cluster, admin, crash, start, send, electUnclean, values } = await written();
  await crash(3);
  for (const value of ['a', 'b', 'c']) await send(value);
  await cluster.run(admin.deleteRecords([{ ...PARTITION, beforeOffset: 4 }]));
  await crash(2, 1);
  await start(3);
  await electUnclean();
  await start(1);
  await send('later');
  await crash(1, 3);
  await start(2);
  await start(1, 3);
  expect(await values()).toEqual(['first', 'later']);
});

test('logs whose records are all deleted beat a stale one with records that were never safe', async () => {
  const { cluster, admin, crash, start, send, values, problems } = await written();
  await crash(3);
  await cluster.stop(2);
  for (const value of ['a', 'b', 'c']) await send(value, 'leader');
  await cluster.stop(1);
  await start(2, 3);
  await send('second');
  await cluster.run(admin.deleteRecords([{ ...PARTITION, beforeOffset: 2 }]));
  await crash(3, 2);
  await start(1);
  await start(2, 3);
  await send('third');
  expect([await values(), await problems()]).toEqual([['third'], []]);
});

test.for(['a follower', 'an older disk'])(
  '%s brings back no log start from before an unclean election',
  async (who) => {
    const world = await written();
    const { cluster, admin, crash, start, send, snapshot, electUnclean, values } = world;
    await crash(3);
    for (const value of ['a', 'b']) await send(value);
    await cluster.run(admin.deleteRecords([{ ...PARTITION, beforeOffset: 3 }]));
    const rollBack = snapshot(1);
    await crash(2, 1);
    await start(3);
    await electUnclean();
    await start(2);
    for (const value of ['x', 'y']) await send(value);
    await start(1);
    await crash(3);
    if (who === 'an older disk') {
      await crash(2, 1);
      rollBack();
      await start(1, 2, 3);
    }
    expect(await values()).toEqual(['first', 'x', 'y']);
  },
);

test('a broken link to a third replica does not block a leader with a witness', async () => {
  const { cluster, start, settle, values } = await waiting();
  cluster.wires.cut(hostOf(2), hostOf(3));
  await start(2);
  await settle();
  expect(await values()).toEqual(['first', 'second']);
});

test('a witness never calls its log missing while that gets another name', async () => {
  const { cluster, admin, replica } = await written();
  await cluster.run(
    admin.createTopic({ name: 'big', partitionCount: 1_500, replicationFactor: 1 }),
  );
  const { server, machine } = cluster.node(2);
  const { topicId } = replica(2);
  // On a busy node the replica is made some time after its log is open.
  machine.env.timers.nextTurn = (step) => machine.env.timers.after(150, step);
  const deleted = admin.deleteTopics(['t', 'big']);
  const ends = new Set();
  for (let step = 0; step < 100; step++) {
    await cluster.pass(30);
    const { leaderEpoch } = server.image.topics.get(topicId).partitions[0];
    const end = { topicId, leaderEpoch, nextOffset: 0, lastEpoch: -1 };
    ends.add(server.broker.services.replicas.logEnds([{ ...PARTITION, end }])[0]?.nextOffset);
  }
  await cluster.run(deleted);
  expect(ends).toEqual(new Set([1, undefined]));
});

test('an older disk does not bring back deleted records', async () => {
  const { cluster, admin, crash, start, send, snapshot, values } = await written();
  await send('second');
  const rollBack = snapshot(1);
  await cluster.run(admin.deleteRecords([{ ...PARTITION, beforeOffset: 1 }]));
  await crash(3, 2, 1);
  rollBack();
  await start(1);
  await start(2);
  expect(await values()).toEqual(['second']);
});

test('a replica keeps what two older disks have lost, also after each refill', async () => {
  const world = await written();
  const { cluster, admin, crash, start, send, snapshot, settle, replica, problems } = world;
  const refill = (nodeId, options) =>
    cluster.run(admin.refillReplica({ ...PARTITION, nodeId }, options));
  for (const value of ['second', 'third']) {
    const rollBacks = [1, 2].map(snapshot);
    await send(value);
    await crash(3, 2, 1);
    for (const rollBack of rollBacks) rollBack();
    await start(1, 2);
    await start(3);
    expect(await refill(3, { validateOnly: true })).toEqual({ fromOffset: 1, toOffset: 2 });
    await settle();
    expect(replica(3).log.logEndOffset).toBe(2);
    expect((await problems()).find(({ kind }) => kind === 'replica-stopped')).toMatchObject({
      nextStep: expect.stringContaining('varve partition refill t 0 3'),
    });
    await expect(refill(2)).rejects.toThrow('node 2 has no replica of t-0 that conflicts');
    await refill(3);
    await settle();
    expect(await problems()).toMatchObject([{ kind: 'files-set-aside' }]);
  }
  await crash(3);
  await start(3);
  const { files } = cluster.node(3).machine.env;
  const aside = [...world.folder(3).entries.keys()].filter((name) => name.endsWith('-stray'));
  const segments = aside.map((name) => files.readFile(`${DATA_DIR}/${name}/${'0'.repeat(20)}.log`));
  const text = Buffer.concat(await cluster.run(Promise.all(segments))).toString('latin1');
  expect(text.match(/second|third/g).sort()).toEqual(['second', 'third']);
});

test('a drain sets the files of a stopped replica aside', async () => {
  const { cluster, admin, crash, start, send, snapshot, settle, folder } = await written();
  const rollBacks = [1, 2].map(snapshot);
  await send('second');
  await crash(3, 2, 1);
  for (const rollBack of rollBacks) rollBack();
  await start(1, 2);
  await start(3);
  await cluster.run(admin.reassignPartitions({ drainedIds: [3] }, { force: true }));
  await settle();
  expect([...folder(3).entries.keys()]).toContainEqual(expect.stringMatching(/^t-0.*-stray$/));
});

test('replicas that join a lone leader get its marker, and keep their offsets', async () => {
  const { cluster, admin, crash, start, move, electUnclean, replica } = await written();
  await crash(3, 2, 1);
  await start(3);
  await electUnclean();
  await move(3);
  await start(1, 2);
  await move(3, 1, 2);
  expect(replica(1).log.markerEpoch).toBe(replica(3).leaderEpoch);
  await cluster.run(admin.deleteRecords([{ ...PARTITION, beforeOffset: 1 }]));
  await crash(3);
  expect(replica(1).log.logEndOffset).toBe(1);
});
