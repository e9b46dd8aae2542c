import { expect, onTestFinished, test } from 'vitest';
import { startBroker } from '../../../../src/testing/main.ts';
import { NO_RETENTION } from '../../../support/client-world.ts';
import { command } from '../../../support/command.ts';
import { MemoryDatabase } from '../../../support/memory-database.ts';
import { valuesOf } from '../group/group-world.ts';
import { transactionWorld } from './transaction-world.ts';

/** `out` has 1, a marker, an aborted 2, a marker, an open 3 at offset 4, and a plain 4. */
async function withOpenEnd() {
  const world = await transactionWorld(1, NO_RETENTION);
  await (await world.leaveOpen(1))(true);
  await (await world.leaveOpen(2))(false);
  const end = await world.leaveOpen(3);
  await world.send([4], 'out');
  return { ...world, end };
}

const OUT = { topic: 'out', partition: 0 };

test('a look at the readable records ends at the open transaction, and after its commit at the end', async () => {
  const { values, end } = await withOpenEnd();
  expect(await values()).toEqual([1]);
  expect(await values('out', { isolation: 'read_uncommitted' })).toEqual([1, 2, 3, 4]);
  expect(await values('out', { from: { offset: 5 } })).toEqual([]);
  await end(true);
  expect(await values()).toEqual([1, 3, 4]);
});

test("`until: 'end'` waits for an open transaction, and fails if that does not end", async () => {
  const { client, end, pass, run, send, failure } = await withOpenEnd();
  const read = (more) =>
    Array.fromAsync(client.consumer({ topics: ['out'], until: 'end', value: 'json', ...more }));
  expect((await failure(read({ requestTimeoutMs: 1_000 }))).message).toContain('open transaction');
  const reading = read();
  await pass(7_000);
  await send([5], 'out');
  await end(true);
  expect((await run(reading)).map(({ value }) => value)).toEqual([1, 3, 4]);
});

test('`last` counts neither markers nor aborted records', async () => {
  const { values, leaveOpen } = await transactionWorld();
  for (const value of [1, 2, 3, 4, 5, 6, 7, 8]) await (await leaveOpen(value))(value <= 4);
  for (const last of [0, 1, 2, 3, 4, 5])
    expect(await values('out', { from: { last } })).toEqual(
      [1, 2, 3, 4].slice(Math.max(0, 4 - last)),
    );
});

test('a look-up of the end waits a moment for markers, and leaves out what comes meanwhile', async () => {
  const { admin, run, end, pass, send } = await withOpenEnd();
  const found = admin.listOffsets([{ ...OUT, at: 'latest' }], { isolation: 'read_committed' });
  await pass(100);
  await send([5], 'out');
  await end(true);
  expect(await run(found)).toMatchObject([{ offset: 6 }]);
});

test.each([
  ['a consumer from latest', { from: 'latest' }],
  ['a group from latest', { from: 'latest', group: 'g' }],
])('%s gets the transaction that was open at its start', async (_, options) => {
  const { client, end, pass } = await withOpenEnd();
  const seen = [];
  void (async () => {
    for await (const { value } of client.consumer({ topics: ['out'], value: 'json', ...options }))
      seen.push(value);
  })();
  await pass(5_000);
  await end(true);
  await pass(1_000);
  expect(seen).toEqual([3, 4]);
});

test.each([100, 5_000])(
  'a time within a transaction that ends after %i ms skips none of it',
  async (ms) => {
    const { client, leaveOpen, pass, run, env } = await transactionWorld();
    const from = { timestampMs: env.clock.wallMs() };
    const end = await leaveOpen(1);
    const first = client
      .consumer({ topics: ['out'], from, value: 'json' })
      [Symbol.asyncIterator]()
      .next();
    await pass(ms);
    await end(true);
    expect((await run(first)).value.value).toBe(1);
  },
);

