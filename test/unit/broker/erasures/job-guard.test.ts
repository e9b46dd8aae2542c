import { expect, test } from 'vitest';
import { fail, hang } from '../../../support/queue-world.ts';
import { securedWorld } from '../../../support/secured-world.ts';
import { erasureWorld } from './erasure-world.ts';

const jobs = (counts: object) => [
  { queue: 'q', waiting: 0, running: 0, delayed: 0, dead: 0, isComplete: true, ...counts },
];
const ifFinished = ({ client }, key = 'a') =>
  client.eventStore('s').erase(key, { timeoutMs: 3_000 });

test('jobs in each state refuse an erasure, or are reported by it, wherever their leaders are', async () => {
  const world = await erasureWorld({ attempts: 3, backoff: { firstMs: 600_000 } }, 3);
  for (const [index, topic] of ['s', 'q.dead-letters', '__redrive.q'].entries())
    await world.cluster.move(topic, 0, index + 1);
  await world.append('a', 'redriven', 'dead');
  await world.append('b', 'dead');
  await world.rejectAll();
  await world.append('a', 'done', 'delayed', 'running');
  world.work(({ value }) => (value === 'delayed' ? fail() : value === 'running' && hang()), {
    concurrency: 3,
  });
  await world.pass(1_000);
  await world.run(world.admin.pauseQueue('q'));
  await world.pass(100);
  await world.run(world.admin.redrive('q', { limit: 1 }));
  await world.append('a', 'waiting');
  expect(await world.failure(ifFinished(world))).toMatchObject({
    code: 'POLICY_VIOLATION',
    message: expect.stringContaining('2 waiting, 1 running, 1 delayed, 1 dead in queue q'),
  });
  expect(await world.cluster.values('s')).not.toContain(null);
  expect((await world.erase('a')).unfinishedJobs).toEqual(
    jobs({ waiting: 2, running: 1, delayed: 1, dead: 1 }),
  );
  expect(world.warnings().at(-1)).toContain('drops unfinished jobs');
  expect((await world.run(ifFinished(world))).unfinishedJobs).toEqual([]);
  await world.failure(ifFinished(world, 'b'));
  await world.run(world.admin.discardDeadLetters('q', { all: true }));
  await world.run(ifFinished(world, 'b'));
});

test('blocked jobs count, and filtered or dropped records do not', async () => {
  const world = await erasureWorld({ order: 'key', filter: { key: 'a' } });
  await world.append('a', '1', '2', '3');
  await world.append('b', '1');
  await world.run(ifFinished(world, 'b'));
  expect((await world.failure(ifFinished(world))).message).toContain('3 waiting');
  await world.run(world.admin.dropJobs('q', { ids: ['s/0/2'] }));
  world.work(hang, { concurrency: 3 });
  await world.pass(500);
  expect((await world.erase('a')).unfinishedJobs).toEqual(jobs({ waiting: 1, running: 1 }));
});

test('an event that arrives during the search refuses the erasure', async () => {
  const world = await erasureWorld({}, 2);
  await world.cluster.move('s', 0, 1);
  await world.append('a', 'done');
  const { queue } = world.work();
  await world.pass(500);
  await world.run(queue.close());
  const gate = Promise.withResolvers<void>();
  for (const { server } of world.cluster.servers.nodes.values()) {
    const { service } = server.broker.services.deadLetters;
    const { listLetters } = service;
    service.listLetters = (request) => gate.promise.then(() => listLetters(request));
  }
  const erasing = ifFinished(world);
  await world.pass(200);
  await world.append('a', 'late');
  gate.resolve();
  expect((await world.failure(erasing)).message).toContain('1 waiting');
});

test('a dead letter is found beyond the first page', async () => {
  const world = await erasureWorld();
  await world.append('a', ...Array(1_100).fill('x'));
  world.work((job) => job.reject('no'), { concurrency: 500 });
  await world.pass(5_000);
  expect((await world.erase('a')).unfinishedJobs).toEqual(jobs({ dead: 1_100 }));
});

test('dead letters that are offline refuse an erasure, unless it may drop jobs', async () => {
  const world = await erasureWorld({ filter: { key: 'other' } }, 2);
  await world.cluster.move('s', 0, 1);
  await world.cluster.move('q.dead-letters', 0, 2);
  await world.append('a', '1');
  await world.cluster.killNode(2);
  expect((await world.failure(ifFinished(world))).message).toContain('could not be counted');
  expect((await world.erase('a')).unfinishedJobs).toEqual(jobs({ isComplete: false }));
});

test('the queue of another team counts, without its name', async () => {
  const { run, admin, user } = await securedWorld();
  await run(admin.createEventStore('s'));
  await run(admin.createQueue('q', { topics: ['s'] }));
  const store = (await user('app', { producer: 's*', consumer: 's' })).eventStore('s');
  await run(store.append('a', ['1'], { expected: 'any' }));
  expect((await run(store.erase('a', { ifFinished: false }))).unfinishedJobs).toEqual(
    jobs({ queue: '', waiting: 1 }),
  );
});

test('an erasure waits for a worker that is away, whose job may append to the key', async () => {
  const world = await erasureWorld({ filter: { headers: { type: 'debit' } } });
  const store = world.client.eventStore('s');
  await world.run(store.append('a', ['1'], { expected: 'any', headers: { type: 'debit' } }));
  const erasing = store.erase('a');
  await world.pass(5_000);
  world.work(({ value }) => value && store.append('a', ['paid'], { expected: 'any' }));
  expect((await world.run(erasing)).unfinishedJobs).toEqual([]);
  expect(await world.cluster.values('s')).toEqual(['1', 'paid', null]);
});

test('the job that erases its own key does not count, but another one of the key does', async () => {
  const world = await erasureWorld();
  await world.append('a', 'close');
  await world.append('b', 'close', 'slow');
  const outcomes = {};
  world.work(
    async ({ key, value }) => {
      if (value === 'slow') await hang();
      if (value === null) return;
      outcomes[`${key}`] = await ifFinished(world, `${key}`).then(
        () => 'erased',
        ({ message }) => message,
      );
    },
    { concurrency: 3 },
  );
  await world.pass(4_000);
  expect(outcomes).toEqual({ a: 'erased', b: expect.stringContaining(': 1 running in queue q') });
});
