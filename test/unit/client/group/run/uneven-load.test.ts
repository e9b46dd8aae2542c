import { expect, test } from 'vitest';
import { Errors } from '../../../../../src/base/model/errors.ts';
import { SimulatedRandom } from '../../../../simulation/env/simulated-random.ts';
import { refuseWith } from '../../../../support/faulty-transport.ts';
import { groupWorld, numbers, T0, valuesOf, ways } from '../group-world.ts';

const never = () => new Promise(() => {});

test.each(ways)('%s: a quiet partition waits for one round of turns', async (way, read) => {
  const { send, join, sleep, pass } = await groupWorld(3);
  for (const _ of numbers(0, 10)) await send(numbers(0, 200), (at) => ({ partition: at % 2 }));
  const begun = [];
  void read(join(), ({ partition }) => begun.push(partition) && sleep(20));
  await pass(1_000);
  await send([0], () => ({ partition: 2 }));
  begun.length = 0;
  await pass(5_000);
  expect(begun.slice(0, way === 'batches()' ? 201 : 18)).toContain(2);
});

test.each([16, 15])('a quiet partition gets a slot from %i keys with long chains', async (keys) => {
  const { send, join, sleep, pass } = await groupWorld(2);
  await send(numbers(0, 3_200), (at) => ({
    key: keys === 15 && at === 0 ? 'hangs' : `${at % keys}`,
  }));
  const begun = [];
  void join({ key: 'string' }).run(({ key, partition }) =>
    key === 'hangs' ? never() : begun.push(partition) && sleep(20),
  );
  await pass(1_000);
  await send([0], () => ({ partition: 1 }));
  await pass(30);
  expect(begun).toContain(1);
});

test('a hot key runs without a break, also while all handlers are taken', async () => {
  const { send, join, sleep, pass } = await groupWorld(12);
  await send(numbers(0, 4_400), (at) =>
    at % 11 === 0 ? { key: 'hot' } : { key: `${at}`, partition: at % 12 },
  );
  let [hot, all] = [0, 0];
  void join({ key: 'string' }).run(({ key }) => {
    if (++all <= 3_200 && key === 'hot') hot++;
    return sleep(20);
  });
  await pass(6_000);
  expect(hot).toBeGreaterThan(0.85 * (3_200 / 16));
});

test.each([
  ['4,096 records', 5_000, 1, {}, 4_097],
  ['three quarters of prefetchBytes', 500, 999, { prefetchBytes: 100_000 }, 76],
])(
  'a hanging key stops only its partition, after %s',
  async (_, count, bytes, options, position) => {
    const { send, join, pass } = await groupWorld(2);
    for (const __ of numbers(0, 50))
      await send(Array(count / 50).fill('1'.repeat(bytes)), () => ({ key: 'k' }));
    const member = join(options);
    let others = 0;
    void member.run(({ partition }) => (partition === 0 ? never() : others++));
    await pass(1_000);
    await send(numbers(0, 50), () => ({ partition: 1 }));
    await pass(100);
    expect([member.position(T0), others]).toEqual([position, 50]);
  },
);

test.each(['none', 'gzip'])(
  'stalled partitions give up a buffer that their batches fill: %s',
  async (compression) => {
    const { client, join, pass, run } = await groupWorld(20);
    const producer = client.producer({ value: 'string', compression });
    for (const partition of numbers(0, 20))
      await run(
        producer.sendBatch(Array(100).fill({ topic: 't', partition, value: '1'.repeat(100) })),
      );
    const released = Promise.withResolvers();
    const begun = numbers(0, 20).map(() => []);
    void join({ prefetchBytes: 20_000 }).run({ order: 'partition', concurrency: 32 }, (record) => {
      begun[record.partition].push(record.offset);
      return released.promise;
    });
    await pass(500);
    expect(begun.flat().length).toSatisfy((count) => count > 0 && count < 10);
    await pass(15_000);
    expect(begun).toEqual(Array(20).fill([0]));
    released.resolve();
    await pass(2_000);
    expect(begun).toEqual(Array(20).fill(numbers(0, 100)));
  },
);

test.each([1_000, 4_000, 12_000])(
  "a topic's retries of %i bytes leave room for a healthy topic, also past its own failing key",
  async (bytes) => {
    const { cluster, send, join, sleep, pass } = await groupWorld(12);
    await cluster.addTopic('healthy');
    for (const round of numbers(0, 40_000 / bytes))
      await send(numbers(0, 48), (at) => ({
        partition: at % 12,
        key: `${round}.${at}`,
        value: 'x'.repeat(bytes),
      }));
    let handled = 0;
    const options = { topics: ['t', 'healthy'], key: 'string', value: 'bytes', prefetchBytes: 1e6 };
    void join(options).run({ onError: () => 'retry' }, async ({ topic, key }) => {
      if (topic === 't' || key === '0') throw new Error('down');
      await sleep(20);
      handled++;
    });
    await pass(3_000);
    await send(numbers(0, 1_004), (at) => ({ topic: 'healthy', key: `${at >> 2}` }));
    await pass(2_000);
    expect(handled).toBe(1_000);
  },
);

