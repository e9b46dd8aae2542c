import { expect, test } from 'vitest';
import { QUEUE_STATE_TOPIC } from '../../../src/core/metadata/queues.ts';
import { hostOf } from '../../support/server-cluster.ts';
import { QueueCluster } from '../queues/queue-cluster.ts';
import { QUEUE, TOPIC } from '../queues/queue-history.ts';

/** One worker holds the job `long` until `finish`, and another waits for jobs. */
async function running(spec = {}) {
  const queues = await QueueCluster.open();
  const { cluster, admin } = queues;
  await cluster.run(admin.createQueue(QUEUE, { topics: [TOPIC], ...spec }));
  const { promise, resolve: finish } = Promise.withResolvers<void>();
  const told: string[] = [];
  const holder = await queues.work(async (job, { signal }) => {
    if (job.value !== 'long') return;
    signal.addEventListener('abort', () => told.push('aborted'));
    await promise;
    told.push(
      await job.accept().then(
        () => 'stored',
        ({ code }) => code,
      ),
    );
  });
  await queues.sendAs('k', 'long');
  const other = await queues.work();
  return { queues, cluster, admin, holder, other, finish, told };
}

test.each([
  ['moves', ({ queues }) => queues.place(TOPIC, [2, 1, 3])],
  ['stops', ({ cluster }) => cluster.stop(1)],
  ['is killed', ({ cluster }) => cluster.crash(1, 'process')],
  ['hangs', ({ cluster }) => cluster.node(1).machine.pause()],
  [
    'is killed with the coordinator',
    async ({ cluster, queues }) => {
      await queues.place(QUEUE_STATE_TOPIC, [1, 3, 2]);
      cluster.crash(1, 'power');
    },
  ],
])('a job stays with its worker when its leader %s', async (_, happen) => {
  const scene = await running();
  const { cluster, holder, other, finish, told } = scene;
  await happen(scene);
  await cluster.pass(45_000);
  finish();
  await cluster.pass(1_000);
  expect([holder.seen, other.seen, told]).toEqual([['long#1'], [], ['stored']]);
});

test.each([
  ['stops', (cluster) => cluster.stop(2)],
  ['is killed', (cluster) => cluster.crash(2)],
])('a job stays with its worker when the node that forwards its stream %s', async (_, happen) => {
  const queues = await QueueCluster.open();
  const holder = await queues.work(() => new Promise(() => {}), { through: [2, 3] });
  await queues.send('long');
  const other = await queues.work();
  await happen(queues.cluster);
  await queues.cluster.pass(20_000);
  expect([holder.seen, other.seen]).toEqual([['long#1'], []]);
  holder.machine.crash('process');
  queues.cluster.wires.died(holder.incarnation);
  await queues.cluster.pass(6_000);
  expect(other.seen).toEqual(['long#2']);
});

test('an outcome during the change reaches the new leader, also from a worker that closes', async () => {
  const { cluster, holder, other, finish, told } = await running();
  cluster.crash(1);
  finish();
  await cluster.pass(1);
  await holder.close();
  await cluster.pass(10_000);
  expect([other.seen, told]).toEqual([[], ['stored']]);
});

test('a job that nobody reclaims returns after the grace, and holds up no other', async () => {
  const { queues, cluster, holder, other } = await running();
  holder.machine.pause();
  await queues.place(TOPIC, [2, 1, 3]);
  await queues.send('quick');
  await cluster.pass(3_000);
  expect(other.seen).toEqual(['quick#1']);
  await cluster.pass(2_500);
  expect(other.seen).toEqual(['quick#1', 'long#1']);
});

test('the next jobs of its key wait for a reclaimed job', async () => {
  const { queues, cluster, holder, other, finish } = await running({ order: 'key' });
  await queues.sendAs('k', 'second', 'third');
  await queues.place(TOPIC, [2, 1, 3]);
  await cluster.pass(10_000);
  expect(await queues.unfinished()).toEqual(['long running', 'second waiting', 'third waiting']);
  finish();
  await cluster.pass(1_000);
  expect([...holder.seen, ...other.seen].sort()).toEqual(['long#1', 'second#1', 'third#1']);
});

