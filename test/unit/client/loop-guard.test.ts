import { describe, expect, test } from 'vitest';
import { anotherClient, NO_RETENTION } from '../../support/client-world.ts';
import { MemoryDatabase } from '../../support/memory-database.ts';
import { groupWorld, ways } from './group/group-world.ts';

const outcomeOf = (call) =>
  call.then(
    () => 'ok',
    (error) => error.code,
  );
const load = async () => undefined;
const inDatabase = () => ({ name: 'p', store: new MemoryDatabase().store, clear() {} });

describe.each([
  ['watch', (client) => client.table('rows').watch('k')],
  ['subscribe', (client) => client.eventStore('events').subscribe('k')],
  ['a consumer', (client) => client.consumer({ topics: ['t'] })],
  ['a replay', (client) => client.replay('t')],
])('`close` cuts short %s', (_, loopOf) => {
  async function open() {
    const world = await groupWorld(1, NO_RETENTION);
    const { client, admin, run, send } = world;
    await run(Promise.all([admin.createTable('rows'), admin.createEventStore('events')]));
    await send([1]);
    return { ...world, loop: () => Array.fromAsync(loopOf(client)) };
  }

  test('without an error if its handler has returned, even while a later one runs', async () => {
    const world = await open();
    const { client, run, send, sleep, loop, warnings } = world;
    const other = await anotherClient(world);
    const outcomes = [];
    const start = () =>
      outcomes.length < 3 ? void outcomes.push(outcomeOf(loop())) : sleep(5_000);
    other.projection('t', { initial: [], apply: start });
    other.databaseProjection('t', { ...inDatabase(), write: start });
    await run(other.producer({ transactionalId: 'x' }).transaction(start));
    await run(sleep(2_000));
    await send([2]);
    await run(sleep(2_000));
    await run(client.close());
    expect([await run(Promise.all(outcomes)), warnings()]).toEqual([['ok', 'ok', 'ok'], []]);
  });

  test.each(ways)('and the record of another client is not committed: %s', async (_, read) => {
    const world = await open();
    const { client, run, sleep, loop } = world;
    const other = await anotherClient(world);
    const outcome = outcomeOf(read(other.consumer({ group: 'g', topics: ['t'] }), loop));
    await run(sleep(5_000));
    await run(client.close());
    expect(await run(Promise.race([outcome, sleep(60_000)]))).toBe('CLOSED');
    await run(other.close());
    const { partitions } = await run((await anotherClient(world)).admin().describeGroup('g'));
    expect(partitions.filter(({ offset }) => offset > 0)).toEqual([]);
  });

  test('and its transaction is not committed', async () => {
    const { client, run, sleep, loop } = await open();
    const outcome = outcomeOf(
      client.producer({ transactionalId: 'x' }).transaction(async (tx) => {
        await tx.commitOffsets('g', [{ topic: 't', partition: 0, nextOffset: 1 }]);
        await loop();
      }),
    );
    await run(sleep(2_000));
    await run(client.close());
    expect(await run(outcome)).toBe('CLOSED');
  });

  test('without an error if the next handler began right after its own', async () => {
    const world = await open();
    const { client, run, send, sleep, loop } = world;
    await send([2]);
    const outcomes = [];
    const apply = () =>
      outcomes.length === 0 ? void outcomes.push(outcomeOf(loop())) : sleep(5_000);
    (await anotherClient(world)).projection('t', { initial: [], apply });
    await run(sleep(2_000));
    await run(client.close());
    expect(await run(outcomes[0])).toBe('ok');
  });

  async function applyAppend(firstMs) {
    const world = await open();
    const { client, run, sleep, loop } = world;
    await run(client.eventStore('events').append('k', ['1', '2'], { expected: 'any' }));
    const outcomes = [];
    const apply = () => {
      if (outcomes.length > 0) return sleep(5_000);
      outcomes.push(outcomeOf(loop()));
      return sleep(firstMs);
    };
    const projection = (await anotherClient(world)).projection('events', { initial: [], apply });
    await run(sleep(2_000));
    return { ...world, projection, cutShort: () => run(client.close().then(() => outcomes[0])) };
  }

  test.each([
    [0, 'ok'],
    [5_000, 'CLOSED'],
  ])('within an append whose first `apply` takes %d ms: %s', async (ms, expected) => {
    const { cutShort } = await applyAppend(ms);
    expect(await cutShort()).toBe(expected);
  });

  test('without an error if its projection has given up within an append', async () => {
    const { projection, run, sleep, cutShort } = await applyAppend(5_000);
    await run(projection.close({ signal: AbortSignal.abort() }));
    await run(sleep(10_000));
    expect(await cutShort()).toBe('ok');
  });

  test('in the `load` of a store, and its projection saves nothing', async () => {
    const world = await open();
    const { client, run, sleep, loop } = world;
    const saved = [];
    const store = { load: () => loop().then(load), save: async (one) => void saved.push(one) };
    const other = await anotherClient(world);
    const outcome = outcomeOf(other.projection('t', { initial: [], apply() {}, store }).done);
    await run(sleep(2_000));
    await run(client.close());
    expect([await run(Promise.race([outcome, sleep(15_000)])), saved]).toEqual(['CLOSED', []]);
  });

  test('in the `save` of a store, which fails', async () => {
    const world = await open();
    const { client, run, sleep, loop } = world;
    const options = { initial: [], apply() {}, store: { load, save: loop } };
    const projection = (await anotherClient(world)).projection('t', options);
    await run(projection.caughtUp);
    const outcome = outcomeOf(projection.close());
    await run(sleep(2_000));
    await run(client.close());
    expect(await run(outcome)).toBe('CLOSED');
  });

  test('in `apply`, and a `save` that waits for it fails', async () => {
    const { client, run, sleep, loop } = await open();
    const store = { load, save: load };
    const projection = client.projection('t', { initial: [], apply: loop, store });
    await run(sleep(2_000));
    const outcome = outcomeOf(projection.save());
    await run(client.close({ signal: AbortSignal.abort() }));
    expect(await run(Promise.race([outcome, sleep(60_000)]))).toBe('CLOSED');
  });

  test('in `write`, and `onRefused` skips nothing', async () => {
    const world = await open();
    const { client, env, run, sleep, loop } = world;
    const db = new MemoryDatabase(env.timers);
    const { done } = (await anotherClient(world)).databaseProjection('t', {
      name: 'p',
      store: db.store,
      clear() {},
      write: loop,
      onRefused: (_records, _error, tx) => tx.rows.push('skipped'),
    });
    const outcome = outcomeOf(done);
    await run(sleep(4_000));
    await run(client.close());
    expect([await run(Promise.race([outcome, sleep(15_000)])), db.rows]).toEqual(['CLOSED', []]);
  });

  test('in `clear`, and its projection writes nothing', async () => {
    const world = await open();
    const { client, run, sleep, loop } = world;
    const written = [];
    const { done } = (await anotherClient(world)).databaseProjection('t', {
      ...inDatabase(),
      write: (records) => void written.push(records),
      clear: loop,
    });
    const outcome = outcomeOf(done);
    await run(sleep(2_000));
    await run(client.close());
    expect([await run(Promise.race([outcome, sleep(5_000)])), written]).toEqual(['CLOSED', []]);
  });

  test.each(['memory', 'database'])(
    'and its %s projection warns, and saves nothing',
    async (kind) => {
      const { client, run, sleep, loop, warnings } = await open();
      const saved = [];
      const save = async (one) => void saved.push(one);
      const write = (records) => loop().then(() => save(records));
      if (kind === 'database') client.databaseProjection('t', { ...inDatabase(), write });
      else client.projection('t', { initial: [], apply: loop, store: { load, save } });
      await run(sleep(2_000));
      const abort = new AbortController();
      const closed = client.close({ signal: abort.signal });
      await run(sleep(12_000));
      expect(warnings()).toContainEqual(expect.stringContaining('`close` still waits'));
      abort.abort();
      await run(closed);
      await run(sleep(5_000));
      expect(saved).toEqual([]);
    },
  );
});

test.each([
  [[1], 'ok'],
  [[1, 2], 'CLOSED'],
])('`close` during the first record of %j ends a transaction with %s', async (values, expected) => {
  const { client, run, send, sleep } = await groupWorld();
  await send(values);
  const outcome = outcomeOf(
    client.producer({ transactionalId: 'x' }).transaction(async () => {
      for await (const _ of client.consumer({ topics: ['t'], from: 'earliest', until: 'end' }))
        await sleep(5_000);
    }),
  );
  await run(sleep(2_000));
  await run(client.close());
  expect(await run(outcome)).toBe(expected);
});

test('a `save` that `apply` does not await is no unhandled rejection after `close`', async () => {
  const { client, run, send, sleep } = await groupWorld();
  await send([1]);
  const apply = () => {
    void projection.save();
    return Array.fromAsync(client.replay('t'));
  };
  const projection = client.projection('t', { initial: [], apply, store: { load, save: load } });
  await run(sleep(2_000));
  await run(client.close({ signal: AbortSignal.abort() }));
  await run(sleep(2_000));
  expect(await run(outcomeOf(projection.done))).toBe('ok');
});
