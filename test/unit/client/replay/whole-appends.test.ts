import { describe, expect, test } from 'vitest';
import { delay } from '../../../../src/base/env/abortable.ts';
import { MemoryDatabase } from '../../../support/memory-database.ts';
import { keysWorld } from '../keys/keys-world.ts';

const ANY = { expected: 'any' };
const sum = (numbers) => numbers.reduce((a, b) => a + b, 0);

/** Each transfer is one append of three events that add up to zero. */
async function ledgerWorld() {
  const world = await keysWorld();
  const { store, env, run } = world;
  const sleep = (ms) => delay(ms, env.timers);
  const validate = (value) => sleep(10).then(() => ({ value }));
  const transfer = (n = 0) =>
    store.appendMany(
      Object.entries({ from: -100, to: 99, fee: 1 }).map(([name, cents]) => ({
        key: `${name}${n}`,
        ...ANY,
        events: [cents],
      })),
    );
  return {
    ...world,
    sleep,
    transfer,
    transfers: (count) => run(Promise.all(Array.from({ length: count }, (_, n) => transfer(n)))),
    slowSchema: { '~standard': { version: 1, vendor: 'test', validate } },
    /** What `look` returns, each millisecond. */
    async watch(ms, look) {
      const seen = [];
      for (let at = 0; at < ms; at++) await run(sleep(1).then(() => seen.push(look())));
      return [...new Set(seen)];
    },
  };
}

describe('a database', () => {
  function writesOf(client, more = {}, topic = 'e') {
    const writes = [];
    const write = (records, { text }) =>
      writes.push([
        records.length,
        sum(records.map(({ value }) => value)),
        JSON.parse(text).offsets[0],
      ]);
    const { store } = new MemoryDatabase();
    const options = { name: 'n', store, value: 'json', clear() {}, write, ...more };
    return { writes, projection: client.databaseProjection(topic, options) };
  }

  test('gets whole appends, and more than 1,000 records only as one append', async () => {
    const { client, store, transfers, run } = await ledgerWorld();
    await transfers(400);
    await run(store.append('k', Array(1_500).fill(0), ANY));
    await transfers(1);
    const { writes, projection } = writesOf(client);
    await run(projection.caughtUp);
    expect(writes).toEqual([
      [999, 0, 999],
      [201, 0, 1_200],
      [1_500, 0, 2_700],
      [3, 0, 2_703],
    ]);
  });

  test("gets at most 1,000 records of a plain topic's batch", async () => {
    const { client, cluster, run } = await ledgerWorld();
    await cluster.addTopic('plain');
    await cluster.fill('plain', 0, 1_200);
    const { writes, projection } = writesOf(client, { value: 'string' }, 'plain');
    await run(projection.caughtUp);
    expect(writes.map(([count]) => count)).toEqual([1_000, 200]);
  });

  test('gets whole appends through an asynchronous schema, also at `stop`', async () => {
    const { client, transfers, run, pass, slowSchema } = await ledgerWorld();
    const { writes, projection } = writesOf(client, { value: slowSchema });
    await run(projection.caughtUp);
    await run(projection.reached((await transfers(2)).at(-1)));
    await transfers(9);
    await pass(25);
    projection.stop();
    await run(projection.done);
    expect(writes.at(0)).toBeDefined();
    for (const [count, cents, offset] of writes)
      expect([count % 3, cents, offset % 3]).toEqual([0, 0, 0]);
  });

  test('gets nothing of an append with an unreadable record, or the rest if it asks', async () => {
    const { client, run, failure } = await ledgerWorld();
    await run(client.eventStore('e').append('k', ['1', 'no JSON', '2', 'none either'], ANY));
    const failing = writesOf(client);
    expect((await failure(failing.projection.done)).record.offset).toBe(1);
    const left = [];
    const skipping = writesOf(client, { onUnreadable: ({ offset }) => void left.push(offset) });
    await run(skipping.projection.caughtUp);
    expect([failing.writes, skipping.writes, left]).toEqual([[], [[2, 3, 4]], [1, 3]]);
  });

  test('gets the rest of an append whose last record is erased', async () => {
    const { client, store, transfers, run, pass, values } = await ledgerWorld();
    await run(client.admin().alterConfigs([{ name: 'e', set: { 'max.compaction.lag.ms': '1' } }]));
    await transfers(1);
    await run(store.erase('fee0'));
    await pass(1_400_000);
    const all = { topics: ['e'], from: 'earliest', until: 'end', value: 'json' };
    expect(await values(client.consumer(all))).toEqual([-100, 99, null]);
    const { writes, projection } = writesOf(client);
    const inMemory = client.projection('e', { value: 'json', initial: 0, apply: (n) => n + 1 });
    await run(Promise.all([projection.caughtUp, inMemory.caughtUp]));
    expect([writes, inMemory.state]).toEqual([[[3, -1, 4]], 3]);
  });
});

const add = (state, { value }) => ({ sum: state.sum + value, count: state.count + 1 });
const addInPlace = (state, record) => void Object.assign(state, add(state, record));
const kinds = {
  'an asynchronous schema': ({ slowSchema }) => ({ value: slowSchema, apply: addInPlace }),
  'an asynchronous `apply`': ({ sleep }) => ({
    apply: (state, record) => sleep(10).then(() => add(state, record)),
  }),
  'an asynchronous `apply` in place': ({ sleep }) => ({
    async apply(state, record) {
      addInPlace(state, record);
      await sleep(10);
    },
  }),
};

