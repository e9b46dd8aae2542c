import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import {
  fileCheckpoints,
  levelCheckpoints,
} from '../../../../src/client/replay/checkpoint-stores.ts';
import { startBroker } from '../../../../src/testing/main.ts';
import { NO_RETENTION } from '../../../support/client-world.ts';
import { MemoryDatabase } from '../../../support/memory-database.ts';
import { groupWorld } from '../group/group-world.ts';

let broker;
let client;
let producer;
let folder;
let topics = 0;
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'varve-projection-'));
  broker = await startBroker();
  client = await broker.connect();
  producer = client.producer({ value: 'json' });
});
afterAll(async () => {
  await client.close();
  await broker.close();
  await rm(folder, { recursive: true });
});

async function withTopic() {
  const topic = `t${topics++}`;
  await client.admin().createTopic({ name: topic, partitionCount: 2 });
  const send = (...values) =>
    Promise.all(values.map((value, at) => producer.send({ topic, partition: at % 2, value })));
  const applied = [];
  const sum = (more = {}) =>
    client.projection(topic, {
      initial: { sum: 0 },
      value: 'json',
      saveIntervalMs: 60_000,
      apply: (state, { value }) => {
        applied.push(value);
        return { sum: state.sum + value };
      },
      ...more,
    });
  return { send, sum, applied };
}

test.each([
  ['a file', fileCheckpoints],
  ['a LevelDB folder', levelCheckpoints],
])('with %s a restart applies only what is new', async (name, make) => {
  const { send, sum, applied } = await withTopic();
  const store = () => make(join(folder, name.replaceAll(' ', '-')));
  await send(1, 2, 3);
  const first = sum({ store: store() });
  await first.caughtUp;
  expect(first.state).toEqual({ sum: 6 });
  await first.close();
  await first.done;
  await send(10, 20);
  const second = sum({ store: store() });
  await second.caughtUp;
  expect(second.state).toEqual({ sum: 36 });
  await second.close();
  expect(applied.sort((a, b) => a - b)).toEqual([1, 2, 3, 10, 20]);
});

test('a record that fails is not passed over after a restart', async () => {
  const { send, sum } = await withTopic();
  const store = () => fileCheckpoints(join(folder, 'failing'));
  await send(1, 2, 3);
  const failing = sum({
    store: store(),
    apply: (state, { value }) => {
      if (value === 3) throw new Error('no 3');
      return { sum: state.sum + value };
    },
  });
  await expect(failing.done).rejects.toThrow('no 3');
  await expect(failing.caughtUp).rejects.toThrow('no 3');
  await failing.close();
  const mended = sum({ store: store() });
  await mended.caughtUp;
  expect(mended.state).toEqual({ sum: 6 });
  await mended.close();
});

test('what is saved has in it just the records before its checkpoint, also with slow work', async () => {
  const { send, sum } = await withTopic();
  const saved = [];
  const store = {
    load: async () => undefined,
    save: async ({ state, checkpoint }) => {
      saved.push([state.sum, checkpoint.offsets.reduce((a, b) => a + b)]);
      await new Promise((resolve) => setTimeout(resolve, 2));
    },
  };
  await send(...Array.from({ length: 20 }, () => 1));
  const projection = sum({
    store,
    saveIntervalMs: 1,
    apply: async (state, { value }) => {
      await new Promise((resolve) => setTimeout(resolve, 1));
      return { sum: state.sum + value };
    },
  });
  await projection.caughtUp;
  await projection.close();
  expect(saved.length).toBeGreaterThan(1);
  for (const [state, offsets] of saved) expect(state).toBe(offsets);
  expect(saved.at(-1)).toEqual([20, 20]);
});

test('who waits for a save hears of the record that has failed', async () => {
  const { send, sum } = await withTopic();
  await send(1);
  const begun = Promise.withResolvers();
  const work = Promise.withResolvers();
  const projection = sum({
    apply: () => {
      begun.resolve();
      return work.promise;
    },
  });
  await begun.promise;
  const saved = projection.save();
  work.reject(new Error('no 1'));
  await expect(saved).rejects.toThrow('no 1');
  await expect(projection.save()).rejects.toThrow('no 1');
  await projection.close();
});

