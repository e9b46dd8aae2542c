import { expect, test, vi } from 'vitest';
import { workMethod } from '../../../../../src/base/rpc/api/queue-service.ts';
import { openStream } from '../../../../../src/base/rpc/method.ts';
import { EventLoopYielder } from '../../../../../src/client/consumer/event-loop-yielder.ts';
import { SavedJobs } from '../../../../../src/features/queues/broker/saved-jobs.ts';
import { fail, hang, IDLE, queueWorld, upTo } from '../../../../support/queue-world.ts';

/** A worker that is only a stream. */
function rawWorker({ cluster }, capacity: number, queue = 'q', batchSize = 0) {
  const channel = cluster.servers.transport.connect(cluster.addresses[0], { maxMessageBytes: 1e8 });
  const worker = { jobs: [], status: undefined };
  const stream = openStream(channel, workMethod, {
    onMessage: ({ jobs }) => worker.jobs.push(...jobs),
    onClose: (status) => Object.assign(worker, { status }),
    onDrain() {},
    onEnd() {},
  });
  const send = (...acknowledgements) =>
    stream.send({ queue, capacity, batchSize, acknowledgements });
  send();
  return Object.assign(worker, { send, die: () => channel.close() });
}

const restart = async ({ cluster }): Promise<void> => {
  cluster.servers.crash(1, 'power');
  await cluster.startNode(1);
};

test('after a power cut confirmed jobs stay finished, waiting ones keep their time, and running ones stay with their worker', async () => {
  const world = await queueWorld({ backoff: { firstMs: 60_000 } });
  const { work, send, pass, warnings } = world;
  const signals = [];
  const { seen } = work(({ value }, { signal }) => {
    signals.push(signal);
    if (value === 'waits') fail();
    return value === 'runs' && hang();
  });
  await send(['done', 'waits', 'runs', 'done']);
  await pass(200);
  await restart(world);
  await pass(20_000);
  expect([seen.length, signals.some(({ aborted }) => aborted)]).toEqual([4, false]);
  expect(warnings()).not.toContain('a worker has lost jobs, which may run again');
  await pass(41_000);
  expect(seen.slice(4)).toEqual(['waits#2']);
});

test('the jobs of a dead worker go to others at once, and those of a silent one after the lock', async () => {
  const world = await queueWorld();
  const [dying, silent] = [rawWorker(world, 1), rawWorker(world, 1)];
  await world.send([0, 1]);
  await world.pass(200);
  const { seen } = world.work();
  await world.run(dying.die());
  await world.pass(100);
  expect(seen).toEqual([`${dying.jobs[0].record.offset}#2`]);
  await world.pass(29_000);
  expect(seen).toHaveLength(1);
  await world.pass(9_000);
  expect([seen.length, silent.status.message]).toEqual([2, expect.stringContaining('was silent')]);
});

test.each([
  [{}, [10, 3, 1]],
  [{ concurrency: 100 }, [6, 3, 5]],
])('workers take turns with their batches, except under a limit: %j', async (limits, counts) => {
  const world = await queueWorld(limits);
  const workers = [];
  for (const [capacity, batchSize] of [
    [50, 10],
    [3, 10],
    [50, -1],
  ]) {
    workers.push(rawWorker(world, capacity, 'q', batchSize));
    await world.pass(200);
  }
  await world.send(upTo(14));
  await world.pass(2_000);
  expect(workers.map(({ jobs }) => jobs.length)).toEqual(counts);
});

test('a burst of quick jobs goes to few workers, and one of slow jobs to all', async () => {
  const world = await queueWorld();
  const workers = upTo(10).map(() => world.work(({ value }) => value === 'slow' && hang()));
  const takersOf = async (jobs) => {
    const before = workers.map(({ seen }) => seen.length);
    await world.send(jobs);
    await world.pass(50);
    return workers.filter(({ seen }, at) => seen.length > before[at]).length;
  };
  await world.pass(1_000);
  for (let burst = 0; burst < 5; burst++) await takersOf(upTo(1_000));
  expect(await takersOf(upTo(100))).toBeLessThan(4);
  await world.pass(2_000);
  expect(await takersOf(Array(10).fill('slow'))).toBe(10);
});

