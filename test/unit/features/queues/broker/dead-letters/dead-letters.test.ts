import { expect, test, vi } from 'vitest';
import { ApiError, Errors } from '../../../../../../src/base/model/errors.ts';
import { Cluster } from '../../../../../../src/features/backup/cluster.ts';
import { fail, hang, queueWorld, upTo } from '../../../../../support/queue-world.ts';
import { backupWorld } from '../../../backup/backup-world.ts';
import { erasureWorld } from '../../../event-stores/broker/erasures/erasure-world.ts';

const textOf = ({ value }) => `${Buffer.from(value)}`;

/** What the tests do with the dead letters of `q`, in any world. */
function lettersOf({ admin, client, run, pass }) {
  const list = async () => (await run(admin.listDeadLetters('q', { limit: 1_000 }))).letters;
  async function handle(handler) {
    const queue = client.queue('q');
    const seen: string[] = [];
    void queue.run((job) => handler(job, seen.push(textOf(job))));
    await pass(8_000);
    await run(queue.close());
    return seen;
  }
  return {
    list,
    listed: async () => (await list()).map(textOf),
    idsOf: async (...values) =>
      (await list()).filter((each) => values.includes(textOf(each))).map(({ id }) => id),
    rejectAll: () => handle((job) => job.reject('no')),
    acceptAll: () => handle(() => {}),
  };
}

/** The jobs 0, 1, … are dead. */
async function withLetters(count, options = {}) {
  const world = await queueWorld({ attempts: 1 }, options);
  const letters = lettersOf(world);
  await world.send(upTo(count), { key: 'k', headers: { trace: 'x' }, timestampMs: 1_234 });
  await letters.rejectAll();
  const services = (id = 1) => world.cluster.servers.node(id).server.broker.services;
  return { ...world, ...letters, services };
}

test('dead letters are listed in pages, which end with those that there were at the first', async () => {
  const { admin, run, send, rejectAll } = await withLetters(3);
  const first = await run(admin.listDeadLetters('q', { limit: 2 }));
  await send([3]);
  await rejectAll();
  const second = await run(admin.listDeadLetters('q', { cursor: first.cursor }));
  expect([first.letters.map(textOf), second.cursor]).toEqual([['0', '1'], undefined]);
  expect(second.letters).toEqual([
    {
      ...{ id: expect.any(String), topic: 't', partition: 0, offset: 2, attempts: 1, error: 'no' },
      ...{ diedAtMs: expect.toSatisfy((ms) => ms > 1_234), timestampMs: 1_234 },
      key: Buffer.from('k'),
      value: Buffer.from('2'),
      headers: [{ key: 'trace', value: Buffer.from('x') }],
    },
  ]);
});

test('chosen letters leave the list and the count, and the log once the older ones have gone', async () => {
  const { admin, run, idsOf, listed, acceptAll, cluster, services } = await withLetters(5);
  const ids = await idsOf('1', '3');
  expect(await run(admin.redrive('q', { ids }))).toBe(2);
  expect(await run(admin.discardDeadLetters('q', { ids: [...ids, ...(await idsOf('2'))] }))).toBe(
    1,
  );
  expect(await run(admin.redrive('q', { ids }))).toBe(0);
  expect(await run(admin.describeQueue('q'))).toMatchObject({
    waiting: 2,
    dead: 2,
    settledLetters: 3,
  });
  expect(await listed()).toEqual(['0', '4']);
  expect(await run(admin.redrive('q', { limit: 1 }))).toBe(1);
  expect(await cluster.values('q.dead-letters')).toEqual(['4']);
  expect(await run(admin.discardDeadLetters('q', { all: true }))).toBe(1);
  expect([await acceptAll(), await cluster.values('q.dead-letters')]).toEqual([
    ['1', '3', '0'],
    [],
  ]);
  expect(services().metadata.image.queues.get('q').settled.ranges).toEqual([]);
});

test('redrives at once, over several pages and partitions, double nothing and keep the order', async () => {
  const world = await queueWorld({ attempts: 1 }, { nodes: 3, partitions: 2 });
  const { run, cluster, send, newClient } = world;
  const { rejectAll } = lettersOf(world);
  await cluster.growTopic('q.dead-letters', 2);
  await send(upTo(1_200), { partition: 0 });
  await send(['a', 'b'], { partition: 1 });
  await rejectAll();
  const letters = [
    ...(await cluster.values('q.dead-letters', 0)),
    ...(await cluster.values('q.dead-letters', 1)),
  ];
  const clients = [await newClient(), await newClient(), await newClient()];
  const counts = await run(Promise.all(clients.map((each) => each.admin().redrive('q'))));
  expect(counts.reduce((a, b) => a + b)).toBe(1_202);
  expect(await cluster.values('__redrive.q')).toEqual(letters);
});

