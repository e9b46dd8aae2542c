import { expect, test } from 'vitest';
import { openClient } from '../../../src/client/client.ts';
import { DATA_DIR, hostOf } from '../../support/server-cluster.ts';
import { varve } from '../../unit/cli/run-varve.ts';
import { PARTITION, written } from './one-partition.ts';
import { DELAY_MS, running } from './repairing-cluster.ts';

test('all three disks are replaced in turn without a command, each within seconds', async () => {
  const world = await running('   ');
  const { cluster } = world;
  for (const id of [1, 2, 3]) {
    cluster.wipe(id);
    const beganMs = cluster.scheduler.nowMs;
    await world.start(id);
    expect(cluster.scheduler.nowMs - beganMs).toBeLessThan(5_000);
    await cluster.pass(2_000);
    await world.send(`after ${id}`);
  }
  expect([await world.count(), await world.voters(), await world.problems()]).toEqual([
    24,
    [1, 2, 3],
    [],
  ]);
  expect(await world.events()).toContain('broker-replaced');
});

test.each([0, 500, 1_000, 1_500, 2_000, 8_000])(
  'a script may call "broker replace" %i ms after the empty node has started',
  async (afterMs) => {
    const world = await running('   ');
    world.cluster.wipe(3);
    await world.cluster.pass(3_000);
    const started = world.boot(3);
    await world.cluster.pass(afterMs);
    expect(await world.command('broker replace 3 --yes')).toMatchObject({ code: 0 });
    await world.cluster.run(started);
    await world.cluster.pass(3_000);
    expect([await world.voters(), await world.problems()]).toEqual([[1, 2, 3], []]);
  },
);

test('with repair off an empty node waits, and health names the command', async () => {
  const world = await running('   ', { 'cluster.repair': 'off' });
  world.cluster.wipe(3);
  const started = world.boot(3);
  await world.cluster.pass(2 * DELAY_MS);
  expect(world.cluster.node(3).server).toBeUndefined();
  const advice = (await world.problems()).map(({ nextStep }) => nextStep);
  expect(advice).toContainEqual(expect.stringContaining('"varve broker replace 3"'));
  await world.command('config set cluster.repair=restore');
  await world.cluster.run(started);
});

test('a volume that is mounted over a refilled disk is refused, and left as it is', async () => {
  const world = await running('   ');
  const { cluster } = world;
  await cluster.stop(3);
  const volume = cluster.node(3);
  cluster.wipe(3);
  await world.start(3);
  await world.command('topic create alone --partitions 3 --replication-factor 1');
  await cluster.stop(3);
  const root = cluster.node(3);
  cluster.nodes.set(3, volume);
  world.boot(3).catch(() => {});
  await cluster.pass(3 * DELAY_MS);
  expect(volume.server).toBeUndefined();
  expect(volume.machine.disk.state.tree.stat(`${DATA_DIR}/t-0`)).toBeDefined();
  cluster.crash(3);
  cluster.nodes.set(3, root);
  await world.start(3);
});

test("an observer's old disk does not take the place of its replacement", async () => {
  const world = await running('    ');
  const { cluster } = world;
  await world.start(4);
  await world.command('topic create wide --partitions 4 --replication-factor 4');
  await cluster.stop(4);
  const volume = cluster.node(4);
  cluster.wipe(4);
  await world.start(4);
  const member = async () =>
    (await cluster.run(world.admin.describeQuorum())).members.find(({ nodeId }) => nodeId === 4);
  const { directoryId } = await member();
  await cluster.stop(4);
  cluster.nodes.set(4, volume);
  world.boot(4).catch(() => {});
  await cluster.pass(5_000);
  expect(directoryId).toBeTruthy();
  expect(await member()).toMatchObject({ directoryId });
});

test('remove-voter withdraws the vote that a replacement was to get', async () => {
  const world = await running('    ', { 'cluster.repair': 'off' });
  await world.start(4);
  world.cluster.wipe(3);
  await world.cluster.pass(6_000);
  for (const line of ['broker replace 3', 'quorum remove-voter 3', 'quorum add-voter 4'])
    expect(await world.command(line)).toMatchObject({ code: 0 });
  await world.start(3);
  expect(await world.voters()).toEqual([1, 2, 4]);
});