test('slow jobs that come in the batch of a quick worker soon go on to the others', async () => {
  const world = await queueWorld();
  const workers = upTo(10).map(() =>
    world.work(({ value }) => value === 'slow' && hang(), { concurrency: 1 }),
  );
  await world.pass(1_000);
  for (let burst = 0; burst < 10; burst++) {
    await world.send(upTo(1_000));
    await world.pass(50);
  }
  await world.send(Array(10).fill('slow'));
  await world.pass(1_000);
  expect(workers.map(({ seen }) => seen.at(-1))).toEqual(Array(10).fill('slow#1'));
});

test('a batch of jobs that block the event loop goes on to the others, too', async () => {
  const world = await queueWorld();
  // Virtual time cannot be blocked. The ticks see the same: no job runs, and none begins.
  const computing = new Map<EventLoopYielder, Promise<unknown>>();
  using pause = vi.spyOn(EventLoopYielder.prototype, 'pause').mockImplementation(function () {
    return computing.get(this);
  });
  function handler({ value }) {
    if (value !== 'slow') return;
    const yielder = pause.mock.contexts.at(-1);
    const computed = world.sleep(1_000).then(() => void computing.delete(yielder));
    computing.set(yielder, computed);
  }
  const workers = [];
  for (const _ of upTo(4))
    workers.push(world.work(handler, { concurrency: 1 }, await world.newClient()));
  await world.pass(1_000);
  for (let burst = 0; burst < 10; burst++) {
    await world.send(upTo(1_000));
    await world.pass(50);
  }
  await world.send(Array(20).fill('slow'));
  await world.pass(30_000);
  const counts = workers.map(({ seen }) => seen.filter((job) => job === 'slow#1').length);
  expect(counts).toEqual([5, 5, 5, 5]);
});

test.each([1, 2, 5])(
  'a job that kills its workers takes no other with it (%i attempts)',
  async (attempts) => {
    const world = await queueWorld({ attempts });
    await world.send(upTo(20));
    for (let life = 0; life < 10; life++) {
      const worker = rawWorker(world, 10);
      for (let round = 0; round < 30; round++) {
        await world.pass(20);
        const jobs = worker.jobs.splice(0);
        if (jobs.some(({ record }) => record.offset === 3)) break;
        worker.send(...jobs.map(({ deliveryId }) => ({ deliveryId, type: 1, error: '' })));
      }
      await world.run(worker.die());
    }
    expect(await world.counts()).toEqual({ ...IDLE, dead: 1 });
    expect(await world.dead()).toEqual([
      `3 after ${Math.max(3, attempts)}: the connection to the worker has ended`,
    ]);
  },
);

test('50,000 jobs that wait an hour hold up no other, and 100,000 say that they do', async () => {
  const world = await queueWorld();
  const { work, send, pass, counts, admin, run } = world;
  let done = 0;
  work((job) => (job.value ? done++ : job.retry({ delayMs: 3_600_000 })), { concurrency: 2_000 });
  await send([...Array(50_000).fill(0), 1]);
  await pass(2_000);
  await restart(world);
  await send([1]);
  await pass(3_000);
  expect([done, await counts()]).toEqual([2, { ...IDLE, retrying: 50_000 }]);
  await send([...Array(50_000).fill(0), 1]);
  await pass(2_000);
  expect(await run(admin.describeQueue('q'))).toMatchObject({
    waiting: 1,
    retrying: 100_000,
    obstacles: ['t-0: it has 100000 unfinished jobs, and begins no more'],
  });
});

test('a dead letter that cannot be stored waits, also through a restart, and holds up no other', async () => {
  const world = await queueWorld({ attempts: 1 });
  const { work, send, pass, run, admin, dead, counts } = world;
  const limit = (bytes) =>
    run(admin.alterConfigs([{ name: 'q.dead-letters', set: { 'max.message.bytes': bytes } }]));
  await limit(1_000);
  const { seen } = work(fail);
  await send(['x'.repeat(1_000), 'small']);
  await pass(2_000);
  await restart(world);
  await pass(30_000);
  expect([seen.length, await dead()]).toEqual([2, ['"small" after 1: Error: boom']]);
  expect((await run(admin.describeQueue('q'))).obstacles[0]).toContain('max.message.bytes');
  await limit(10_000);
  await pass(1_000);
  expect(await counts()).toEqual({ ...IDLE, dead: 2 });
});