test('a partition stops where its commit is full, so the next owner repeats nothing', async () => {
  const { send, join, pass, run } = await groupWorld();
  const random = new SimulatedRandom(1);
  const COUNT = 130_000;
  for (const _ of numbers(0, 13))
    await send(Array(COUNT / 13).fill(0), () => (random.chance(1 / 30) ? { key: 'slow' } : {}));
  const times = new Uint8Array(COUNT);
  const first = join({ closeTimeoutMs: 0 });
  void first.run(({ key, offset }) => (key === null ? times[offset]++ : never()));
  await pass(3_000);
  expect(first.position(T0)).toBeGreaterThan(50_000);
  await run(first.close());
  void join().run(({ offset }) => times[offset]++);
  await pass(3_000);
  expect(new Set(times)).toEqual(new Set([1]));
});

test('gaps that the program keeps open with begin do not stop run', async () => {
  const { send, join, pass } = await groupWorld();
  await send(numbers(0, 12_000));
  const member = join({ commit: 'manual' });
  let handled = 0;
  void member.run((record) => (handled++ % 2 === 0 ? member.begin(record) : member.finish(record)));
  await pass(2_000);
  expect(handled).toBe(12_000);
});

test('a member whose broker refuses metadata stays within 4,096 records of a hanging one', async () => {
  const { send, join, pass } = await groupWorld(1, {
    settings: { 'offset.metadata.max.bytes': '0' },
  });
  const member = join();
  void member.run(({ offset }) => offset === 0 && never());
  await send([0, 1]);
  await pass(2_000);
  await send(numbers(2, 5_000));
  await pass(1_000);
  expect(member.position(T0)).toBe(4_096);
});

test.each([
  ['its distance', {}, 4_096, 4_096],
  ['its results', { bufferBytes: 100_000 }, 300, 600],
])(
  'a hanging record stops only its partition of a pipeline, by %s',
  async (_, output, least, most) => {
    const { client, cluster, send, pass } = await groupWorld(2);
    await cluster.addTopic('out');
    await send(numbers(0, 5_000));
    const released = Promise.withResolvers();
    const begun = [0, 0];
    const options = { group: 'g', topics: ['t'], output, onError: () => 'retry' };
    void client.pipeline(options, async ({ partition, value }, out) => {
      if (++begun[partition] === 1 && partition === 0) await released.promise;
      out.send({ topic: 'out', value });
    });
    await pass(2_000);
    await send(numbers(0, 1_000), () => ({ partition: 1 }));
    await pass(2_000);
    expect(begun[0]).toSatisfy((count) => count >= least && count <= most);
    expect(await cluster.values('out')).toHaveLength(1_000);
    // The full partition needs its first record again.
    released.reject(new Error('broken'));
    await pass(5_000);
    expect(await cluster.values('out')).toHaveLength(6_000);
  },
);

/** A member of 12 partitions, each with a handler that runs until `end`. */
async function busyMember(options = {}) {
  const world = await groupWorld(12);
  await world.send(numbers(0, 12), (partition) => ({ partition }));
  const calls = numbers(0, 12).map(() => Promise.withResolvers());
  const revoked = [];
  const first = world.join({ ...options, onRevoked: ({ length }) => void revoked.push(length) });
  void first.run(({ partition }) => calls[partition].promise);
  await world.pass(1_000);
  const end = (partitions) => partitions.map((partition) => calls[partition].resolve());
  return { ...world, first, revoked, end };
}

test('a long handler keeps only its own partition from the next owner', async () => {
  const { first, join, end, pass, revoked } = await busyMember();
  end(numbers(0, 11));
  const second = join();
  const values = valuesOf(second);
  await pass(900);
  expect(revoked).toEqual([]);
  await pass(500);
  expect([revoked, second.assignment.length]).toEqual([[5], 5]);
  // A newer assignment arrives during the partial release.
  const third = join();
  const more = valuesOf(third);
  await pass(2_000);
  end([11]);
  await pass(2_000);
  const owned = [first, second, third].map(({ assignment }) =>
    assignment.map((one) => one.partition),
  );
  expect([owned.map(({ length }) => length), new Set(owned.flat()).size]).toEqual([[4, 4, 4], 12]);
  expect([...values, ...more]).toEqual([]);
});

test('a rebalance that is undone while a handler still runs repeats nothing', async () => {
  const { first, join, end, pass, run, offsets, warnings } = await busyMember();
  end(numbers(0, 11));
  const second = join();
  await pass(2_000);
  await run(second.close());
  await pass(2_000);
  end([11]);
  await pass(2_000);
  expect(first.assignment).toHaveLength(12);
  expect([await offsets(), warnings()]).toEqual([Array(12).fill(1), []]);
});

test('a partial release does not restart rebalanceTimeoutMs', async () => {
  const { join, end, pass } = await busyMember({ rebalanceTimeoutMs: 3_000 });
  const second = join();
  await pass(2_500);
  end(numbers(0, 11));
  await pass(1_000);
  expect(second.assignment).toHaveLength(12);
});