test('large letters move in several batches', async () => {
  const world = await queueWorld({ attempts: 1 });
  const { rejectAll, acceptAll } = lettersOf(world);
  for (const n of upTo(12)) await world.send([`${n}`.padEnd(900_000)]);
  await rejectAll();
  const ids: string[] = [];
  let cursor: string | undefined;
  do {
    const page = await world.run(world.admin.listDeadLetters('q', { cursor }));
    expect(page.letters).toHaveLength(1);
    ids.push(page.letters[0].id);
    cursor = page.cursor;
  } while (cursor !== undefined);
  expect(await world.run(world.admin.redrive('q', { ids }))).toBe(12);
  expect(await acceptAll()).toHaveLength(12);
});

test('a redrive whose broker is killed after it has stored the jobs is not repeated', async () => {
  const world = await withLetters(3, { nodes: 3 });
  const { admin, run, pass, cluster, idsOf, listed, acceptAll, services } = world;
  await cluster.move('__redrive.q', 0, 2, 3);
  const ids = await idsOf('1');
  const { leaderId } = (await run(admin.describeTopic('__redrive.q'))).partitions[0];
  const note = vi
    .spyOn(services(leaderId).controller, 'noteSettledLetters')
    .mockImplementation(hang);
  const gone = new AbortController();
  admin.redrive('q', { ids, signal: gone.signal }).catch(() => {});
  await pass(200);
  expect(note).toHaveBeenCalled();
  gone.abort();
  await cluster.killNode(leaderId);
  await cluster.startNode(leaderId);
  await pass(5_000);
  expect(await listed()).toEqual(['0', '2']);
  expect(await run(admin.redrive('q'))).toBe(2);
  expect(await acceptAll()).toEqual(['1', '0', '2']);
});

test('retention keeps a finished job until the metadata know its letter, and no repeat doubles it', async () => {
  const settings = { 'log.retention.check.interval.ms': '500' };
  const { admin, run, pass, failure, idsOf, acceptAll, services, cluster } = await withLetters(2, {
    settings,
  });
  await run(admin.alterConfigs([{ name: '__redrive.q', set: { 'retention.ms': 100 } }]));
  const ids = await idsOf('1');
  const note = vi.spyOn(services().controller, 'noteSettledLetters');
  note.mockRejectedValue(new ApiError(Errors.REQUEST_TIMED_OUT));
  await failure(admin.redrive('q', { ids, timeoutMs: 1_000 }));
  expect(await acceptAll()).toEqual(['1']);
  note.mockRestore();
  expect(await run(admin.redrive('q', { ids }))).toBe(0);
  await pass(5_000);
  expect(await cluster.values('__redrive.q')).toEqual([]);
});

test('a job keeps its timestamp through two deaths, and its copies have their own', async () => {
  const { admin, run, pass, work, cluster, list } = await withLetters(1);
  const times: number[] = [];
  work((job) => times.push(job.timestampMs) && fail());
  for (const _ of upTo(2)) {
    await run(admin.redrive('q'));
    await pass(500);
  }
  expect([times, (await list())[0].timestampMs]).toEqual([[1_234, 1_234], 1_234]);
  for (const topic of ['q.dead-letters', '__redrive.q'])
    expect((await cluster.records(topic)).at(-1).timestampMs).toBeGreaterThan(1_234);
});

test('a record that is no dead letter of the queue is left alone, with a warning', async () => {
  const world = await queueWorld({ attempts: 1 });
  const { admin, run, cluster } = world;
  await cluster.fill('q.dead-letters', 0, 1);
  await world.send([7]);
  await lettersOf(world).rejectAll();
  expect(await run(admin.discardDeadLetters('q', { all: true }))).toBe(1);
  expect(world.warnings()).toContainEqual(
    expect.stringContaining('not dead letters of this queue'),
  );
  expect((await cluster.values('q.dead-letters'))[0]).toBe('x');
});

test('neither an id nor a settled range reaches the letters of a new topic', async () => {
  const { admin, run, idsOf, listed, send, rejectAll } = await withLetters(2);
  const ids = await idsOf('0', '1');
  await run(admin.discardDeadLetters('q', { ids: ids.slice(1) }));
  await run(admin.deleteTopic('q.dead-letters'));
  await run(admin.createQueue('q', { topics: ['t'] }));
  await send([5, 6]);
  await rejectAll();
  expect(await run(admin.discardDeadLetters('q', { ids }))).toBe(0);
  expect(await listed()).toEqual(['5', '6']);
});

