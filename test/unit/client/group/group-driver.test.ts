import { describe, expect, test } from 'vitest';
import { groupWorld, numbers, T0, valuesOf, ways } from './group-world.ts';

describe.each(ways)('%s', (_, read) => {
  test('with manual commits only what was committed counts', async () => {
    const { send, join, pass, run, offsets } = await groupWorld();
    await send(numbers(0, 10));
    const member = join({ commit: 'manual' });
    void read(member, (record) => (record.offset === 3 ? member.commit(record) : undefined));
    await pass(2_000);
    await run(member.close());
    expect(await offsets()).toEqual([4]);
  });

  test('an unreadable record ends each loop after the records before it, until a seek', async () => {
    const { send, join, pass, run, failure, offsets } = await groupWorld();
    await send([0, 1, 'oops', 3, 4]);
    const member = join();
    const seen = [];
    const work = () => read(member, ({ value }) => seen.push(value));
    await failure(work());
    const error = await failure(work());
    await pass(1_000);
    expect([seen, await offsets()]).toEqual([[0, 1], [2]]);
    await run(member.seek({ ...error.record, offset: error.record.offset + 1 }));
    void work();
    await pass(1_000);
    expect([seen, await offsets()]).toEqual([[0, 1, 3, 4], [5]]);
  });

  test('the offset passes an unreadable record only when onUnreadable has returned', async () => {
    const { send, join, pass, sleep, offsets } = await groupWorld();
    await send([0, 'oops', 2]);
    const seen = [];
    const onUnreadable = async ({ value }, { code }) => {
      await sleep(3_000);
      seen.push(`${Buffer.from(value)} ${code}`);
    };
    void read(join({ onUnreadable }), ({ value }) => seen.push(value));
    await pass(2_000);
    expect(await offsets()).toEqual([1]);
    await pass(2_000);
    expect([seen, await offsets()]).toEqual([[0, 'oops SERIALIZATION_FAILED', 2], [3]]);
  });

  test('close waits for the record in work, commits it, and begins no other', async () => {
    const { send, join, pass, run, sleep, offsets } = await groupWorld();
    for (const value of [0, 1]) await send([value]);
    const member = join();
    const seen = [];
    // As in a program, the function that has started the loop closes the member.
    await run(
      (async () => {
        void read(member, ({ value }) => sleep(3_000).then(() => seen.push(value)));
        await sleep(1_000);
        await member.close();
      })(),
    );
    expect([seen, await offsets()]).toEqual([[0], [1]]);
    await pass(10_000);
    expect(seen).toEqual([0]);
  });

  test.each(['member', 'client'])(
    'the work on a record may await the close of its %s',
    async (what) => {
      const world = await groupWorld();
      for (const value of [0, 1, 2]) await world.send([value]);
      const member = world.join();
      const closed = what === 'member' ? member : world.client;
      await world.run(
        read(member, async ({ value }) => {
          await world.sleep(10);
          if (value === 1) await closed.close();
        }),
      );
      expect(world.warnings()).toEqual([]);
      if (what === 'member') expect(await world.offsets()).toEqual([1]);
    },
  );

  test('close stops waiting for work that hangs, and says so', async () => {
    const { send, join, pass, run, offsets, warnings } = await groupWorld();
    for (const value of [0, 1]) await send([value]);
    const member = join();
    void read(member, ({ value }) => (value === 1 ? new Promise(() => {}) : undefined));
    await pass(1_000);
    await run(member.close());
    expect([await offsets(), warnings()]).toEqual([
      [1],
      [expect.stringContaining('stopped waiting')],
    ]);
  });

  test('a member whose loop has ended gives its partitions back, and joins with its next loop', async () => {
    const { send, join, pass, failure } = await groupWorld(2);
    const failing = join({ sessionTimeoutMs: 3_000 });
    await send([7]);
    await failure(read(failing, () => Promise.reject(new Error('no'))));
    const other = join();
    const values = valuesOf(other);
    await pass(4_000);
    expect([values, failing.assignment.length, other.assignment.length]).toEqual([[7], 0, 2]);
    void read(failing, () => {});
    await pass(1_000);
    expect([failing.assignment.length, other.assignment.length]).toEqual([1, 1]);
  });

  test('a paused partition waits while the others go on', async () => {
    const { send, join, pass } = await groupWorld(2);
    const member = join();
    member.pause([T0]);
    const seen = [];
    void read(member, ({ value }) => seen.push(value));
    await send([0, 1], (partition) => ({ partition }));
    await pass(1_000);
    expect(seen).toEqual([1]);
    member.resume([T0]);
    await pass(1_000);
    expect(seen).toEqual([1, 0]);
  });
});

test('a seek in onAssigned comes before the first record, and a seek back lowers the offset', async () => {
  const { send, join, pass, run, offsets } = await groupWorld();
  await send(numbers(0, 5));
  const member = join({ onAssigned: ([place]) => member.seek({ ...place, offset: 3 }) });
  const values = valuesOf(member);
  await pass(1_000);
  member.pause([T0]);
  await run(member.seek({ ...T0, offset: 1 }));
  await pass(1_000);
  expect([values, await offsets(), member.position(T0)]).toEqual([[3, 4], [1], 1]);
  await expect(member.seek({ ...T0, partition: 1, offset: 0 })).rejects.toThrow(
    'does not have t-1',
  );
});