test('a node that stays away is rebuilt, and its vote passes on, also if it was the controller', async () => {
  const world = await running('abcabc');
  const lost = await world.cluster.controller(1);
  await world.start(4, 5, 6);
  world.cluster.crash(lost, 'power');
  await world.cluster.pass(DELAY_MS - 1_000);
  expect(await world.holders()).toContain(lost);
  await world.cluster.pass(10_000);
  const expected = [1, 2, 3].map((id) => (id === lost ? id + 3 : id)).sort();
  expect(await world.voters()).toEqual(expected);
  expect(await world.holders()).toBe(expected.map((id) => `${id}`.repeat(6)).join(''));
  expect(await world.events()).toEqual(
    expect.arrayContaining(['vote-passing', 'vote-settled', 'replicas-moving']),
  );
  expect((await world.command(`quorum remove-voter ${lost}`)).code).toBe(0);
  await world.start(lost);
  await world.cluster.pass(DELAY_MS);
  expect([await world.count(), await world.voters()]).toEqual([6, expected]);
});

test('a rolling restart moves nothing, and neither does the absence of a zone', async () => {
  const world = await running('abcabc', { 'cluster.repair': 'balance' });
  await world.start(4, 5, 6);
  await world.cluster.pass(DELAY_MS);
  const placed = async () => (await world.partitions()).map(({ replicaIds }) => replicaIds);
  const before = await placed();
  expect(await world.holders()).toBe('111222333444555666');
  for (const id of [1, 2, 3, 4, 5, 6]) {
    await world.cluster.stop(id);
    await world.cluster.pass(DELAY_MS / 3);
    await world.start(id);
    await world.cluster.pass(2_000);
  }
  for (const id of [3, 6]) world.cluster.crash(id, 'power');
  await world.cluster.pass(3 * DELAY_MS);
  expect([await placed(), await world.voters()]).toEqual([before, [1, 2, 3]]);
  expect((await world.problems()).map(({ cause }) => cause)).toContainEqual(
    expect.stringContaining('same spread'),
  );
});

test('five voters shrink to three by a drain and a remove', async () => {
  const world = await running('     ', {}, [1, 2, 3, 4, 5]);
  expect((await world.command('broker drain 4 5')).stdout).toMatch(
    /broker 4, 5 holds no partition\n$/,
  );
  for (const id of [4, 5]) await world.cluster.stop(id);
  expect((await world.command('broker remove 4 5')).code).toBe(0);
  expect([await world.voters(), await world.problems(), await world.count()]).toEqual([
    [1, 2, 3],
    [],
    6,
  ]);
});

test('automatic moves are throttled, a rebalance takes them over, and a cancel ends balancing', async () => {
  const world = await running('    ', { 'cluster.repair': 'balance' });
  for (let count = 0; count < 20; count++) await world.send(Buffer.alloc(900_000));
  await world.start(4);
  const moving = async () =>
    (await world.partitions()).filter((each) => each.isMovingAutomatically);
  while ((await moving()).length === 0) await world.cluster.pass(100);
  // Some leader sends two partitions of 18 MB.
  await world.cluster.pass(1_000);
  expect((await world.problems()).map(({ kind }) => kind)).toContain('repair-running');
  await world.cluster.run(world.admin.planRebalance());
  expect((await world.command('cluster rebalance --cancel')).stderr).toContain('is restore now');
  await world.cluster.pass(DELAY_MS);
  expect(await moving()).toEqual([]);
  expect((await world.command('cluster rebalance --yes')).code).toBe(0);
  expect((await world.partitions()).filter(({ isPinned }) => isPinned)).toEqual([]);
});

/** Node 1 is elected and waits for node 2, which is away. Node 3 lacks the second record. */
async function waitingForWitness(configs = {}, isOlder = false, isSudden = false) {
  const world = await written({ configs });
  await world.crash(3);
  const rollBack = world.snapshot(1);
  if (isSudden) {
    const producer = world.client.producer({ value: 'string' });
    await world.cluster.run(producer.send({ topic: 't', value: '<second>' }));
    world.cluster.crash(2, 'power');
    await world.settle();
  } else await world.send('second').then(() => world.crash(2));
  await world.crash(1);
  if (isOlder) rollBack();
  await world.start(1, 3);
  expect(await world.values()).toBeUndefined();
  const goOn = async () => {
    const [{ error }] = await world.cluster.run(
      world.admin.electLeaders([PARTITION], { withoutWitness: true }),
    );
    await world.settle();
    return error?.code;
  };
  const heldFor = () =>
    [...world.cluster.node(4).server.image.topics.values()][0].marks?.get(0).heldFor;
  const { env } = world.cluster.clients;
  const connect = () =>
    openClient({ brokers: [`${hostOf(4)}:9095`] }, { env, transport: world.cluster.transport });
  const cli = (line: string) => world.cluster.run(varve(line.split(' '), { env, connect }));
  return { ...world, goOn, heldFor, cli };
}

