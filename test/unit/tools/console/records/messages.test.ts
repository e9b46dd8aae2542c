import { expect, test } from 'vitest';
import { parseJsonRecord } from '../../../../../src/cli/input/json-record.ts';
import type { MessagePage } from '../../../../../src/tools/console/api.ts';
import { consoleWorld } from '../console-world.ts';

const numbersOf = ({ messages }: MessagePage): number[] =>
  messages.map(({ key }) => Number(atob(key!.base64).slice(1)));

test.each(['newest', 'oldest'] as const)(
  'pages hold each message once, the %s first',
  async (order) => {
    const { call, send } = await consoleWorld();
    await send(170);
    const pages = [await call('messages', { topic: 't', order })];
    while (pages.at(-1)!.remaining > 0)
      pages.push(await call('messages', { topic: 't', order, cursor: pages.at(-1)!.cursor }));
    const all = [...Array(170).keys()];
    expect(pages.flatMap(numbersOf)).toEqual(order === 'oldest' ? all : all.reverse());
    expect(pages.map(({ covered }) => covered)).toEqual([50, 50, 50, 20]);
  },
);

test.each(['newest', 'oldest'] as const)(
  'pages of the %s show committed messages, and end before an open transaction',
  async (order) => {
    const { call, context, cluster, pass } = await consoleWorld();
    const producer = (await cluster.run(context.connect(1))).producer({
      transactionalId: 'a',
    });
    const write = (n: number, end: () => unknown = () => {}) =>
      producer.transaction((tx) =>
        tx.send({ topic: 't', partition: 0, key: `k${n}`, value: '' }).then(end),
      );
    await cluster.run(Promise.allSettled([write(0), write(1, () => Promise.reject(new Error()))]));
    const open = Promise.withResolvers<void>();
    void write(2, () => open.promise);
    await pass(500);
    const page = await call('messages', { topic: 't', order });
    expect([numbersOf(page), page.remaining]).toEqual([[0], 0]);
    open.resolve();
    expect(numbersOf(await call('messages', { topic: 't', order, since: page.ends }))).toEqual([2]);
  },
);

test('finds by offset, time, key, text, and since an earlier page', async () => {
  const { call, send, startMs } = await consoleWorld();
  const find = async (more: object) =>
    numbersOf(await call('messages', { topic: 't', order: 'oldest', ...more }));
  await send(28);
  const { ends } = await call('messages', { topic: 't', order: 'newest' });
  await send(2);
  expect(await find({ since: ends })).toEqual([28, 29]);
  expect(await find({ partition: 1, from: { offset: 8 } })).toEqual([25, 28]);
  expect(await find({ from: { offset: 99 } })).toEqual([]);
  expect(await find({ from: { timestampMs: startMs + 28 } })).toEqual([28, 29]);
  expect(await find({ key: 'k2' })).toEqual([2]);
  expect(await find({ text: '7.' })).toEqual([7, 17, 27]);
  await expect(call('message', { topic: 't', partition: 0, offset: 10 })).rejects.toThrow(
    't-0 has no message at offset 10',
  );
});

test('a search that runs out of time says how far it has looked, and can go on', async () => {
  const { call, send, env } = await consoleWorld();
  await send(21_000);
  let nowMs = 0;
  const slow = { ...env, clock: { wallMs: () => 0, monotonicMs: () => (nowMs += 2_500) } };
  const query = { topic: 't', order: 'newest', key: 'k1' } as const;
  const first = await call('messages', query, { env: slow });
  expect(first).toMatchObject({ messages: [], covered: 20_001, remaining: 999 });
  const second = await call('messages', { ...query, cursor: first.cursor });
  expect([numbersOf(second), second.covered]).toEqual([[1], 999]);
});

test('a page says that it had no time for some partitions', async () => {
  const { call, send, env } = await consoleWorld();
  await send(3);
  let nowMs = 0;
  const slow = { ...env, clock: { wallMs: () => 0, monotonicMs: () => (nowMs += 4_000) } };
  const page = await call('messages', { topic: 't', order: 'oldest' }, { env: slow });
  expect([numbersOf(page), page.remaining]).toEqual([[0, 1], 1]);
  expect(page.warnings.join()).toContain('no time for all partitions');
});

test('a partition without a leader is named, and the others are read', async () => {
  const { call, send, make, cluster, pass } = await consoleWorld([1, 2, 3]);
  await send(3);
  await make('reassign', { topic: 't', partition: 1, replicaIds: [3] });
  await cluster.stop(3);
  await pass(2_000);
  const page = await call('messages', { topic: 't', order: 'oldest' });
  expect([numbersOf(page), page.warnings]).toEqual([
    [0, 2],
    ['The messages of partition 1 are missing: there is no leader'],
  ]);
});

test('finds by a JSON field, and exports whole messages as the command line reads them', async () => {
  const { call, context, cluster } = await consoleWorld();
  const long = JSON.stringify({ id: 1, text: 'x'.repeat(900_000) });
  const values = [long, '{"id":2}', Uint8Array.of(0, 255), long, long, long, long, long];
  const producer = context.session.client.producer();
  for (const value of values) await cluster.run(producer.send({ topic: 't', partition: 0, value }));
  const query = { topic: 't', order: 'oldest' } as const;
  expect((await call('messages', { ...query, field: 'id=2' })).messages).toMatchObject([
    { offset: 1 },
  ]);
  await expect(call('messages', { ...query, field: 'id' })).rejects.toThrow('PATH=VALUE');
  const places = [99, ...values.keys()].map((offset) => ({ partition: 0, offset }));
  const [gone, ...lines] = await call('exportMessages', { topic: 't', places });
  expect(gone).toBe(null);
  const read = lines.map((line) =>
    Buffer.from(parseJsonRecord(Buffer.from(line)).value).toString('base64'),
  );
  expect(read).toEqual(values.slice(0, -1).map((value) => Buffer.from(value).toString('base64')));
});

test('an export holds nothing that a terminal or an editor obeys, and keeps its meaning', async () => {
  const { call, make } = await consoleWorld();
  const key = 'a\u202egpj.exe\u009b2J\u2028';
  await make('produce', { topic: 't', partition: 0, key, value: 'v' });
  const [line] = await call('exportMessages', {
    topic: 't',
    places: [{ partition: 0, offset: 0 }],
  });
  expect(line).toMatch(/^[ -~]+$/);
  expect(Buffer.from(parseJsonRecord(Buffer.from(line)).key).toString()).toBe(key);
});

test('one warning names the partitions of a leader that hangs', async () => {
  const { call, make, cluster } = await consoleWorld([1, 2, 3]);
  await make('createTopic', { topic: 'wide', partitions: 30 });
  for (const id of [2, 3]) cluster.node(id).machine.crash('power');
  const { warnings } = await call('messages', { topic: 'wide', order: 'newest' });
  expect(warnings.toSorted((a, b) => a.slice(-20).localeCompare(b.slice(-20)))).toEqual(
    [2, 3].map((id) =>
      expect.stringMatching(
        `^The messages of partitions \\d+(, \\d+){9} are missing: the leader, broker ${id}, does not answer$`,
      ),
    ),
  );
});