test('a hook may await close', async () => {
  const { join, run, pass, admin } = await groupWorld();
  const closed = Promise.withResolvers();
  const member = join({ onAssigned: () => member.close().then(closed.resolve) });
  await run(closed.promise);
  await pass(10);
  expect((await run(admin.describeGroup('g'))).members).toEqual([]);
});

test('a handler may still send while its client closes', async () => {
  const { client, cluster, send, join, pass, run, sleep } = await groupWorld();
  await cluster.addTopic('out');
  await send([1]);
  const producer = client.producer();
  const work = join().run(() =>
    sleep(2_000).then(() => producer.send({ topic: 'out', value: 'x' })),
  );
  await pass(1_000);
  await run(Promise.all([client.close(), work]));
  expect(await cluster.values('out')).toEqual(['x']);
});

test('a second member with the same instanceId warns once, and takes over later', async () => {
  const { join, pass, run, warnings } = await groupWorld();
  const first = join({ instanceId: 'a' });
  await pass(1_000);
  const second = join({ instanceId: 'a' });
  await pass(5_000);
  expect(warnings()).toEqual([expect.stringContaining('another member has this instanceId')]);
  await run(first.close());
  await pass(5_000);
  expect(second.assignment).toEqual([T0]);
});

test('a failure that no loop waits for is a warning, and the next loop throws it once', async () => {
  const { client, cluster, pass, failure, warnings } = await groupWorld();
  const member = client.consumer({ group: 'g', topics: ['late'] });
  await pass(5_000);
  expect(warnings()).toEqual([expect.stringContaining('"late" does not exist')]);
  await cluster.addTopic('late');
  await cluster.fill('late', 0, 1);
  expect((await failure(member.run(() => {}))).code).toBe('UNKNOWN_TOPIC_OR_PARTITION');
  const values = valuesOf(member);
  await pass(1_000);
  expect(values).toHaveLength(1);
});

test('lag leaves out records that are deleted', async () => {
  const { cluster, admin, send, join, pass, run } = await groupWorld();
  await send(numbers(0, 10));
  const member = join();
  member.pause([T0]);
  await pass(1_000);
  await cluster.deleteRecords('t', 0, 6);
  expect(await run(member.lag())).toEqual([{ ...T0, lag: 4 }]);
  expect((await run(admin.describeGroup('g'))).partitions).toMatchObject([{ offset: 0, lag: 4 }]);
});

test.each([
  ['onRevoked hangs', { onRevoked: () => new Promise(() => {}) }, () => {}],
  ['the coordinator is down', {}, ({ cluster }) => cluster.killNode(1)],
])('the signal of close ends the wait also if %s', async (_, options, mishap) => {
  const world = await groupWorld();
  await world.send([1]);
  const member = world.join({ ...options, commitIntervalMs: 60_000 });
  valuesOf(member);
  await world.pass(1_000);
  await mishap(world);
  let isClosed = false;
  void member.close({ signal: AbortSignal.abort() }).then(() => (isClosed = true));
  await world.pass(2_500);
  expect([isClosed, world.warnings()]).toEqual([true, [expect.stringContaining('last commit')]]);
});

test.each(['close', 'rebalance'])(
  'onRevoked may close its member in a %s, and the offsets are stored',
  async (cause) => {
    const { send, join, pass, run, offsets } = await groupWorld(2);
    await send([0, 1], (partition) => ({ partition }));
    const member = join({ commitIntervalMs: 60_000, onRevoked: () => member.close() });
    valuesOf(member);
    await pass(1_000);
    if (cause === 'close') await run(member.close());
    const repeated = valuesOf(join());
    await pass(2_000);
    expect([repeated, await offsets()]).toEqual([[], [1, 1]]);
  },
);

test.each(ways)('%s: finish passes an unreadable record', async (_, read) => {
  const { send, join, pass, failure } = await groupWorld();
  await send([1, 'oops', 3]);
  const member = join();
  const seen = [];
  member.finish((await failure(read(member, ({ value }) => seen.push(value)))).record);
  void read(member, ({ value }) => seen.push(value));
  await pass(1_000);
  expect(seen).toEqual([1, 3]);
});

test('a seek beyond the end is refused, and so is a commit of the next offset', async () => {
  const { send, join, pass, run, failure, warnings } = await groupWorld();
  await send([1, 2]);
  const member = join({ commit: 'manual' });
  const seen = valuesOf(member);
  await pass(1_000);
  expect((await failure(member.seek({ ...T0, offset: 3 }))).message).toContain('ends at offset 2');
  await run(member.commit({ ...T0, offset: 1 }));
  expect([seen, warnings()]).toEqual([[1, 2], []]);
  expect((await failure(member.commit({ ...T0, offset: 2 }))).message).toContain(
    'not the offset after it',
  );
});

test('arguments of the wrong kind are named', async () => {
  const { client, join } = await groupWorld();
  const member = join();
  const project = (more) => client.projection('t', { initial: 0, apply() {}, ...more });
  await expect(member.commit([{ ...T0, offset: 0 }])).rejects.toThrow('give one record');
  expect(() => member.finish([{ ...T0, offset: 0 }])).toThrow('give one record');
  expect(() => member.pause()).toThrow('give a list of partitions');
  expect(() => join({ onAssigned: 1 })).toThrow('`onAssigned` must be a function');
  expect(() => project({ store: 'x.json' })).toThrow('fileCheckpoints');
  expect(() => project({ saveInterval: 1 })).toThrow(/a projection has no .*saveIntervalMs/);
});