test.each([true, false])(
  'retention stops at the oldest unfinished job: %s',
  async (holdRetention) => {
    const world = await queueWorld(
      { holdRetention },
      { settings: { 'log.retention.check.interval.ms': '1000' } },
    );
    const { work, send, pass, run, admin, cluster, counts } = world;
    await run(
      admin.alterConfigs([{ name: 't', set: { 'retention.ms': 5_000, 'segment.ms': 100 } }]),
    );
    const first = work((job) => job.value === 1 && job.retry({ delayMs: 30_000 }));
    for (const value of upTo(3)) await send([value]).then(() => pass(200));
    await run(first.queue.close());
    await send([3]);
    await pass(20_000);
    await restart(world);
    await pass(20_000);
    expect(await cluster.values('t')).toEqual(holdRetention ? ['1', '2', '3'] : []);
    const { seen } = work();
    await pass(10_000);
    expect(seen.sort()).toEqual(holdRetention ? ['1#2', '3#1'] : []);
    expect([await counts(), await cluster.values('t')]).toEqual([IDLE, []]);
  },
);

test('retention deletes although no leader lasts for a whole interval of its checks', async () => {
  const world = await queueWorld({ holdRetention: false });
  const { send, pass, run, admin, cluster } = world;
  await run(admin.alterConfigs([{ name: 't', set: { 'retention.ms': 5_000 } }]));
  await send([1]);
  await pass(10_000);
  await restart(world);
  await pass(25_000);
  expect(await cluster.values('t')).toEqual(['1']);
  await pass(10_000);
  expect(await cluster.values('t')).toEqual([]);
});

test('new partitions, topics and queues begin at their first record', async () => {
  const { work, send, pass, run, admin, cluster } = await queueWorld();
  const { seen } = work();
  await send(['first']);
  await cluster.growTopic('t', 2);
  await send(['grown'], { partition: 1 });
  await cluster.addTopic('u');
  await send(['added'], { topic: 'u' });
  await run(admin.createQueue('q', { topics: ['t', 'u'] }));
  await pass(200);
  await cluster.addTopic('u');
  await send(['anew'], { topic: 'u' });
  await pass(200);
  await run(admin.deleteQueue('q', { force: true }));
  await run(admin.createQueue('q', { topics: ['u'] }));
  await pass(2_000);
  expect(seen).toEqual(['first#1', 'grown#1', 'added#1', 'anew#1', 'anew#1']);
});

test('the state of a deleted queue is removed, and that of others stays', async () => {
  const { work, send, pass, run, admin, client } = await queueWorld();
  await run(admin.createQueue('other', { topics: ['t'] }));
  const { queue } = work((job) => job.retry({ delayMs: 1e9 }));
  await send([0]);
  await pass(200);
  await run(queue.close());
  const liveKeys = async () => {
    const all = client.consumer({
      topics: ['__queue_state'],
      from: 'earliest',
      until: 'end',
      key: 'string',
    });
    const newest = new Map((await run(Array.fromAsync(all))).map(({ key, value }) => [key, value]));
    return [...newest.values()].filter((value) => value !== null).length;
  };
  expect(await liveKeys()).toBe(5);
  await run(admin.deleteQueue('q', { force: true }));
  await pass(61_000);
  expect(await liveKeys()).toBe(2);
});

test('a wrong request ends its stream, and says what would be right', async () => {
  const world = await queueWorld();
  const workers = [
    rawWorker(world, 10_001),
    rawWorker(world, 1, 'x'),
    rawWorker(world, 1),
    rawWorker(world, 1),
  ];
  workers[2].send({ deliveryId: 1, type: 0, error: '' });
  workers[3].send({ deliveryId: 1, type: 2, error: '', delayMs: -1 });
  await world.pass(100);
  expect(workers.map(({ status }) => status.message)).toEqual(
    ['from 0 to 10000', 'no queue "x"', 'must accept, retry', 'delay of a retry'].map((text) =>
      expect.stringContaining(text),
    ),
  );
});

