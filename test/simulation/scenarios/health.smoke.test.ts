import { expect, test } from 'vitest';
import { hostOf } from '../../support/server-cluster.ts';
import { DELAY_MS, running } from './repairing-cluster.ts';

const kindsOf = (problems) => problems.map(({ severity, kind }) => `${severity} ${kind}`);
const adviceOf = (problems) => problems.map(({ nextStep }) => nextStep).join('\n');
const failures = (problems) => problems.filter(({ severity }) => severity !== 'warning');

function isolate(cluster, id) {
  for (const other of [...cluster.nodes.keys()].map(hostOf).concat('clients'))
    cluster.wires.cut(hostOf(id), other);
}

test('with two of five voters lost, health fails until its advice is followed', async () => {
  const world = await running('     ', {}, [1, 2, 3, 4, 5]);
  await world.cluster.stop(5);
  await world.cluster.pass(2 * DELAY_MS);
  expect(failures(await world.problems())).toEqual([]);
  await world.cluster.stop(4);
  await world.cluster.pass(2 * DELAY_MS);
  const found = failures(await world.problems());
  expect(found).toMatchObject([{ kind: 'no-voter-to-spare', nodeIds: [4, 5] }]);
  expect((await world.command('cluster health')).code).toBe(1);
  for (const [, line] of found[0].nextStep.matchAll(/"varve ([^"]+)"/g))
    expect(await world.command(line)).toMatchObject({ code: 0 });
  expect(failures(await world.problems())).toEqual([]);
  await world.cluster.stop(3);
  expect(await world.command('topic create u --replication-factor 2')).toMatchObject({ code: 0 });
});

test('health fails while two followers cannot reach each other, as they could elect nobody', async () => {
  const world = await running('   ');
  const leader = await world.cluster.controller(1);
  const [a, b] = [1, 2, 3].filter((id) => id !== leader);
  await world.command('topic delete t --yes');
  world.cluster.wires.cut(hostOf(a), hostOf(b));
  await world.cluster.pass(5_000);
  expect(failures(await world.problems())).toMatchObject([
    { kind: 'peer-unreached', nodeIds: [a, b] },
    { kind: 'peer-unreached', nodeIds: [b, a] },
  ]);
  await world.cluster.stop(a);
  expect(kindsOf(await world.problems())).not.toContain('error peer-unreached');
});

test('health succeeds although the old disk of a replaced node has run once more', async () => {
  const world = await running('   ', { 'cluster.repair': 'off' });
  const { cluster } = world;
  const stopped = async () => {
    await cluster.stop(3);
    return cluster.node(3).machine.disk.state.clone();
  };
  const old = await stopped();
  cluster.wipe(3);
  await world.command('broker replace 3');
  await world.start(3);
  await cluster.pass(5_000);
  const current = await stopped();
  cluster.add(3, old);
  world.boot(3).catch(() => {});
  await cluster.pass(10_000);
  cluster.crash(3);
  cluster.add(3, current);
  await world.start(3);
  await cluster.pass(DELAY_MS);
  expect(failures(await world.problems())).toEqual([]);
});

/** Node 3 votes, and has no replica. */
async function withIdleVoter(settings = {}) {
  const world = await running('    ', { 'cluster.repair': 'off', ...settings });
  await world.start(4);
  await world.command('broker drain 3');
  return world;
}

test('a vote that waits for a new disk is missed, and two voters by choice only get a warning', async () => {
  const world = await withIdleVoter();
  await world.cluster.stop(3);
  await world.command('broker replace 3');
  expect(await world.voters()).toEqual([1, 2]);
  expect(failures(await world.problems())).toMatchObject([{ nodeIds: [3] }]);
  await world.command('quorum remove-voter 3');
  expect(kindsOf(await world.problems())).toEqual([
    'warning broker-down',
    'warning voters-too-few',
  ]);
});

test('a node that nobody hears counts as down before it is fenced', async () => {
  const world = await running('   ', { 'broker.session.timeout.ms': '60s' });
  const id = ((await world.cluster.controller(1)) % 3) + 1;
  isolate(world.cluster, id);
  expect(kindsOf(await world.problems())).toEqual(
    expect.arrayContaining(['error broker-silent', 'error no-voter-to-spare']),
  );
  expect(await world.problems()).toContainEqual(
    expect.objectContaining({
      kind: 'under-replicated',
      partitions: expect.toSatisfy((all) => all.length === 6),
    }),
  );
});

test('health fails at once after a node has been restarted with an empty disk', async () => {
  const world = await running('   ', { 'cluster.repair': 'off' });
  const id = ((await world.cluster.controller(1)) % 3) + 1;
  world.cluster.crash(id, 'power');
  world.cluster.wipe(id);
  world.boot(id).catch(() => {});
  expect(kindsOf(await world.problems())).toContain('error no-voter-to-spare');
});