describe.each(Object.entries(kinds))('a state with %s', (_, optionsOf) => {
  async function started() {
    const world = await ledgerWorld();
    const written = await world.transfers(4);
    const saved = [];
    const save = async ({ state, checkpoint }) =>
      saved.push([state.sum, state.count - checkpoint.offsets[0]]);
    const projection = world.client.projection('e', {
      value: 'json',
      initial: { sum: 0, count: 0 },
      store: { load() {}, save },
      saveIntervalMs: 7,
      ...optionsOf(world),
    });
    return { ...world, projection, saved, written };
  }

  test('is shown and saved with whole appends', async () => {
    const { projection, saved, watch, warnings } = await started();
    const seen = await watch(200, () => `${projection.state.sum} ${projection.state.count % 3}`);
    expect([seen, projection.state.count, warnings()]).toEqual([['0 0'], 12, []]);
    expect(new Set(saved.map(String))).toEqual(new Set(['0,0']));
  });

  test('has the whole append when its first record is reached', async () => {
    const { projection, written, run, sleep } = await started();
    await run(projection.reached({ ...written[0], offset: 3 }).then(() => sleep(1)));
    expect(projection.state).toEqual({ sum: 0, count: 6 });
  });

  test('ends after a whole append at `stop`', async () => {
    const { projection, saved, run, written, sleep } = await started();
    await run(projection.reached(written[0]).then(() => sleep(5)));
    projection.stop();
    await run(projection.done);
    expect([projection.state.sum, saved.at(-1)]).toEqual([0, [0, 0]]);
    expect(projection.state.count).toBeLessThan(12);
  });

  test('is neither shown nor saved in part after `close` has stopped waiting', async () => {
    const { projection, saved, run, written, sleep, pass } = await started();
    await run(projection.reached(written[0]).then(() => sleep(5)));
    await run(projection.close({ signal: AbortSignal.abort() }));
    await pass(100);
    expect(projection.state).toEqual({ sum: 0, count: 3 });
    expect(saved.filter((each) => `${each}` !== '0,0')).toEqual([]);
  });
});

test('a record that fails leaves no part of its append in the store', async () => {
  const { client, transfers, run, failure } = await ledgerWorld();
  await transfers(2);
  const saved = [];
  const projection = client.projection('e', {
    value: 'json',
    initial: 0,
    store: { load() {}, save: async ({ state }) => saved.push(state) },
    apply(cents, { offset, value }) {
      if (offset === 4) throw new Error('bug');
      if (offset === 0) projection.save();
      return cents + value;
    },
  });
  await failure(projection.done);
  await run(projection.close());
  expect(saved).toEqual([0]);
  expect(() => projection.state).toThrow('bug');
});

function sumOrRefusal(projection) {
  try {
    return projection.state.sum;
  } catch (error) {
    return error.code;
  }
}

test('a state that cannot be copied is not shown with a part of an append', async () => {
  const world = await ledgerWorld();
  await world.transfers(2);
  class Totals extends Map {
    sum = 0;
  }
  const options = { value: 'json', ...kinds['an asynchronous `apply` in place'](world) };
  const projection = world.client.projection('e', { initial: new Totals(), ...options });
  const seen = await world.watch(100, () => sumOrRefusal(projection));
  expect(seen.toSorted()).toEqual([0, 'INVALID_ARGUMENT']);
});

test('a view with an asynchronous schema has all keys of a batch or none', async () => {
  const { client, run, watch, sleep } = await ledgerWorld();
  const validate = (value) => sleep(value).then(() => ({ value }));
  const value = { '~standard': { version: 1, vendor: 'test', validate } };
  await run(client.admin().alterConfigs([{ name: 't', set: { 'allowed.writes': 'all' } }]));
  const view = await run(client.table('t', { value }).view());
  const records = [10, 20, 30].map((ms) => ({ topic: 't', key: `${ms}`, value: `${ms}` }));
  void client.producer().sendBatch(records);
  expect(await watch(200, () => view.size)).toEqual([0, 3]);
});

test('an asynchronous `apply` that reads `state` gets all records before its own', async () => {
  const { client, transfers, sleep, run } = await ledgerWorld();
  await transfers(3);
  const projection = client.projection('e', {
    initial: { count: 0 },
    async apply(state) {
      await sleep(1);
      state.count = projection.state.count + 1;
    },
  });
  await run(projection.caughtUp);
  expect(projection.state.count).toBe(9);
});

test('an `apply` that is asynchronous only later does not show a part either', async () => {
  const { client, store, sleep, run, watch } = await ledgerWorld();
  await run(store.append('k', [0], ANY));
  const apply = (state, record) =>
    addInPlace(state, record) ?? (record.value > 0 ? sleep(10) : undefined);
  const projection = client.projection('e', { value: 'json', initial: { sum: 0 }, apply });
  await run(projection.caughtUp);
  await run(store.append('k', [5, -5], ANY));
  const seen = await watch(30, () => sumOrRefusal(projection));
  expect(seen.toSorted()).toEqual([0, 'INVALID_ARGUMENT']);
});

test('single events that share a batch never hide a state that cannot be copied', async () => {
  const { client, store, run, sleep, watch } = await ledgerWorld();
  await run(Promise.all(['a', 'b', 'c'].map((key) => store.append(key, [1], ANY))));
  class Count {
    events = 0;
  }
  const projection = client.projection('e', {
    initial: new Count(),
    async apply(count) {
      await sleep(5);
      count.events++;
    },
  });
  await run(projection.reached({ topic: 'e', partition: 0, offset: 0 }));
  expect(await watch(20, () => projection.state.events)).toEqual([1, 2, 3]);
});
