import { expect, onTestFinished, test, vi } from 'vitest';
import { QueueCoordinator } from '../../../../../src/features/queues/broker/queue-coordinator.ts';
import { SavedJobs } from '../../../../../src/features/queues/broker/saved-jobs.ts';
import { copyWorld } from '../../../../support/copy-world.ts';
import { IDLE, upTo } from '../../../../support/queue-world.ts';
import { securedWorld } from '../../../../support/secured-world.ts';

test('a queue finishes the source, and continues after the copied events', async () => {
  const { append, copy, declare, work, pass, counts } = await copyWorld({ concurrency: 1 });
  await append('a', 'x1', 'x2', 'x3');
  await copy('a', 'b');
  await append('b', 'x4');
  await declare('b');
  await pass(1_000);
  expect((await counts()).waiting).toBe(4);
  const { seen } = work();
  await pass(5_000);
  expect(seen).toEqual(['x1#1', 'x2#1', 'x3#1', 'x4#1']);
});

test('a postponed job holds up only its own key, also through a restart', async () => {
  const { append, copy, declare, work, pass, cluster } = await copyWorld({ order: 'key' });
  const { seen } = work((job) => seen.length === 1 && job.postpone({ delayMs: 60_000 }));
  await append('a', 'x1', 'x2');
  await copy('a', 'b');
  await declare('b');
  await append('b', 'x3', 'y1');
  await pass(5_000);
  await cluster.killNode(1);
  await cluster.startNode(1);
  await pass(10_000);
  expect(seen).toEqual(['x1#1', 'y1#1']);
  await pass(60_000);
  expect(seen.slice(2)).toEqual(['x1#1', 'x2#1', 'x3#1']);
});

test.each(['before the copy', 'during the copy', 'after a purge of the source'])(
  'a queue that gets the new store %s repeats nothing',
  async (when) => {
    const { append, copy, declare, purge, work, pass, admin, run, counts } = await copyWorld();
    const { seen } = work();
    await append('a', 'x1');
    if (when === 'before the copy') {
      await run(admin.createEventStore('b', { partitionCount: 3 }));
      await declare('b');
    }
    await copy('a', 'b', true);
    if (when === 'during the copy') await declare('b');
    await append('a', 'x2');
    await pass(1_000);
    expect(await counts()).toEqual(IDLE);
    await expect(run(admin.alterQueue('q', { removeTopics: ['a'] }))).rejects.toThrow(
      'finish the copy',
    );
    await copy('a', 'b');
    await purge('a');
    await append('b', 'x3');
    await declare('b');
    await pass(3_000);
    expect(seen).toEqual(['x1#1', 'x2#1', 'x3#1']);
  },
);

test.each(['from', 'a reset'])('%s places a queue among the copied events', async (how) => {
  const { append, copy, declare, work, pass, admin, run, warnings } = await copyWorld();
  await append('a', 'x1');
  await copy('a', 'b');
  await declare('b', how === 'from' ? { from: 'earliest' } : {});
  if (how === 'from') expect(warnings().join()).toContain('begins where `from` says');
  else await run(admin.resetQueue('q', { to: 'earliest', topics: ['b'] }));
  await declare('b');
  const { seen } = work();
  await pass(3_000);
  expect(seen).toEqual(['x1#1', 'x1#1']);
});

test('a queue that has not read the source gets all events of the copy', async () => {
  const { append, copy, declare, work, pass, admin, run } = await copyWorld();
  await append('a', 'x1');
  await copy('a', 'b');
  await run(admin.deleteQueue('q', { force: true }));
  await declare('b');
  const { seen } = work();
  await pass(3_000);
  expect(seen).toEqual(['x1#1']);
});

test('a queue repeats nothing when the source is opened, grows and is copied again', async () => {
  const { append, copy, declare, work, pass, admin, run } = await copyWorld();
  const { seen } = work();
  await append('a', 'x1');
  await copy('a', 'b');
  await declare('b');
  await pass(3_000);
  await run(admin.alterConfigs([{ name: 'a', unset: ['allowed.writes'] }]));
  await append('a', 'x2');
  await copy('a', 'b');
  await append('b', 'x3');
  await pass(3_000);
  expect(seen).toEqual(['x1#1', 'x2#1', 'x3#1']);
});

test('an erasure in the copy knows of jobs in the source, and its marker follows them', async () => {
  const { append, copy, declare, work, pass, client, run } = await copyWorld();
  const { seen } = work((job) => {
    if (job.value === 'y1') return job.reject();
    return seen.length === 1 && job.postpone({ delayMs: 20_000 });
  });
  const erase = (key, ifFinished) =>
    run(client.eventStore('b').erase(key, { ifFinished, timeoutMs: 1_000 }));
  await append('a', 'x1');
  await pass(1_000);
  await append('a', 'y1', 'z1');
  await copy('a', 'b');
  await declare('b');
  await pass(1_000);
  await expect(erase('x', true)).rejects.toThrow('nothing was erased');
  await erase('x', false);
  await pass(30_000);
  expect(seen.slice(3)).toEqual(['x1#1', 'null#1']);
  await expect(erase('y', true)).rejects.toThrow('nothing was erased');
  expect((await erase('z', true)).unfinishedJobs).toEqual([]);
});

