import { describe, expect, test } from 'vitest';
import { adminMethods } from '../../../src/base/rpc/api/services.ts';
import { QUEUE_STATE_TOPIC } from '../../../src/core/metadata/queues.ts';
import { effort } from '../../support/effort.ts';
import { hostOf } from '../../support/server-cluster.ts';
import { QueueCluster } from '../queues/queue-cluster.ts';
import { DEAD_LETTERS, QUEUE, TOPIC } from '../queues/queue-history.ts';

const FENCED = 'another leader has loaded the state of the queue';

const hang = (): Promise<never> => new Promise(() => {});

/**
 * A handler that rejects the jobs named `bad`, and accepts the others. `told` gets what their
 * promises say.
 */
function outcomes() {
  const told: string[] = [];
  const handler = (job) =>
    void (job.value === 'bad' ? job.reject() : job.accept()).then(
      () => told.push(`${job.value} stored`),
      ({ code }) => told.push(`${job.value} ${code}`),
    );
  return { told, handler };
}

describe('a call that comes late', () => {
  test('the save of a deposed leader does not undo what its successor has stored', async () => {
    const queues = await QueueCluster.open();
    const { told, handler } = outcomes();
    const { seen } = await queues.work((job) => (job.value === 'runs' ? hang() : handler(job)));
    await queues.send('a', 'b', 'c');
    const arrive = queues.holdUp('SaveQueueState');
    await queues.send('late');
    await queues.place(TOPIC, [2, 1, 3]);
    await queues.send('runs', 'next');
    await queues.cluster.pass(1_500);
    expect(await arrive()).toContain(FENCED);
    await queues.place(TOPIC, [1, 2, 3]);
    await queues.cluster.pass(1_500);
    expect(told.slice(3)).toEqual(['late JOB_LOST', 'late stored', 'next stored']);
    expect(seen.slice(3)).toEqual(['late#1', 'late#1', 'runs#1', 'next#1']);
    expect(await queues.unfinished()).toEqual(['runs running']);
  });

  test('the load of a deposed leader does not fence its successor', async () => {
    const queues = await QueueCluster.open();
    const arrive = queues.holdUp('LoadQueueState');
    await queues.place(TOPIC, [2, 1, 3]);
    await queues.place(TOPIC, [1, 2, 3]);
    expect(await arrive()).toContain(FENCED);
  });

  test('a leader that its own load has fenced loads again', async () => {
    const queues = await QueueCluster.open();
    const arrive = queues.holdUp('LoadQueueState');
    await queues.place(TOPIC, [2, 1, 3]);
    await queues.cluster.pass(6_000);
    expect(await arrive()).toBe('done');
    const { told, handler } = outcomes();
    await queues.work(handler);
    await queues.send('a');
    await queues.cluster.pass(1_000);
    expect(told).toEqual(['a JOB_LOST', 'a stored']);
  });

  test('a save does not undo the later one that has overtaken it', async () => {
    const queues = await QueueCluster.open();
    const { seen } = await queues.work();
    const arrive = queues.holdUp('SaveQueueState');
    await queues.send('a', 'b');
    await queues.cluster.pass(6_000);
    expect(await arrive()).toBe('done');
    await queues.place(TOPIC, [2, 1, 3]);
    await queues.cluster.pass(1_500);
    expect(seen).toEqual(['a#1', 'b#1']);
    const deleted = queues.cluster
      .node(2)
      .log.filter(({ message }) => /were deleted/.test(message));
    expect(deleted).toEqual([]);
  });
});

describe('a job begins after its accept was confirmed', () => {
  test('if a leader that is cut off hands it out, which can store no outcome', async () => {
    const queues = await QueueCluster.open();
    const { cluster } = queues;
    await queues.send('a');
    for (const id of [2, 3]) cluster.wires.cut(hostOf(1), hostOf(id));
    await cluster.pass(5_000);
    const { told, handler } = outcomes();
    await queues.work(handler, { reaches: [2, 3] });
    expect(told).toEqual(['a stored']);
    const { seen } = await queues.work(handler, { reaches: [1] });
    cluster.wires.mend();
    await cluster.pass(18_000);
    expect([seen, told]).toEqual([['a#1'], ['a stored', 'a JOB_LOST']]);
  });

  test('if it was on its way to a worker that froze', async () => {
    const queues = await QueueCluster.open();
    const { told, handler } = outcomes();
    const frozen = await queues.work(handler);
    frozen.machine.pause();
    await queues.send('a');
    const other = await queues.work(handler);
    await queues.cluster.pass(4_000);
    expect([frozen.seen, other.seen, told]).toEqual([[], ['a#2'], ['a stored']]);
    frozen.machine.resume();
    await queues.cluster.pass(500);
    expect([frozen.seen, told]).toEqual([['a#1'], ['a stored', 'a JOB_LOST']]);
  });
});