test('a truncation keeps the waiting records below it', async () => {
  const { send, join, sleep, pass, wire, offsets } = await groupWorld();
  await send(numbers(0, 3000), () => ({ key: 'k' }));
  const seen = new Set();
  void join().run(({ offset }) => seen.add(offset) && sleep(10));
  await pass(1_000);
  wire.onFetched = () => {
    wire.onFetched = () => ({});
    return { ...refuseWith(Errors.OFFSET_OUT_OF_RANGE)(), resumeOffset: 2999 };
  };
  await send([3000], () => ({ key: 'k' }));
  await pass(60_000);
  expect([seen.size, await offsets()]).toEqual([3001, [3001]]);
});

test('a stuck member does not collect free partitions', async () => {
  const { send, join, pass, run } = await groupWorld(12);
  const a = join();
  const b = join();
  valuesOf(b);
  void (async () => {
    for await (const _ of a) await never();
  })();
  await pass(3_000);
  await send([0], () => a.assignment.toSorted((x, y) => x.partition - y.partition).at(-1));
  await pass(500);
  const c = join();
  valuesOf(c);
  await pass(3_000);
  await run(b.close());
  await run(c.close());
  await pass(3_000);
  const next = [join(), join()];
  const values = next.map(valuesOf);
  await pass(5_000);
  await send(numbers(0, 12), (partition) => ({ partition }));
  await pass(60_000);
  expect(values.flat().length).toBeGreaterThanOrEqual(6);
});

test('lag counts waiting records', async () => {
  const { send, join, pass, run } = await groupWorld(4);
  await send(numbers(0, 12000), (at) => ({ key: 'k', partition: at % 4 }));
  const m = join();
  void m.run(never);
  await pass(1000);
  const lag = (await run(m.lag())).reduce((s, { lag }) => s + lag, 0);
  expect(lag).toBe(12000 - 4);
});

test.each([50, 200])('memory does not grow with %i partitions', async (n) => {
  const { send, join, pass } = await groupWorld(n);
  await send(numbers(0, n), (partition) => ({ partition, value: 'x'.repeat(50_000) }));
  let bytes = 0;
  void join({
    prefetchBytes: 200_000,
    value: {
      serialize: (v) => v,
      deserialize: (b) => {
        bytes += b.length;
      },
    },
  }).run({ concurrency: 1 }, never);
  await pass(3000);
  expect(bytes).toBeLessThan(1_000_000);
});

test('a broker with 1,024 bytes of metadata: a leave repeats nothing', async () => {
  const { send, join, pass, run, sleep, warnings } = await groupWorld(1, {
    settings: { 'offset.metadata.max.bytes': '1024' },
  });
  await send(numbers(0, 30000), (at) => (at % 50 === 0 ? { key: 'slow' } : {}));
  let count = 0;
  const m = join();
  void m.run(({ key }) => ++count && key && sleep(100));
  await pass(8000);
  await run(m.close());
  void join().run(() => count++);
  await pass(3000);
  expect([count, warnings()]).toEqual([30000, []]);
});

test.each([
  [2, 'none', ''],
  [2, 'gzip', ''],
  [400, 'none', ''],
  [400, 'gzip', ''],
  [2, 'none', 'on a new stream'],
])(
  '%i records of a quiet partition pass backlogs whose batches fill the buffer: %s %s',
  async (count, compression, isNewStream) => {
    const { client, join, pass, run, sleep, warnings, wire } = await groupWorld(101);
    const p = client.producer({ value: 'string', compression });
    for (const _ of [0, 1])
      for (const partition of numbers(0, 100))
        await run(p.sendBatch(Array(500).fill({ topic: 't', partition, value: 'x'.repeat(500) })));
    let n = 0;
    let at;
    void join({ value: 'bytes' }).run(({ partition }) => {
      n++;
      if (partition === 100) at ??= n;
      return sleep(20);
    });
    await pass(2000);
    if (isNewStream) wire.dropStreams(1);
    await pass(1000);
    await run(
      p.sendBatch(Array(count).fill({ topic: 't', partition: 100, value: 'x'.repeat(500) })),
    );
    n = 0;
    while (at === undefined) await pass(500);
    expect(at, `${warnings()}`).toBeLessThan(1000);
  },
);

test('run warns if its buffer is too small for a batch of each partition', async () => {
  const { send, join, pass, sleep, warnings } = await groupWorld(40);
  for (const partition of numbers(0, 40))
    await send(Array(100).fill('1'.repeat(100)), () => ({ partition }));
  void join({ prefetchBytes: 88_000 }).run({ order: 'partition', concurrency: 64 }, () =>
    sleep(1000),
  );
  await pass(60_000);
  expect(warnings()).toEqual([expect.stringContaining('raise `prefetchBytes`')]);
});

test('a partition whose handlers all hang leaves the other backlogs their slots', async () => {
  const { send, join, pass, sleep } = await groupWorld(4);
  await send(numbers(0, 2_000), (at) => ({ partition: at % 4 }));
  let finished = 0;
  void join().run(({ partition }) =>
    partition === 1 ? never() : sleep(20).then(() => finished++),
  );
  await pass(10_000);
  expect(finished).toBe(1_500);
});