test('after a reset the old worker cannot finish the job', async () => {
  const { cluster, admin, holder, finish, told } = await running();
  await cluster.run(admin.pauseQueue(QUEUE));
  await cluster.run(admin.resetQueue(QUEUE, { to: 'earliest' }));
  await cluster.pass(1_000);
  finish();
  await cluster.pass(1_000);
  expect([holder.seen, told]).toEqual([['long#1'], ['aborted', 'JOB_LOST']]);
  expect((await cluster.run(admin.describeQueue(QUEUE))).waiting).toBe(1);
});

test('a worker that reaches no new leader gives its job up', async () => {
  const { cluster, other, told } = await running({ lockMs: 3_000 });
  for (const id of [2, 3]) cluster.wires.cut('worker-1', hostOf(id));
  cluster.crash(1);
  await cluster.pass(11_000);
  expect([other.seen, told]).toEqual([['long#1'], ['aborted']]);
});

test('a job has stopped before the next one of its key begins elsewhere', async () => {
  const { queues, cluster, other, told } = await running({ order: 'key' });
  await queues.sendAs('k', 'second');
  for (const id of [2, 3]) cluster.wires.cut('worker-1', hostOf(id));
  cluster.crash(1);
  while (other.seen.length === 0) await cluster.pass(100);
  expect(told).toEqual(['aborted']);
});

test('a much lower lock takes no job away, and then holds for a frozen worker', async () => {
  const { cluster, admin, holder, other, told } = await running({ lockMs: 3_600_000 });
  await cluster.pass(20_000);
  await cluster.run(admin.alterQueue(QUEUE, { lockMs: 1_000 }));
  await cluster.pass(10_000);
  expect([other.seen, told]).toEqual([[], []]);
  holder.machine.pause();
  await cluster.pass(2_000);
  expect(other.seen).toEqual(['long#2']);
});

test('a concurrency holds through the death of a leader and of the coordinator', async () => {
  const { queues, cluster, holder, other, finish } = await running({ concurrency: 1 });
  await queues.send('next');
  for (const id of [1, 3]) {
    cluster.crash(id);
    await cluster.pass(15_000);
    await queues.start(id);
    await cluster.pass(5_000);
  }
  expect([holder.seen, other.seen]).toEqual([['long#1'], []]);
  finish();
  await cluster.pass(6_000);
  expect([...holder.seen, ...other.seen]).toEqual(['long#1', 'next#1']);
});

test('a new coordinator counts on the jobs of a partition that has no leader just now', async () => {
  const { queues, cluster, admin, holder, other } = await running({ concurrency: 1 });
  await cluster.run(admin.createTopic({ name: 'more', partitionCount: 1, replicationFactor: 3 }));
  await cluster.run(admin.alterQueue(QUEUE, { addTopics: ['more'] }));
  await queues.place('more', [2, 3, 1]);
  await queues.place(TOPIC, [1]);
  await queues.sendTo('more', 'next');
  cluster.crash(1);
  await cluster.pass(2_500);
  await queues.place(QUEUE_STATE_TOPIC, [2, 3, 1]);
  await cluster.pass(1_000);
  await queues.start(1);
  await cluster.pass(10_000);
  expect([holder.seen, other.seen]).toEqual([['long#1'], []]);
});

test('a job counts while its partition moves, before the next leader has loaded it', async () => {
  const { queues, cluster, admin, holder, other } = await running({ concurrency: 1 });
  await cluster.run(admin.createTopic({ name: 'more', partitionCount: 1, replicationFactor: 3 }));
  await cluster.run(admin.alterQueue(QUEUE, { addTopics: ['more'] }));
  await queues.place('more', [1, 3, 2]);
  await queues.sendTo('more', 'next');
  queues.holdUp('LoadQueueState');
  await queues.place(TOPIC, [2, 1, 3]);
  await cluster.pass(3_000);
  expect([holder.seen, other.seen]).toEqual([['long#1'], []]);
});