test.each(['before', 'after'])(
  'the coordinator dies %s it commits a save, and never answers: each outcome is stored once',
  async (when) => {
    const queues = await QueueCluster.open();
    const { cluster } = queues;
    const { told, handler } = outcomes();
    await queues.send('runs', 'good', 'bad');
    queues.divert('SaveQueueState', async (handle) => {
      if (when === 'after') await handle();
      cluster.crash(3, 'power');
      return await hang();
    });
    const { seen } = await queues.work((job) => (job.value === 'runs' ? hang() : handler(job)));
    expect(cluster.node(3).server).toBeUndefined();
    await cluster.pass(8_000);
    expect(told).toEqual(['good stored', 'bad stored']);
    await queues.start(3);
    await queues.place(TOPIC, [3, 2, 1]);
    await cluster.pass(1_500);
    expect(seen).toEqual(['runs#1', 'good#1', 'bad#1']);
    expect(await queues.unfinished()).toEqual(['runs running']);
    expect(await queues.values(DEAD_LETTERS)).toEqual(['bad']);
  },
);

test('without a coordinator nothing is confirmed, copied or deleted, by the old leader or a new one', async () => {
  const queues = await QueueCluster.open();
  const { cluster } = queues;
  await queues.place(QUEUE_STATE_TOPIC, [3]);
  await queues.place(TOPIC, [1, 2]);
  const { told, handler } = outcomes();
  await queues.work(handler);
  await cluster.stop(3);
  await queues.send('good', 'bad');
  await cluster.pass(3_000);
  expect([told, await queues.values(DEAD_LETTERS)]).toEqual([[], []]);
  await queues.place(TOPIC, [2, 1]);
  await cluster.pass(3_000);
  expect(await queues.values(TOPIC)).toEqual(['good', 'bad']);
  await queues.start(3);
  await cluster.pass(4_000);
  expect(told).toEqual(['good JOB_LOST', 'bad JOB_LOST', 'good stored', 'bad stored']);
  expect([await queues.values(TOPIC), await queues.values(DEAD_LETTERS)]).toEqual([[], ['bad']]);
});

test('while the dead letters have no leader, a dying job waits, runs no more, and holds up no other', async () => {
  const queues = await QueueCluster.open();
  const { cluster } = queues;
  await queues.place(QUEUE_STATE_TOPIC, [2, 1, 3]);
  await queues.place(DEAD_LETTERS, [3]);
  const { told, handler } = outcomes();
  const { seen } = await queues.work(handler);
  await cluster.stop(3);
  await queues.send('bad', 'good');
  await cluster.pass(effort(300_000, 30_000));
  await queues.place(TOPIC, [2, 1, 3]);
  await queues.send('later');
  await cluster.pass(3_000);
  expect(told).toEqual(['bad stored', 'good stored', 'later stored']);
  expect(await queues.values(TOPIC)).toEqual(['bad', 'good', 'later']);
  const { partitions } = await cluster.call(2, adminMethods.describeQueue, { name: QUEUE });
  expect(partitions.find(({ topic }) => topic === TOPIC)).toMatchObject({
    dying: 1,
    obstacle: expect.stringMatching(/dead letters cannot be stored: .* has no leader/),
  });
  await queues.start(3);
  await cluster.pass(3_000);
  expect([await queues.values(TOPIC), await queues.values(DEAD_LETTERS)]).toEqual([[], ['bad']]);
  expect(seen).toEqual(['bad#1', 'good#1', 'later#1']);
});

test.each(['at once', 'after another load', 'after a late load'])(
  'after an unclean election, new records at finished offsets are delivered %s',
  async (when) => {
    const queues = await QueueCluster.open();
    const { cluster, admin } = queues;
    await queues.place(TOPIC, [1, 2]);
    const first = await queues.work((job) => job.value === 'waits' && job.retry({ delayMs: 1e9 }));
    await queues.send('kept');
    await cluster.stop(2);
    await queues.send('lost', 'waits', 'lost');
    await first.close();
    expect(first.seen).toEqual(['kept#1', 'lost#1', 'waits#1', 'lost#1']);
    await cluster.stop(1);
    await queues.start(2);
    await cluster.pass(5_000);
    const arrive = when === 'after a late load' ? queues.holdUp('LoadQueueState') : undefined;
    await cluster.run(admin.electLeaders([{ topic: TOPIC, partition: 0 }], { unclean: true }));
    await queues.send('a', 'b', 'c', 'd');
    // The log is longer than the state now, so only the epochs tell where they part.
    await arrive?.();
    await queues.start(1);
    if (when !== 'at once') await queues.place(TOPIC, [1, 2]);
    const { seen } = await queues.work();
    await cluster.pass(3_000);
    expect(seen).toEqual(['a#1', 'b#1', 'c#1', 'd#1']);
  },
);