test('a reset of both stores runs each event once, and in order', async () => {
  const { append, copy, declare, work, pass, admin, run, sleep } = await copyWorld({
    order: 'key',
  });
  const { seen } = work(() => sleep(100), { concurrency: 4 });
  await append('a', 'x1', 'x2');
  await copy('a', 'b');
  await declare('b');
  await append('b', 'x3');
  await pass(5_000);
  // The leaders of the source hear of the reset later than those of the copy.
  const { load } = SavedJobs;
  const late = vi.spyOn(SavedJobs, 'load').mockImplementation(async (...args) => {
    if (args[1].topicPartition.topic === 'a') await sleep(500);
    return await load(...args);
  });
  onTestFinished(() => late.mockRestore());
  await run(admin.resetQueue('q', { to: 'earliest' }));
  await pass(5_000);
  expect(seen.slice(3)).toEqual(['x1#1', 'x2#1', 'x3#1']);
});

test('a queue that skips its backlog during a copy runs later events once', async () => {
  const { append, copy, declare, work, pass, admin, run } = await copyWorld();
  await append('a', 'x1');
  await copy('a', 'b', true);
  await declare('b');
  await run(admin.resetQueue('q', { to: 'latest' }));
  await append('a', 'x2');
  await copy('a', 'b');
  const { seen } = work();
  await pass(3_000);
  expect(seen).toEqual(['x2#1']);
});

test('under a rate, a lower priority holds up neither a copy nor its source', async () => {
  const { append, copy, declare, work, pass, send } = await copyWorld({
    rate: { jobs: 2, perMs: 1_000 },
  });
  await declare('a', { topics: ['a', 't'], priorities: { a: 2, t: 1 } });
  await send(upTo(100));
  await append('a', 'x1');
  await copy('a', 'b');
  await append('b', 'x2');
  await declare('b', { topics: ['b', 't'], priorities: { b: 2, t: 1 } });
  const { seen } = work();
  await pass(8_000);
  expect(seen.filter(([key]) => key === 'x')).toEqual(['x1#1', 'x2#1']);
});

test.each([
  ['key', true, ['null#1', 'y2#1']],
  ['none', true, ['null#1', 'y2#1']],
  ['none', false, []],
])(
  'an erasure waits only for source jobs that may have its key: order %s, keys stored: %s',
  async (order, hasKeys, next) => {
    using busyKeys = vi.spyOn(QueueCoordinator.prototype, 'findBusyKeys');
    if (!hasKeys) busyKeys.mockResolvedValue({ isKnown: true, isComplete: false, keyHashes: [] });
    const { append, copy, declare, work, pass, client, run } = await copyWorld({ order });
    const { seen } = work((job) => job.value === 'x1' && job.postpone({ delayMs: 600_000 }));
    const erase = (key) => run(client.eventStore('b').erase(key, { ifFinished: false }));
    await append('a', 'x1', 'y1');
    await pass(1_000);
    await copy('a', 'b');
    await declare('b');
    await pass(1_000);
    expect((await erase('x')).unfinishedJobs).toHaveLength(1);
    const { unfinishedJobs } = await erase('y');
    await append('b', 'y2');
    await pass(5_000);
    expect(seen.slice(2)).toEqual(next);
    expect(unfinishedJobs).toHaveLength(hasKeys ? 0 : 1);
  },
);

test.each(['kept', 'deleted', 'purged'])(
  'a copy is copied only when its queues have moved to it (source %s)',
  async (fate) => {
    const { append, copy, declare, work, pass, admin, run } = await copyWorld();
    const { seen } = work();
    await append('a', 'x1');
    await copy('a', 'b');
    await append('b', 'x2');
    await pass(1_000);
    if (fate !== 'kept') await run(admin.deleteTopic('a', { purge: fate === 'purged' }));
    await expect(copy('b', 'c')).rejects.toThrow('varve queue alter q --add-topic b');
    await run(admin.alterQueue('q', { addTopics: ['b'] }));
    await run(admin.createEventStore('c', { partitionCount: 3 }));
    if (fate !== 'purged') await expect(copy('b', 'c')).rejects.toThrow('--remove-topic a');
    await run(admin.alterQueue('q', { removeTopics: ['a'] }));
    await copy('b', 'c');
    await append('c', 'x3');
    await declare('c');
    await pass(3_000);
    expect(seen).toEqual(['x1#1', 'x2#1', 'x3#1']);
    await run(admin.alterQueue('q', { removeTopics: ['b'] }));
    await copy('b', 'archive');
  },
);

