import { expect, test } from 'vitest';
import { groupWorld, numbers, valuesOf } from '../group-world.ts';

const decodedBy = (decode) => ({
  serialize: (value) => Buffer.from(`${value}`),
  deserialize: (bytes) => decode(Number(`${Buffer.from(bytes)}`)),
});

test.each(['key', 'value'])(
  'a slow %s is decoded beside others, and keeps its place',
  async (part) => {
    const { send, join, sleep, pass } = await groupWorld();
    await send(numbers(0, 40), (at) => ({ key: part === 'key' ? `${at}` : 'one' }));
    let [decoding, most] = [0, 0];
    const serializer = decodedBy(async (at) => {
      most = Math.max(most, ++decoding);
      await sleep(100 - at);
      decoding--;
      return 'one';
    });
    const begun = [];
    void join({ [part]: serializer }).run(({ offset }) => begun.push(offset));
    await pass(2_000);
    expect([most, begun]).toEqual([16, numbers(0, 40)]);
  },
);

test.each([BigInt, (id) => ({ id: BigInt(id) })])('keys may be or have bigints', async (decode) => {
  const { send, join, pass } = await groupWorld();
  await send(['1', '01', '2'], (key) => ({ key, value: '0' }));
  const begun = [];
  void join({ key: decodedBy(decode) }).run(({ offset }) => new Promise(() => begun.push(offset)));
  await pass(1_000);
  expect(begun).toEqual([0, 2]);
});

test('an outage makes one record unreadable in each decodeRetryMs', async () => {
  const { send, join, pass } = await groupWorld(4);
  await send(numbers(0, 100), (at) => ({ partition: at % 4 }));
  let isDown = true;
  const value = decodedBy(async (at) => (isDown ? Promise.reject(new Error('down')) : at));
  let handled = 0;
  void join({ value, decodeRetryMs: 10_000, onUnreadable: 'skip' }).run(() => handled++);
  await pass(25_000);
  isDown = false;
  await pass(10_000);
  expect(handled).toBe(98);
});

test.each([
  ['fail', () => Promise.reject(new Error('down'))],
  ['hang', () => new Promise(() => {})],
])('partitions whose decodes %s leave the others theirs', async (_, broken) => {
  const { send, join, pass } = await groupWorld(13);
  await send(numbers(0, 300), (at) => ({ partition: at % 12 }));
  let attempts = 0;
  const begun = new Set();
  const value = decodedBy(async (at) => {
    if (at < 300) return begun.add(at) && broken();
    // A short failure must not wait for the time of the others, either.
    if (++attempts === 1) throw new Error('down');
  });
  let handled = 0;
  void join({ value }).run(() => handled++);
  await pass(2_000);
  await send(numbers(300, 400), () => ({ partition: 12 }));
  await pass(1_000);
  expect(handled).toBe(100);
  expect(begun.size).toBeLessThanOrEqual(2 * 16 + 12);
});

test('a retry that hangs does not keep the bad record of another partition from being skipped', async () => {
  const { send, join, pass } = await groupWorld(2);
  await send([0]);
  let attempts = 0;
  const value = decodedBy(async (at) => {
    if (at === 0 && attempts++ > 0) await new Promise(() => {});
    if (at < 2) throw new Error('bad');
    return at;
  });
  const values = valuesOf(join({ value, decodeRetryMs: 3_000, onUnreadable: 'skip' }));
  await pass(1_000);
  await send([1, 2], () => ({ partition: 1 }));
  await pass(4_000);
  expect(values).toEqual([2]);
});

test('all records before an unreadable one are handled, and none after it', async () => {
  const { send, join, sleep, failure } = await groupWorld();
  await send([...numbers(0, 50), '{', 51], (at) => ({ key: at < 50 ? 'slow' : `${at}` }));
  const finished = [];
  const error = await failure(
    join().run(({ offset }) => sleep(10).then(() => finished.push(offset))),
  );
  expect([error.record.offset, finished]).toEqual([50, numbers(0, 50)]);
});

test('a partition that is revoked during a decode is handled only by its next owner', async () => {
  const { send, join, pass } = await groupWorld(2);
  await send([0, 1], (partition) => ({ partition }));
  const decoded = Promise.withResolvers();
  const first = valuesOf(join({ value: decodedBy((at) => decoded.promise.then(() => at)) }));
  await pass(1_000);
  const second = valuesOf(join());
  await pass(300);
  decoded.resolve();
  await pass(1_000);
  expect([second.length, [...first, ...second].sort()]).toEqual([1, [0, 1]]);
});

test('the records that wait for a slow key do not keep their batches in memory', async () => {
  const { send, join, pass } = await groupWorld();
  const released = Promise.withResolvers();
  const buffers = new Set();
  void join({ key: 'string', value: 'bytes' }).run(async ({ key, value }) => {
    if (key === 'slow') await released.promise.then(() => buffers.add(value.buffer));
  });
  await pass(1_000);
  for (const _ of numbers(0, 20))
    await send(['slow', 'x'.repeat(50_000)], (value) => ({ key: value.slice(0, 4) }));
  await pass(100);
  released.resolve();
  await pass(1_000);
  expect([...buffers].map(({ byteLength }) => byteLength > 100)).toEqual([
    true,
    ...Array(19).fill(false),
  ]);
});

test.each([16, 256])(
  'a short outage of a deserializer is short, concurrency %i',
  async (concurrency) => {
    const { send, join, pass, elapsedMs } = await groupWorld();
    await send(numbers(0, 1000));
    let isDown = true;
    let handled = 0;
    const value = {
      serialize: (v) => v,
      deserialize: async () => {
        if (isDown) throw new Error('down');
        return 1;
      },
    };
    void join({ value }).run({ concurrency }, () => handled++);
    await pass(500);
    isDown = false;
    const at = elapsedMs();
    while (handled < 1000) await pass(100);
    expect(elapsedMs() - at).toBeLessThan(3000);
  },
);