test('an erased letter that was settled is not subtracted twice', async () => {
  const world = await erasureWorld();
  for (const key of ['a', 'b', 'c']) await world.append(key, key);
  await world.rejectAll();
  const ids = await lettersOf(world).idsOf('"b"', '"c"');
  await world.run(world.admin.discardDeadLetters('q', { ids }));
  await world.erase('b');
  await world.passDeadline();
  expect(await world.letters()).toEqual(['a', 'c']);
  expect(await world.run(world.admin.describeQueue('q'))).toMatchObject({
    dead: 1,
    settledLetters: 1,
  });
});

test('bad input is refused, and touches no letter', async () => {
  const { admin, client, failure, listed } = await withLetters(1);
  const forged = { topic: '__redrive.q', value: 'x', headers: { '__dlq.errors.letter': 'x' } };
  for (const [call, text] of [
    [() => admin.redrive('q', { ids: undefined }), '`ids` must be a list'],
    [() => admin.redrive('q', { ids: [], limit: 1 }), 'not both'],
    [() => admin.redrive('q', { ids: ['0'] }), '"0" is not an id of a dead letter'],
    [() => admin.discardDeadLetters('q'), 'either { ids } or { all: true }'],
    [() => admin.discardDeadLetters('q', { all: true, ids: [] }), 'either'],
    [() => admin.discardDeadLetters('x', { ids: [] }), 'there is no queue "x"'],
    [() => admin.listDeadLetters('q', { cursor: 'x' }), 'cursor'],
    [() => admin.listDeadLetters('q', { limit: 1_001 }), 'limit'],
    [() => client.producer().send(forged), 'only brokers write'],
  ])
    expect((await failure(call())).message).toContain(text);
  expect(await listed()).toEqual(['0']);
});

test('the runs of settled letters have a limit, which never stops the oldest', async () => {
  const { admin, run, failure, list, services } = await withLetters(3);
  const [oldest, , newest] = (await list()).map(({ id }) => [id]);
  const { topicId } = await run(admin.describeTopic('q.dead-letters'));
  const redriveTopicId = (await run(admin.describeTopic('__redrive.q'))).topicId;
  const ranges = upTo(10_000).map((n) => ({
    topicId,
    partition: 0,
    leaderEpoch: 0,
    from: 9 + 2 * n,
    to: 10 + 2 * n,
  }));
  const note = {
    queue: 'q',
    redriveTopicId,
    leaderEpoch: 0,
    offset: 0,
    topicId,
    starts: [],
    ranges,
  };
  await run(services().controller.noteSettledLetters(note));
  expect((await failure(admin.redrive('q', { ids: newest }))).message).toContain(
    'the oldest dead letters first',
  );
  expect(await run(admin.redrive('q', { ids: oldest }))).toBe(1);
});

test.for(['before', 'during'])(
  'a restore keeps the settings, and each letter that was redriven %s the backup once',
  async (when) => {
    const world = await backupWorld();
    const { admin, run } = world;
    const { rejectAll, idsOf } = lettersOf(world);
    await world.cluster.addTopic('t');
    await run(admin.createQueue('q', { topics: ['t'] }));
    await world.send('t', ['k=a', 'k=b', 'k=c', 'k=d']);
    await rejectAll();
    await run(admin.redrive('q', { ids: await idsOf('b') }));
    const [late, discarded] = [await idsOf('c'), await idsOf('d')];
    await run(admin.alterQueue('q', { concurrency: 3, paused: true }));
    if (when === 'before') await run(admin.discardDeadLetters('q', { ids: discarded }));
    // The second snapshot of the metadata follows the cut.
    const { snapshot } = Cluster.prototype;
    using spy = vi.spyOn(Cluster.prototype, 'snapshot').mockImplementation(async function (
      ...args
    ) {
      if (when === 'during' && hasCut()) await admin.redrive('q', { ids: late });
      return await snapshot.apply(this, args);
    });
    using calls = vi.spyOn(Cluster.prototype, 'call');
    const hasCut = () => calls.mock.calls.some(([, method]) => method.path.endsWith('/TakeCut'));
    await world.backUp();
    spy.mockRestore();
    expect(await idsOf('c')).toHaveLength(when === 'before' ? 1 : 0);
    const other = await backupWorld({}, world.store);
    await other.restore({});
    await other.pass(1_000);
    const restored = lettersOf(other);
    expect(await other.run(other.admin.describeQueue('q'))).toMatchObject({
      concurrency: 3,
      paused: true,
      altered: ['concurrency'],
    });
    const left = when === 'before' ? ['a', 'c'] : ['a', 'c', 'd'];
    expect(await restored.listed()).toEqual(left);
    await other.run(other.admin.resumeQueue('q'));
    await other.run(other.admin.redrive('q'));
    expect(await restored.acceptAll()).toEqual(['b', ...left]);
  },
);