test('a save that is tried again does not pass over the record that has come meanwhile', async () => {
  const { send, sum } = await withTopic();
  const saved = [];
  let attempt = Promise.withResolvers();
  const store = {
    load: async () => undefined,
    save: async ({ state, checkpoint }) => {
      saved.push([state.sum, checkpoint.offsets.reduce((a, b) => a + b)]);
      await attempt.promise;
    },
  };
  await send(1);
  const projection = sum({ store });
  await projection.caughtUp;
  const again = projection.save().catch(() => projection.save());
  await send(1);
  // The record is at hand.
  await new Promise((resolve) => setTimeout(resolve, 50));
  const failing = attempt;
  attempt = { promise: undefined };
  failing.reject(new Error('full'));
  await again;
  expect(saved.at(-1)).toEqual([2, 2]);
  await projection.close();
});

test('a store is closed also when the last save fails', async () => {
  const { send, sum } = await withTopic();
  await send(1);
  let closes = 0;
  const store = {
    load: async () => undefined,
    save: async () => {
      throw new Error('full');
    },
    close: async () => closes++,
  };
  const projection = sum({ store });
  await projection.caughtUp;
  await expect(projection.close()).rejects.toThrow('full');
  expect(closes).toBe(1);
});

test('a state with a Map that apply changes in place outlives a restart', async () => {
  const { send, sum } = await withTopic();
  await send(1, 2);
  const life = async () => {
    const projection = sum({
      initial: new Map(),
      store: fileCheckpoints(join(folder, 'map')),
      apply: (state, { value }) => void state.set(value, BigInt(value)),
    });
    await projection.caughtUp;
    await projection.close();
    return projection.state;
  };
  await life();
  expect(await life()).toEqual(
    new Map([
      [1, 1n],
      [2, 2n],
    ]),
  );
});

const counting = { initial: 0, apply: (count) => count + 1 };

test('saves that fail are told once for each reason', async () => {
  const { client, send, pass, warnings } = await groupWorld(1, NO_RETENTION);
  await send([1]);
  const store = { load: async () => undefined, save: () => Promise.reject(new Error('disk full')) };
  const projection = client.projection('t', { ...counting, store });
  await pass(35_000);
  expect([projection.state, warnings()]).toEqual([
    1,
    [expect.stringMatching(/not be saved.*disk full/)],
  ]);
});

test('a failure that nobody awaits is a warning, and the old state is not handed out', async () => {
  const { client, send, pass, run, warnings } = await groupWorld(1, NO_RETENTION);
  const projection = client.projection('t', { ...counting, value: 'json' });
  await run(projection.caughtUp);
  await send(['oops']);
  await pass(100);
  expect(warnings()).toEqual([expect.stringContaining('the projection has failed')]);
  expect(() => projection.state).toThrow('offset 0 of t-0 cannot be read');
});

test('apply may await the close of its client', async () => {
  const { client, send, run } = await groupWorld();
  await send([1, 2]);
  const projection = client.projection('t', {
    initial: 0,
    apply: (count) => client.close().then(() => count + 1),
  });
  await run(projection.done);
  expect(projection.state).toBe(1);
});

test('a projection that apply closes saves the state after that record', async () => {
  const { client, send, pass } = await groupWorld();
  await send([1, 2, 3]);
  const saved = [];
  const projection = client.projection('t', {
    initial: 0,
    store: { load: async () => undefined, save: async (each) => void saved.push(each) },
    apply: async (count) => {
      if (count === 1) await projection.close();
      return count + 1;
    },
  });
  await pass(1_000);
  expect(saved).toMatchObject([{ state: 2, checkpoint: { offsets: [2] } }]);
});

test.each([
  ['a plain', (apply) => apply],
  ['an async', (apply) => async (count) => apply(count)],
])('a close that %s apply does not await resolves after the save', async (_, kind) => {
  const { client, send, pass } = await groupWorld();
  await send([1, 2, 3]);
  const events = [];
  const saving = Promise.withResolvers();
  const projection = client.projection('t', {
    initial: 0,
    store: { load: async () => undefined, save: () => saving.promise },
    apply: kind((count) => {
      if (count === 1) void projection.close().then(() => events.push('closed'));
      return count + 1;
    }),
  });
  await pass(1_000);
  events.push('saved');
  saving.resolve();
  await pass(100);
  expect(events).toEqual(['saved', 'closed']);
});

test('an apply that awaits save is told why nothing moves', async () => {
  const { client, send, pass, warnings } = await groupWorld(1, NO_RETENTION);
  await send([1]);
  const projection = client.projection('t', { initial: 0, apply: () => projection.save() });
  await pass(6_000);
  expect(warnings()).toEqual([expect.stringContaining('do not await `save`')]);
});

