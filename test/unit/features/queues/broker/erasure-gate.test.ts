import { expect, test } from 'vitest';
import { OVERLAP_MS } from '../../../../../src/features/queues/broker/leader-gate.ts';
import { IDLE, upTo } from '../../../../support/queue-world.ts';
import { erasureWorld } from '../../event-stores/broker/erasures/erasure-world.ts';

test.each(['none', 'key'])(
  'with order %s, a retry of an erased event reaches no worker',
  async (order) => {
    const world = await erasureWorld({ order, attempts: 5 });
    await world.append('a', 'SECRET');
    const { seen } = world.work((job) => job.value === 'SECRET' && job.retry({ delayMs: 3_000 }));
    await world.pass(500);
    await world.erase('a');
    await world.append('a', 'later');
    await world.pass(5_000);
    expect(seen).toEqual(['SECRET#1', 'null#1', 'later#1']);
    expect(await world.counts()).toEqual(IDLE);
  },
);

test('a queue passes over events that were erased before it has read them', async () => {
  const world = await erasureWorld();
  await world.append('a', 'SECRET');
  await world.append('b', 'kept');
  await world.erase('a');
  const { seen } = world.work();
  await world.pass(500);
  expect(seen).toEqual(['kept#1', 'null#1']);
});

test.each([1, 3])('a redrive on %d nodes brings no erased event back', async (nodes) => {
  const world = await erasureWorld({}, nodes);
  await world.append('a', 'SECRET');
  await world.append('b', 'kept');
  await world.rejectAll();
  await world.erase('a');
  await world.run(world.admin.redrive('q'));
  const { seen } = world.work();
  await world.pass(1_000);
  expect(seen.sort()).toEqual(['kept#1', 'null#1']);
  expect(await world.counts()).toEqual(IDLE);
});

test.each([false, true])(
  'a marker waits for a running job of its key; redriven: %s',
  async (isRedriven) => {
    const world = await erasureWorld({}, 3);
    await world.cluster.move('s', 0, 2);
    await world.cluster.move('__redrive.q', 0, 3);
    await world.pass(OVERLAP_MS);
    await world.append('a', 'SECRET');
    if (isRedriven) await world.rejectAll().then(() => world.run(world.admin.redrive('q')));
    const slow = Promise.withResolvers<void>();
    const { seen } = world.work((job) => job.value === 'SECRET' && slow.promise);
    await world.pass(500);
    await world.erase('a');
    await world.append('a', 'later');
    await world.append('b', 'other');
    await world.pass(500);
    expect(seen).toEqual(['SECRET#1', 'other#1']);
    slow.resolve();
    await world.pass(500);
    expect(seen.slice(2)).toEqual(['null#1', 'later#1']);
  },
);

test.each(['marker', 'purge'])(
  'a redriven job that was read before the erasure does not follow the %s',
  async (end) => {
    const world = await erasureWorld();
    await world.append('b', ...upTo(30).map(String));
    await world.append('a', 'SECRET');
    await world.rejectAll();
    await world.run(world.admin.redrive('q'));
    const { seen } = world.work(() => world.sleep(200), { concurrency: 1 });
    await world.pass(500);
    await world.erase('a');
    if (end === 'purge') await world.run(world.admin.deleteTopic('s', { purge: true }));
    await world.pass(10_000);
    expect(seen.filter((each) => !/^\d/.test(each))).toEqual(end === 'purge' ? [] : ['null#1']);
    expect(await world.counts()).toEqual(IDLE);
  },
);

test('a marker waits for a job of its key that has outlasted its leader', async () => {
  const world = await erasureWorld({}, 3);
  await world.cluster.move('s', 0, 2);
  await world.append('a', 'SECRET');
  const slow = Promise.withResolvers<void>();
  const { seen } = world.work((job) => job.value === 'SECRET' && slow.promise);
  await world.pass(500);
  await world.cluster.move('s', 0, 3);
  await world.erase('a');
  await world.pass(7_000);
  expect(seen).toEqual(['SECRET#1']);
  slow.resolve();
  await world.pass(500);
  expect(seen).toEqual(['SECRET#1', 'null#1']);
});

test('an error that quotes an event leaves the disk with it, also while its job waits', async () => {
  const world = await erasureWorld({ attempts: 5 });
  await world.append('a', 'SECRET');
  world.work((job) => job.value && job.retry({ delayMs: 1e10, reason: `${job.value} is wrong` }));
  await world.pass(500);
  const { jobs } = await world.run(world.admin.listJobs('q'));
  expect(jobs.map(({ lastError }) => lastError)).toEqual(['SECRET is wrong']);
  await world.erase('a');
  await world.passDeadline();
  expect(await world.secretFiles()).toEqual([]);
});

test('a marker passes a filter of headers, but not one of keys', async () => {
  const world = await erasureWorld();
  // That queue has had no filter, so it would go on to get all markers.
  await world.run(world.admin.deleteQueue('q'));
  const filter = { key: 'eu.*', headers: { type: 'paid' } };
  await world.run(world.admin.createQueue('q', { topics: ['s'], filter }));
  for (const key of ['eu.1', 'us.1']) await world.append(key, 'x').then(() => world.erase(key));
  const keys = [];
  world.work((job) => keys.push(job.key));
  await world.pass(500);
  expect(keys).toEqual(['eu.1']);
});

test('without an order, the events behind a marker do not wait for each other', async () => {
  const world = await erasureWorld({ attempts: 5 });
  await world.append('a', 'SECRET');
  await world.erase('a');
  await world.append('a', 'fails', '1', '2');
  const { seen } = world.work((job) => job.value === 'fails' && job.retry({ delayMs: 600_000 }));
  await world.pass(500);
  await world.cluster.killNode(1).then(() => world.cluster.startNode(1));
  await world.append('a', '3');
  await world.pass(3_000);
  expect(seen).toEqual(['null#1', 'fails#1', '1#1', '2#1', '3#1']);
});

test('a marker that keeps failing becomes no dead letter, and later events wait for it', async () => {
  const world = await erasureWorld();
  await world.erase('a');
  await world.append('a', 'later');
  let isBroken = true;
  const { seen } = world.work(({ value }) => {
    if (value === null && isBroken) throw new Error('the database is down');
  });
  await world.pass(5_000);
  expect(await world.counts()).toEqual({ waiting: 1, running: 0, retrying: 1, dead: 0 });
  await world.cluster.killNode(1);
  await world.cluster.startNode(1);
  isBroken = false;
  await world.pass(60_000);
  expect(seen.slice(-2)).toEqual([expect.stringMatching(/^null#/), 'later#1']);
  expect(await world.counts()).toEqual({ waiting: 0, running: 0, retrying: 0, dead: 0 });
});

test('a rejected marker is an obstacle until it is accepted, and its worker is told', async () => {
  const world = await erasureWorld();
  const obstacles = async () => (await world.run(world.admin.describeQueue('q'))).obstacles;
  await world.erase('a');
  let rejects = true;
  world.work((job) => (rejects ? job.reject('no address') : undefined));
  await world.pass(5_000);
  expect(await obstacles()).toEqual([expect.stringContaining('erase marker at offset 0')]);
  expect(JSON.stringify(await world.run(world.admin.checkHealth()))).toContain('erase marker');
  expect(world.warnings().join()).toContain('an erase marker cannot be rejected');
  rejects = false;
  await world.pass(60_000);
  expect(await obstacles()).toEqual([]);
});