test('a copy that no queue is to follow can be copied without its cutover', async () => {
  const { copy, admin, run } = await copyWorld();
  await copy('a', 'b');
  await expect(copy('b', 'c')).rejects.toThrow('--unset copy.cutover');
  await run(admin.alterConfigs([{ name: 'b', unset: ['copy.cutover'] }]));
  await copy('b', 'c');
});

test('a later queue that skips a generation of copies is warned', async () => {
  const { copy, declare, admin, run, warnings } = await copyWorld();
  await run(admin.deleteQueue('q', { force: true }));
  await copy('a', 'b');
  await copy('b', 'c');
  await declare('a');
  await declare('c');
  expect(warnings().join()).toContain('only one copy at a time');
});

test('an erasure in the copy knows of a queue that has yet to get the copy', async () => {
  const { append, copy, client, run } = await copyWorld();
  await append('a', 'x1');
  await copy('a', 'b');
  const erase = (ifFinished) =>
    run(client.eventStore('b').erase('x', { ifFinished, timeoutMs: 3_000 }));
  await expect(erase(true)).rejects.toThrow('--add-topic b');
  expect((await erase(false)).unfinishedJobs).toMatchObject([{ queue: 'q', isComplete: false }]);
});

test('alterQueue warns of a `from` in a copy, as createQueue does', async () => {
  const { copy, admin, run, warnings } = await copyWorld();
  await copy('a', 'b');
  await run(admin.alterQueue('q', { addTopics: ['b'], from: 'earliest' }));
  expect(warnings().join()).toContain('begins where `from` says');
});

test('a worker that may not read a closed store learns how the queue leaves it', async () => {
  const { run, root, admin, user, failure, pass } = await securedWorld();
  for (const name of 'ab') await run(admin.createEventStore(name));
  await run(admin.createQueue('q', { topics: ['a', 'b'] }));
  await run(admin.alterConfigs([{ name: 'a', set: { 'allowed.writes': 'none' } }]));
  const client = await user('w', { consumer: 'b', group: 'q' });
  const handler = vi.fn();
  const { message } = await failure(client.queue('q').run(handler));
  expect(message).toMatch(/acl grant w --consumer a.*queue alter q --remove-topic a/);
  await run(admin.alterQueue('q', { removeTopics: ['a'] }));
  await run(root.eventStore('b').append('k', ['v'], { expected: 'any' }));
  void client.queue('q').run(handler);
  await pass(1_000);
  expect(handler).toHaveBeenCalledOnce();
});

test.each([
  [{}, ['x1#1']],
  [{ from: 'earliest' }, ['x1#1', 'x1#1']],
])('a queue that began in the copy gets the source with %o', async (from, jobs) => {
  const { append, copy, declare, work, pass, admin, run } = await copyWorld();
  await run(admin.deleteQueue('q', { force: true }));
  await append('a', 'x1');
  await copy('a', 'b');
  await declare('b');
  const { seen } = work();
  await declare('a', from);
  await pass(3_000);
  expect(seen).toEqual(jobs);
});

test('a queue that gets the source back runs the jobs that it left there', async () => {
  const { append, copy, declare, work, pass, admin, run } = await copyWorld();
  await append('a', 'x1');
  await copy('a', 'b');
  await declare('b');
  await pass(1_000);
  await run(admin.alterQueue('q', { removeTopics: ['a'], dropJobs: true }));
  await declare('a');
  const { seen } = work();
  await pass(3_000);
  expect(seen).toEqual(['x1#1']);
});

test.each(['purged', 'copied twice'])(
  'an erasure knows of the dead letters from a source that is %s',
  async (fate) => {
    const world = await copyWorld({ attempts: 1 });
    const { append, copy, declare, work, pass, admin, client, run, purge } = world;
    work(() => Promise.reject(new Error('boom')));
    await append('a', 'x1');
    await copy('a', 'b');
    await declare('b');
    await pass(3_000);
    const store = fate === 'purged' ? 'b' : 'c';
    if (fate === 'purged') await purge('a');
    else {
      await run(admin.alterQueue('q', { removeTopics: ['a'] }));
      await copy('b', 'c');
      await declare('c');
    }
    await pass(3_000);
    const erase = () => run(client.eventStore(store).erase('x', { ifFinished: true }));
    await expect(erase()).rejects.toThrow('unfinished jobs');
    const { letters } = await run(admin.listDeadLetters('q'));
    await run(admin.discardDeadLetters('q', { ids: letters.map(({ id }) => id) }));
    expect((await erase()).unfinishedJobs).toEqual([]);
  },
);