test('a topic that needs all its replicas only gets a warning', async () => {
  const world = await running('   ');
  await world.command('topic create pair --replication-factor 2');
  expect(await world.problems()).toMatchObject([
    { kind: 'minimum-too-high', severity: 'warning', cause: expect.stringMatching(/^pair:/) },
  ]);
});

test.each(['a replaced disk', 'an older copy of its disk'])(
  'a node that runs with %s is not to be started, and an empty disk lets it in',
  async (kind) => {
    const world = await running('   ');
    const { cluster } = world;
    const id = ((await cluster.controller(1)) % 3) + 1;
    await cluster.stop(id);
    const old = cluster.node(id).machine.disk.state.clone();
    if (kind === 'a replaced disk') cluster.wipe(id);
    await world.start(id);
    await cluster.pass(2_000);
    await cluster.stop(id);
    cluster.add(id, old);
    world.boot(id).catch(() => {});
    await cluster.pass(2 * DELAY_MS);
    const problems = await world.problems();
    expect(problems).toContainEqual(
      expect.objectContaining({ cause: expect.stringContaining('rejects'), nodeIds: [id] }),
    );
    expect(adviceOf(problems)).not.toMatch(/\bstart (it|node)/);
    cluster.wipe(id);
    await world.start(id);
    await cluster.pass(2_000);
    expect(await world.problems()).toEqual([]);
  },
);

test('a node that is about to be refilled is not to be started', async () => {
  const world = await running('    ', { 'broker.session.timeout.ms': '60s' });
  const { cluster } = world;
  const id = ((await cluster.controller(1)) % 3) + 1;
  await world.start(4);
  await cluster.stop(id);
  cluster.wipe(id);
  // The controller waits for the report of this one before it begins.
  isolate(cluster, 4);
  world.boot(id).catch(() => {});
  let advice = '';
  for (let left = 100; left > 0 && !advice.includes('refills'); left--) {
    await cluster.pass(50);
    advice = adviceOf(await world.problems());
  }
  expect(advice).toContain(`wait while the controller refills node ${id}`);
  expect(advice).not.toMatch(new RegExp(`\\bstart nodes? ${id}`));
});

test('a deleted topic that keeps an empty disk out is named with its purge', async () => {
  const world = await running('   ');
  const { cluster } = world;
  await world.command('topic create alone --partitions 3 --replication-factor 1');
  await world.command('topic delete alone --yes');
  cluster.wipe(3);
  const started = world.boot(3);
  await cluster.pass(2 * DELAY_MS);
  const advice = adviceOf(await world.problems());
  expect(advice).not.toMatch(/\bstart (it|node)/);
  const [, purge] = /"varve (topic purge alone [^"]+)"/.exec(advice);
  expect(await world.command(purge)).toMatchObject({ code: 0 });
  await cluster.run(started);
});

test('no finding outlives its cause, also if the controller is slow to look again', async () => {
  const world = await running('     ', {
    'cluster.repair': 'off',
    'broker.session.timeout.ms': '60s',
  });
  const { cluster } = world;
  const id = ((await cluster.controller(1)) % 3) + 1;
  await cluster.stop(id);
  cluster.wipe(id);
  const started = world.boot(id);
  await cluster.pass(5_000);
  expect(adviceOf(await world.problems())).toContain('broker replace');
  await world.command(`broker replace ${id}`);
  await cluster.run(started);
  // For an empty broker the controller asks all for their sizes, and one does not answer.
  await world.start(4, 5);
  await cluster.pass(5_000);
  isolate(cluster, 5);
  const problems = await world.problems();
  expect(kindsOf(problems)).toContain('warning repair-not-checked');
  expect(adviceOf(problems)).not.toContain('broker replace');
});

test('an empty disk is forgotten as soon as the node has its volume again', async () => {
  const world = await running('   ', { 'cluster.repair': 'off' });
  const { cluster } = world;
  await cluster.stop(3);
  const volume = cluster.node(3).machine.disk.state.clone();
  cluster.wipe(3);
  world.boot(3).catch(() => {});
  await cluster.pass(5_000);
  cluster.crash(3);
  cluster.add(3, volume);
  await world.start(3);
  expect(kindsOf(await world.problems())).not.toContain('warning repair-needed');
});

test('an address that two nodes advertise serves both, like a load balancer, so health succeeds', async () => {
  const world = await running('   ');
  await world.cluster.stop(2);
  await world.cluster.run(
    world.cluster.start(2, { 'grpc.advertised.listener': `${hostOf(3)}:9095` }),
  );
  await world.cluster.pass(DELAY_MS);
  await world.command('partition elect');
  expect((await world.partitions()).map(({ leaderId }) => leaderId)).toContain(2);
  await world.send('second');
  expect(await world.count()).toBe(12);
  expect(failures(await world.problems())).toEqual([]);
});