test('a replay or projection whose first records are deleted fails, unless it accepts that', async () => {
  const { client, cluster, send, run, failure, warnings } = await groupWorld(1, NO_RETENTION);
  await send([1, 2, 3]);
  await cluster.deleteRecords('t', 0, 2);
  expect((await failure(client.projection('t', counting).caughtUp)).code).toBe('INCOMPLETE_REPLAY');
  expect((await failure(Array.fromAsync(client.replay('t')))).code).toBe('INCOMPLETE_REPLAY');
  for (const accepting of [{ onIncomplete: 'warn' }, { onOutOfRange: 'earliest' }])
    await run(client.projection('t', { ...counting, ...accepting }).caughtUp);
  expect(warnings()).toEqual(Array(2).fill(expect.stringContaining('t-0 before offset 2')));
});

test('a topic that is only compacted is whole, wherever it starts', async () => {
  const { client, admin, cluster, send, run, warnings } = await groupWorld(1, NO_RETENTION);
  await send([1, 2, 3], (value) => ({ key: `${value}` }));
  await cluster.deleteRecords('t', 0, 2);
  await run(
    admin.alterConfigs([{ name: 't', set: { 'cleanup.policy': 'compact' } }], { force: true }),
  );
  await run(client.projection('t', counting).caughtUp);
  expect(warnings()).toEqual([]);
});

test('a first start tells of retention, and a rebuild after it keeps what was saved', async () => {
  const { client, admin, cluster, send, run, warnings } = await groupWorld(1, NO_RETENTION);
  await run(
    admin.alterConfigs([{ name: 't', set: { 'retention.ms': '86400000' } }], { force: true }),
  );
  await send([1, 2, 3]);
  const db = new MemoryDatabase();
  const saves = [];
  const store = { load: async () => saves.at(-1), save: async (next) => void saves.push(next) };
  const start = (version) => [
    client.projection('t', { version, store, initial: 0, apply: (count) => count + 1 }),
    client.databaseProjection('t', {
      version,
      name: 'n',
      store: db.store,
      clear: (tx) => tx.rows.splice(0),
      write: (records, tx) => tx.rows.push(...records),
    }),
  ];
  for (const _ of ['first start', 'restart'])
    await run(Promise.all(start(1).map((each) => each.caughtUp.then(() => each.close()))));
  expect(warnings()).toEqual(Array(2).fill(expect.stringContaining('once retention has deleted')));
  await cluster.deleteRecords('t', 0, 2);
  const rebuilds = start(2).map((each) => each.caughtUp.finally(() => each.close()));
  for (const { reason } of await run(Promise.allSettled(rebuilds)))
    expect(reason.code).toBe('INCOMPLETE_REPLAY');
  expect([saves.at(-1).state, db.rows.length]).toEqual([3, 3]);
});

test('a state is rebuilt if it includes a topic that is no longer read', async () => {
  const { client, cluster, send, run } = await groupWorld(1, NO_RETENTION);
  await cluster.addTopic('u');
  await send([1, 2]);
  await cluster.fill('u', 0, 3);
  const saves = [];
  const store = { load: async () => saves.at(-1), save: async (next) => void saves.push(next) };
  const start = (topics) => client.projection(topics, { store, initial: 0, apply: (n) => n + 1 });
  for (const each of [['t'], ['t', 'u'], ['t'], ['u']].values().map(start))
    await run(each.caughtUp.then(() => each.close()));
  expect(saves.map(({ state }) => state)).toEqual([2, 5, 2, 3]);
});

test('a state is kept if a topic that it no longer reads has lost records', async () => {
  const { client, cluster, send, run } = await groupWorld(1, NO_RETENTION);
  await cluster.addTopic('u');
  await send([1, 2]);
  await cluster.fill('u', 0, 1);
  const db = new MemoryDatabase();
  const saves = [];
  const store = { load: async () => saves.at(-1), save: async (next) => void saves.push(next) };
  const start = (topic, version) =>
    [
      client.projection(topic, { version, store, initial: 0, apply: (count) => count + 1 }),
      client.databaseProjection(topic, {
        version,
        name: 'n',
        store: db.store,
        clear: (tx) => tx.rows.splice(0),
        write: (records, tx) => tx.rows.push(...records),
      }),
    ].map((each) => each.caughtUp.finally(() => each.close()));
  await run(Promise.all(start('t', 1)));
  await cluster.deleteRecords('t', 0, 2);
  for (const { reason } of await run(Promise.allSettled(start('u', 1))))
    expect(reason.message).toContain('change `version`');
  expect([saves.at(-1).state, db.rows.length]).toEqual([2, 2]);
  await run(Promise.all(start('u', 2)));
  expect([saves.at(-1).state, db.rows.length]).toEqual([1, 1]);
});