test('projections catch up before an open transaction, and pass markers', async () => {
  const { client, run, end, warnings } = await withOpenEnd();
  const projection = client.projection('out', {
    value: 'json',
    initial: [],
    apply: (all, { value }) => [...all, value],
  });
  const rows = [];
  const inDatabase = client.databaseProjection('out', {
    value: 'json',
    name: 'n',
    store: new MemoryDatabase().store,
    clear() {},
    write: (records) => void rows.push(...records.map(({ value }) => value)),
  });
  await run(Promise.all([projection.caughtUp, inDatabase.caughtUp]));
  expect([projection.state, rows]).toEqual([[1], [1]]);
  await end(true);
  await run(projection.reached({ ...OUT, offset: 6 }));
  expect([projection.state, warnings()]).toEqual([[1, 3, 4], []]);
});

test('a marker leaves no doubt about tombstones in a checkpoint', async () => {
  const { client, run, leaveOpen } = await transactionWorld();
  for (const value of [1, 2]) await (await leaveOpen(value))(true);
  const replay = client.replay('out');
  void Array.fromAsync(replay);
  expect(await run(replay.caughtUp)).toEqual({
    topic: 'out',
    topicId: expect.any(String),
    offsets: [4],
  });
});

test('a member passes markers and aborted records, has no lag, and may seek into an open transaction', async () => {
  const { client, run, end, pass, offsets } = await withOpenEnd();
  const member = client.consumer({ group: 'g', topics: ['out'], value: 'json' });
  const seen = valuesOf(member);
  await pass(2_000);
  expect([await offsets(), await run(member.lag())]).toEqual([[4], [{ ...OUT, lag: 0 }]]);
  await run(member.seek({ ...OUT, offset: 5 }));
  await pass(1_000);
  await end(true);
  await pass(1_000);
  expect([seen, await offsets()]).toEqual([[1, 4], [7]]);
});

test('`caughtUp` of tests ends before an open transaction', async () => {
  const broker = await startBroker({ topics: { in: 1, out: 1 } });
  const client = await broker.connect();
  const end = Promise.withResolvers<void>();
  onTestFinished(async () => {
    end.resolve();
    await client.close();
    await broker.close();
  });
  const producer = client.producer({ transactionalId: 'a' });
  await producer.transaction((tx) => tx.send({ topic: 'in', value: 'committed' }));
  await new Promise((resolve) =>
    producer.transaction((tx) =>
      tx
        .send({ topic: 'in', value: 'open' })
        .then(resolve)
        .then(() => end.promise),
    ),
  );
  void client.pipeline({ group: 'g', topics: ['in'] }, ({ value }, out) =>
    out.send({ topic: 'out', value }),
  );
  await broker.caughtUp('g', { topics: ['in'] });
  const { stdout } = await command(['consume', 'out', '--until-end', '--brokers', broker.address]);
  expect(stdout).toBe('committed\n');
});

test('the lag of a member counts neither markers nor aborted records', async () => {
  const { client, run, pass, leaveOpen } = await transactionWorld();
  for (const [value, commits] of [true, true, false, true].entries())
    await (await leaveOpen(value, 'in'))(commits);
  await pass(500);
  const member = client.consumer({ group: 'g', topics: ['in'], value: 'json' });
  await run(member[Symbol.asyncIterator]().next());
  expect(await run(member.lag())).toMatchObject([{ lag: 2 }]);
});

test('`last` is not misled by transactions that end during its search', async () => {
  const { values, leaveOpen, producer, wire } = await transactionWorld();
  for (const value of [1, 2, 3, 4, 5, 6]) await (await leaveOpen(value))(true);
  const busy = producer();
  wire.aroundCall = async (method, send) => {
    if (method === 'ListOffsets')
      await busy.transaction((tx) => tx.send({ topic: 'out', value: 7 }));
    return await send();
  };
  expect(await values('out', { from: { last: 2 } })).toHaveLength(2);
});