test('after an unclean election, a drop does not take the new record at its offset', async () => {
  const queues = await QueueCluster.open();
  const { cluster, admin } = queues;
  await queues.place(TOPIC, [1, 2]);
  await queues.send('kept');
  await cluster.stop(2);
  await queues.send('dropped');
  expect((await cluster.run(admin.dropJobs(QUEUE, { ids: [`${TOPIC}/0/1`] }))).count).toBe(1);
  await cluster.stop(1);
  await queues.start(2);
  // So the offset has its new record before the leader loads the drop.
  const arrive = queues.holdUp('LoadQueueState');
  await cluster.pass(5_000);
  await cluster.run(admin.electLeaders([{ topic: TOPIC, partition: 0 }], { unclean: true }));
  await queues.send('new');
  await arrive();
  const { seen } = await queues.work();
  await cluster.pass(15_000);
  expect(seen).toEqual(['kept#1', 'new#1']);
});

test('a coordinator that has not heard of a new queue keeps its state', async () => {
  const queues = await QueueCluster.open({ 'broker.session.timeout.ms': '300000' });
  const { cluster, admin } = queues;
  const controller = await cluster.controller(1);
  const [leader, coordinator] = [1, 2, 3].filter((id) => id !== controller);
  await cluster.run(admin.alterConfigs([{ name: TOPIC, set: { 'retention.ms': -1 } }]));
  await queues.place(QUEUE_STATE_TOPIC, [coordinator]);
  await queues.place(TOPIC, [leader, controller]);
  await queues.send('a');
  cluster.wires.cut(hostOf(controller), hostOf(coordinator));
  await cluster.call(leader, adminMethods.createQueue, {
    name: 'new',
    topics: [TOPIC],
    deadLetters: '',
    validateOnly: false,
  });
  const { told, handler } = outcomes();
  await queues.work(handler, { name: 'new', reaches: [leader, controller] });
  await cluster.pass(61_000);
  expect(told).toEqual(['a stored']);
  cluster.wires.mend();
  await cluster.pass(10_000);
  await queues.place(TOPIC, [controller, leader]);
  await cluster.pass(3_000);
  expect(told).toEqual(['a stored']);
});

describe('the order of a key', () => {
  const ordered = async () => {
    const queues = await QueueCluster.open();
    const spec = { topics: [TOPIC], lockMs: 3_000, order: 'key' } as const;
    await queues.cluster.run(queues.admin.createQueue(QUEUE, spec));
    await queues.sendAs('k', 'first', 'second', 'third');
    return queues;
  };

  test('the next job waits for the save of the one before, which its worker repeats after a failover', async () => {
    const queues = await ordered();
    const { promise: finishing, resolve: finish } = Promise.withResolvers<void>();
    const { seen } = await queues.work(() => finishing);
    queues.holdUp('SaveQueueState');
    finish();
    await queues.cluster.pass(500);
    expect(seen).toEqual(['first#1']);
    await queues.place(TOPIC, [2, 1, 3]);
    await queues.cluster.pass(1_500);
    expect(seen).toEqual(['first#1', 'second#1', 'third#1']);
  });
});

test('a reset holds through failovers, and only once', async () => {
  const queues = await QueueCluster.open();
  await queues.send('given up');
  await queues.cluster.run(queues.admin.resetQueue(QUEUE, { to: 'latest' }));
  await queues.place(TOPIC, [2, 1, 3]);
  const { seen } = await queues.work((job) => (job.value === 'runs' ? hang() : undefined));
  await queues.send('runs', 'done');
  await queues.place(TOPIC, [1, 2, 3]);
  await queues.cluster.pass(1_500);
  expect(seen).toEqual(['runs#1', 'done#1']);
  expect(await queues.unfinished()).toEqual(['runs running']);
  await queues.cluster.run(queues.admin.resetQueue(QUEUE, { to: 'earliest' }));
  await queues.cluster.pass(500);
  await queues.cluster.run(queues.admin.resetQueue(QUEUE, { to: 'latest' }));
  await queues.place(TOPIC, [2, 1, 3]);
  // Longer than a new leader would keep the job that ran.
  await queues.cluster.pass(7_000);
  expect(seen.slice(2)).toEqual(['runs#1', 'done#1']);
});

test('a record that was dropped before its turn does not run at the next leader', async () => {
  const queues = await QueueCluster.open();
  const { cluster, admin } = queues;
  await queues.send('a', 'dropped', 'b');
  await cluster.run(admin.dropJobs(QUEUE, { ids: [`${TOPIC}/0/1`] }));
  cluster.crash(1);
  await cluster.pass(5_000);
  const { seen } = await queues.work(undefined, { reaches: [2, 3] });
  expect(seen).toEqual(['a#1', 'b#1']);
});