test('a client closes its projections after the handlers that use them', async () => {
  const { client, send, run, pass, join } = await groupWorld(1, NO_RETENTION);
  const counter = client.projection('t', { initial: 0, apply: (count) => count + 1 });
  const producer = client.producer();
  const gate = Promise.withResolvers();
  await send([1]);
  const counts = [];
  const running = join().run(async () => {
    await gate.promise;
    await counter.reached(await producer.send({ topic: 't', value: '2' }));
    counts.push(counter.state);
  });
  await pass(3_000);
  const closing = client.close();
  await pass(100);
  gate.resolve();
  await run(Promise.all([running, closing]));
  expect(counts).toEqual([2]);
});

test('a projection saves that it has passed an aborted transaction', async () => {
  const { client, cluster, send, run, pass } = await groupWorld(1, NO_RETENTION);
  await send([1]);
  const saves = [];
  const store = { load: async () => saves.at(-1), save: async (next) => void saves.push(next) };
  const start = () => client.projection('t', { store, initial: 0, apply: (n) => n + 1 });
  const first = start();
  await pass(15_000);
  const aborted = client.producer({ transactionalId: 'x' }).transaction(async (tx) => {
    await tx.send({ topic: 't', value: 'x' });
    throw new Error('no');
  });
  await expect(run(aborted)).rejects.toThrow('no');
  await pass(60_000);
  await run(first.close());
  expect(saves.at(-1).checkpoint.offsets).toEqual([3]);
  await cluster.deleteRecords('t', 0, 3);
  await run(start().caughtUp);
});

test('two projections do not share their `initial`', async () => {
  const { client, send, run, failure } = await groupWorld();
  await send([1, 2, 3]);
  const start = (initial) => client.projection('t', { initial, apply: (state) => void state.n++ });
  const plain = { n: 0 };
  const both = [start(plain), start(plain)];
  await run(Promise.all(both.map(({ caughtUp }) => caughtUp)));
  expect([plain.n, ...both.map(({ state }) => state.n)]).toEqual([0, 3, 3]);
  const instance = new (class Counter {
    n = 0;
  })();
  await run(start(instance).caughtUp);
  expect((await failure(start(instance).caughtUp)).message).toContain('give each its own');
});

test('an `apply` that returns nothing for a number fails', async () => {
  const { client, send, failure } = await groupWorld();
  await send([1]);
  const { caughtUp } = client.projection('t', { initial: 0, apply() {} });
  expect((await failure(caughtUp)).message).toContain('return the new state');
});

test('a file belongs to one open projection', async () => {
  const { sum } = await withTopic();
  const start = () => sum({ store: fileCheckpoints(join(folder, 'shared')) });
  const first = start();
  expect(start).toThrow('another open projection');
  await first.close();
  await start().close();
});

test('a state that would be loaded differently ends the projection at its first save', async () => {
  const { send, sum } = await withTopic();
  await send(1);
  const projection = sum({
    store: fileCheckpoints(join(folder, 'instances')),
    saveIntervalMs: 1,
    apply: () => ({ sum: new URL('http://localhost/') }),
  });
  await expect(projection.done).rejects.toThrow('state.sum is of class URL');
  await projection.close();
});

test.each(['deleted', 'made again'])(
  'a state that includes a topic that was %s is discarded only by a new version',
  async (how) => {
    const { client, admin, cluster, send, run, failure } = await groupWorld(1, NO_RETENTION);
    for (const topic of ['u', 'unused']) await cluster.addTopic(topic);
    await send([1, 2]);
    await cluster.fill('u', 0, 3);
    const saves = [];
    const store = { load: async () => saves.at(-1), save: async (next) => void saves.push(next) };
    const count = async (topics, version?) => {
      await using each = client.projection(topics, { ...counting, store, version });
      await each.caughtUp;
      return each.state;
    };
    await run(count(['t', 'u', 'unused']));
    await run(admin.deleteTopic('unused'));
    expect(await run(count(['t', 'u']))).toBe(5);
    await run(admin.deleteTopic('u'));
    if (how === 'made again') await run(admin.createTopic({ name: 'u', replicationFactor: 1 }));
    expect((await failure(count(['t']))).code).toBe('INCOMPLETE_REPLAY');
    expect(await run(count(['t'], 2))).toBe(2);
  },
);