test('a killed worker does not slow its jobs down, however few attempts they have', async () => {
  const world = await queueWorld({ attempts: 1 });
  const dying = rawWorker(world, 50);
  await world.send(upTo(50));
  await world.pass(200);
  await world.run(dying.die());
  const { seen } = world.work(hang, { concurrency: 50 });
  await world.pass(200);
  expect(seen).toHaveLength(50);
});

test('a worker holds one suspect, also of several brokers', async () => {
  const world = await queueWorld({}, { nodes: 2, partitions: 2 });
  const { cluster, work, send, pass, run, counts, sleep } = world;
  for (const partition of upTo(2)) await send([partition], { partition });
  for (const address of [...cluster.addresses, ...cluster.addresses]) {
    const dying = rawWorker({ cluster: { servers: cluster.servers, addresses: [address] } }, 1);
    await pass(200);
    await run(dying.die());
  }
  const { seen } = work(() => sleep(2_000));
  await pass(1_000);
  expect([seen.length, await counts()]).toEqual([1, { ...IDLE, running: 1, retrying: 1 }]);
  await pass(2_000);
  expect(seen.sort()).toEqual(['0#3', '1#3']);
});

test('a record with more headers than a worker takes becomes a dead letter', async () => {
  const { work, send, pass, dead } = await queueWorld();
  await send([0], { headers: upTo(10_001).map(() => ({ key: 'h', value: null })) });
  await send([1]);
  const { seen } = work();
  await pass(200);
  expect([seen, await dead()]).toEqual([['1#1'], [expect.stringContaining('has 10001 headers')]]);
});

test('a dead letter names the causes of its error, also of one that causes itself', async () => {
  const { send, work, run, sleep, dead } = await queueWorld({ attempts: 1 });
  const circular = new Error('again');
  circular.cause = circular;
  const refused = new AggregateError([new Error('refused')]);
  const errors = [new TypeError('fetch failed', { cause: refused }), circular];
  await send([0, 1]);
  work(({ value }) => Promise.reject(errors[value]));
  await run(sleep(500));
  expect(await dead()).toEqual([
    '0 after 1: TypeError: fetch failed, caused by AggregateError, caused by Error: refused',
    `1 after 1: ${Array(4).fill('Error: again').join(', caused by ')}`,
  ]);
});

test('dead letters do not go among the jobs of another queue, but a queue may watch them', async () => {
  const { run, admin, cluster } = await queueWorld();
  await cluster.addTopic('u');
  await expect(run(admin.createQueue('r', { topics: ['u'], deadLetters: 't' }))).rejects.toThrow(
    'which has the jobs of another queue',
  );
  await run(admin.createQueue('alerter', { topics: ['q.dead-letters'] }));
  await run(admin.createQueue('q', { topics: ['t'], attempts: 2 }));
});

test('one save is under way at a time, also when a dropped job was dying', async () => {
  const { work, send, pass, sleep, counts, cluster } = await queueWorld();
  const { queues } = cluster.servers.node(1).server.broker.services;
  const { save } = SavedJobs.prototype;
  let [saving, most] = [0, 0];
  using _ = vi.spyOn(SavedJobs.prototype, 'save').mockImplementation(async function (stored) {
    most = Math.max(most, ++saving);
    const changes = await save.call(this, stored);
    // An operator has dropped the job meanwhile.
    const { jobs } = queues.partitionAt({ queue: 'q', topic: 't', partition: 0 });
    if (changes.dying.length > 0) jobs.addDrop({ offset: 0, leaderEpoch: 0 });
    await sleep(1);
    saving--;
    return changes;
  });
  work((job) => job.reject());
  await send([0]);
  await pass(500);
  expect([most, await counts()]).toEqual([1, IDLE]);
});

test('a graceful stop of each leader repeats no job, however short jobs are', async () => {
  const { work, send, pass, sleep, cluster } = await queueWorld({}, { nodes: 3, partitions: 3 });
  const { seen } = work(() => sleep(2), { concurrency: 3 });
  for (const id of [1, 2, 3]) {
    await send(
      upTo(600).map((n) => `${id}.${n}`),
      { partition: id - 1 },
    );
    const leader = (await cluster.servers.leaders(id, 't'))[id - 1];
    await cluster.servers.stop(leader);
    await cluster.startNode(leader);
    await pass(10_000);
  }
  expect([seen.length, new Set(seen).size]).toEqual([1_800, 1_800]);
});