test('a leader goes on without its witness, loses nothing, and is held until the witness is back', async () => {
  const world = await waitingForWitness();
  expect((await world.problems())[0].nextStep).toMatch(
    /t 0 --without-witness.*nothing is lost unless the disk of node 1/,
  );
  expect([await world.goOn(), await world.values(), world.heldFor()]).toEqual([
    undefined,
    ['first', 'second'],
    [2],
  ]);
  expect(await world.goOn()).toBe('ELECTION_NOT_NEEDED');
  await world.start(2);
  expect([world.heldFor(), await world.problems()]).toEqual([
    [],
    expect.not.arrayContaining([expect.objectContaining({ severity: 'error' })]),
  ]);
});

test('witness.wait.ms ends the wait by itself', async () => {
  const world = await waitingForWitness({ 'witness.wait.ms': '20s' });
  await world.cluster.pass(10_000);
  expect(await world.values()).toBeUndefined();
  await world.cluster.pass(20_000);
  expect(await world.values()).toEqual(['first', 'second']);
});

test('if the disk of that leader was older, the witness keeps the record, and one command refills it', async () => {
  const world = await waitingForWitness({}, true);
  await world.goOn();
  await world.cluster.pass(20 * 60_000);
  expect(await world.values()).toEqual(['first']);
  await world.start(2);
  expect([world.replica(2).follower.conflict, world.heldFor()]).toEqual([{ from: 1, to: 2 }, [2]]);
  const { cli } = world;
  expect((await cli('partition describe t')).stdout).toMatch(/HELD\nt .* yes\n/);
  const { stdout } = await cli('partition refill --node 2');
  expect(stdout).toContain('node 2 copies t-0 again');
  await world.settle();
  expect(world.heldFor()).toEqual([]);
});

test('a witness keeps a record although it has not heard that it was acknowledged', async () => {
  const world = await waitingForWitness({}, true, true);
  await world.goOn();
  await world.start(2);
  const { follower, log } = world.replica(2);
  expect([log.highWatermark, follower.conflict]).toEqual([1, { from: 1, to: 2 }]);
});

test('so does a damaged one', async () => {
  const world = await waitingForWitness({}, true, true);
  await world.goOn();
  world.damage(2, 'first');
  await world.start(2);
  await world.cluster.pass(60_000);
  expect(world.replica(2).follower.conflict).toMatchObject({ to: 2 });
});

test('with witness.wait.ms such a record needs no operator', async () => {
  const world = await waitingForWitness({ 'witness.wait.ms': '20s' }, true, true);
  await world.cluster.pass(30_000);
  await world.start(2);
  expect([world.replica(2).follower.conflict, world.heldFor()]).toEqual([undefined, []]);
});

test.each([
  [true, []],
  [false, [2]],
])('an unclean election holds only if the topic enables none (%s)', async (isEnabled, held) => {
  const world = await waitingForWitness();
  const set = { 'unclean.leader.election.enable': `${isEnabled}` };
  await world.cluster.run(world.admin.alterConfigs([{ name: 't', set }], { force: true }));
  await world.electUnclean();
  expect([await world.values(), world.heldFor()]).toEqual([['first', 'second'], held]);
});

test('a slow drain of a replica that conflicts warns, and ends', async () => {
  const world = await waitingForWitness({}, true);
  await world.goOn();
  for (let count = 0; count < 3; count++) await world.send('x'.repeat(200_000));
  await world.start(2);
  await world.cli('config set reassignment.throttled.rate=50KiB');
  expect((await world.cli('broker drain 2 --no-wait --yes')).stderr).toContain(
    'held replica of t-0',
  );
  await world.cluster.pass(60_000);
  expect(world.replica(2)).toBeUndefined();
});

test('the replacement of a held node needs a confirmation, and ends the hold', async () => {
  const world = await waitingForWitness();
  await world.goOn();
  const { admin, cluster } = world;
  for (const call of [
    () => admin.replaceBroker(2),
    () => admin.reassignPartitions({ drainedIds: [2] }),
  ])
    await expect(cluster.run<unknown>(call())).rejects.toMatchObject({ reason: 'unconfirmed' });
  expect([(await world.cli('broker replace 2')).code, world.heldFor()]).toEqual([4, [2]]);
  const { stderr } = await world.cli('broker replace 2 --yes');
  expect([stderr, world.heldFor()]).toEqual([expect.stringContaining('held replica of t-0'), []]);
});
