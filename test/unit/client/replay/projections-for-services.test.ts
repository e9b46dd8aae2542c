import { expect, test } from 'vitest';
import { delay } from '../../../../src/base/env/abortable.ts';
import { Errors } from '../../../../src/base/model/errors.ts';
import { RpcCode, RpcError } from '../../../../src/base/rpc/transport.ts';
import { refuseWith } from '../../../support/faulty-transport.ts';
import { MemoryDatabase } from '../../../support/memory-database.ts';
import { keysWorld } from '../keys/keys-world.ts';

const ANY = { expected: 'any' };
const upTo = (count) => Array.from({ length: count }, (_, at) => at);
const listing = () => ({
  value: 'json',
  initial: [],
  apply: (list, { value }) => void list.push(value),
});

function memoryStore() {
  let saved: string | undefined;
  return {
    load: async () => saved && JSON.parse(saved),
    save: async (given) => {
      saved = JSON.stringify(given);
    },
  };
}

/** Commits rows and checkpoint together, after a while. */
function database({ env }) {
  const db = Object.assign(new MemoryDatabase(), { batches: [], failsAt: undefined });
  const options = {
    value: 'json',
    name: 'n',
    store: db.store,
    async write(records, tx) {
      await delay(50, env.timers);
      if (records.some(({ value }) => value === db.failsAt)) throw new Error('rolled back');
      tx.rows.push(...records.map(({ value }) => value));
      db.batches.push(records.length);
    },
    clear: (tx) => tx.rows.splice(0),
  };
  return { db, options };
}

/** Appends the numbers below 2,300, and returns the last result. */
async function appendHundreds({ store, run }) {
  const appends = upTo(23).map((n) => store.append('k', upTo(2_300).splice(100 * n, 100), ANY));
  return (await run(Promise.all(appends))).at(-1);
}

test('reached waits until a slow apply has returned, and for a record that is skipped', async () => {
  const { client, store, env, run, pass } = await keysWorld(3);
  const apply = (list, { value }) => delay(500, env.timers).then(() => [...list, value]);
  const projection = client.projection('e', { ...listing(), apply, onUnreadable: 'skip' });
  const first = await run(store.append('k', [1, 2], ANY));
  // The second record is being applied.
  await pass(750);
  expect(projection.state).toEqual([]);
  await run(projection.reached(first));
  expect(projection.state).toEqual([1, 2]);
  await run(projection.reached(await run(client.eventStore('e').append('k', ['no JSON'], ANY))));
  await run(projection.reached(first));
  await run(projection.reached({ ...first, offset: -1 }));
});

test('reached fails for another topic, in time, with the projection, and at close', async () => {
  const { client, store, run, failure } = await keysWorld();
  const place = { topic: 'e', partition: 0, offset: 0 };
  const closed = client.projection('e', listing());
  expect((await failure(closed.reached({ ...place, topic: 't' }))).code).toBe('INVALID_ARGUMENT');
  expect((await failure(closed.reached(place, { timeoutMs: 50 }))).code).toBe('REQUEST_TIMED_OUT');
  const waiting = closed.reached(place);
  void closed.close();
  expect((await failure(waiting)).code).toBe('CLOSED');
  const failing = client.projection('e', { initial: 0, apply: () => expect.unreachable('bug') });
  await run(store.append('k', [1], ANY));
  for (const _ of upTo(2)) expect((await failure(failing.reached(place))).message).toContain('bug');
});

test('another version rebuilds the state, and the same one continues', async () => {
  const { client, store: events, run } = await keysWorld();
  const store = memoryStore();
  const stateOf = async (version, factor) => {
    await run(events.append('k', [1], ANY));
    const apply = (sum, { value }) => sum + factor * value;
    const projection = client.projection('e', { value: 'json', initial: 0, apply, store, version });
    await run(projection.caughtUp);
    await run(projection.close());
    return projection.state;
  };
  expect(await stateOf(undefined, 1)).toBe(1);
  expect(await stateOf(2, 10)).toBe(20);
  expect(await stateOf(2, 100)).toBe(120);
});

test('a projection of several topics continues in each, and reads an added one from its start', async () => {
  const { client, store: events, run } = await keysWorld(2);
  const table = client.table('t', { value: 'json' });
  const store = memoryStore();
  for (const [n, topics, state] of [
    [1, ['e'], ['e1']],
    [2, ['t', 'e'], ['e1', 'e2', 't1', 't2']],
    [3, ['e', 't'], ['e1', 'e2', 'e3', 't1', 't2', 't3']],
  ]) {
    await run(Promise.all([events.append(`${n}`, [`e${n}`], ANY), table.put(`${n}`, `t${n}`)]));
    const projection = client.projection(topics, { ...listing(), store });
    await run(projection.caughtUp);
    expect(projection.state.toSorted()).toEqual(state);
    await run(projection.close());
  }
  const fewer = client.projection('e', { ...listing(), store });
  await run(fewer.caughtUp);
  expect(fewer.state.toSorted()).toEqual(['e1', 'e2', 'e3']);
});

test('a database has the records when caughtUp and reached resolve', async () => {
  const world = await keysWorld();
  const { client, store, run } = world;
  const { db, options } = database(world);
  await appendHundreds(world);
  const projection = client.databaseProjection(['t', 'e'], options);
  await run(projection.caughtUp);
  expect([db.rows, db.batches]).toEqual([upTo(2_300), [1_000, 1_000, 300]]);
  await run(projection.reached(await run(store.append('k', ['new'], ANY))));
  expect(db.rows.at(-1)).toBe('new');
});

test.each([1_500, 2_200])(
  'each record is written once, although the write of %i fails',
  async (at) => {
    const world = await keysWorld();
    const { client, run, failure } = world;
    const { db, options } = database(world);
    const appended = await appendHundreds(world);
    db.failsAt = at;
    const failing = client.databaseProjection('e', options);
    expect((await failure(failing.reached(appended))).message).toBe('rolled back');
    db.failsAt = undefined;
    await run(client.databaseProjection('e', options).caughtUp);
    expect(db.rows).toEqual(upTo(2_300));
  },
);

test('close waits for a running write, and another version clears the database', async () => {
  const world = await keysWorld();
  const { client, store, run, pass } = world;
  const { db, options } = database(world);
  const first = client.databaseProjection('e', options);
  await run(first.caughtUp);
  await run(store.append('k', ['a'], ANY));
  await pass(25);
  expect(db.rows).toEqual([]);
  await run(first.close());
  expect(db.rows).toEqual(['a']);
  db.rows.push('of the old code');
  await run(client.databaseProjection('e', { ...options, version: 2 }).caughtUp);
  expect(db.rows).toEqual(['a']);
});

test('a database that has missed a deletion is cleared and filled again, once', async () => {
  const world = await keysWorld();
  const { client, run, pass, warnings } = world;
  const { db, options } = database(world);
  const configs = { 'max.compaction.lag.ms': '1', 'delete.retention.ms': '1' };
  await run(client.admin().createTable('short', { configs }));
  const table = client.table('short', { value: 'json' });
  const rowsOfNextRun = async () => {
    const projection = client.databaseProjection('short', options);
    await run(projection.caughtUp);
    await run(projection.close());
    return db.rows;
  };
  for (const key of ['gone', 'kept']) await run(table.put(key, key));
  expect(await rowsOfNextRun()).toEqual(['gone', 'kept']);
  await run(table.delete('gone'));
  // One pass of the cleaner gives the tombstone its horizon, and the next one drops it.
  for (const value of ['old', 'new']) {
    await run(table.put('other', value));
    await pass(700_000);
  }
  for (const _ of upTo(2)) expect(await rowsOfNextRun()).toEqual(['kept', 'new']);
  expect(warnings()).toEqual(['the projection rebuilds its state']);
});

/**
 * A running projection, and an outage of its reads during which compaction has dropped a tombstone.
 */
async function afterMissedDeletion() {
  const world = await keysWorld();
  const { client, run, pass, wire, env } = world;
  const { db, options } = database(world);
  const configs = { 'max.compaction.lag.ms': '1', 'delete.retention.ms': '1' };
  await run(client.admin().createTable('short', { configs }));
  const table = client.table('short', { value: 'json' });
  for (const key of ['gone', 'kept']) await run(table.put(key, key));
  const calls = [];
  const hooks = { write: () => {}, clear: () => {} };
  const watched =
    (name) =>
    async (...args) => {
      calls.push(name);
      await hooks[name]();
      await delay(50, env.timers);
      await options[name](...args);
      calls.push('done');
    };
  const start = () =>
    client.databaseProjection('short', {
      ...options,
      write: watched('write'),
      clear: watched('clear'),
    });
  const projection = start();
  await run(projection.caughtUp);
  const view = await run(table.view());
  wire.onFetched = refuseWith(Errors.NOT_LEADER_OR_FOLLOWER);
  const deleted = await run(table.delete('gone'));
  for (const value of ['old', 'new']) {
    await run(table.put('other', value));
    world.cluster.servers.node(1).machine.clock.jumpWall(700_000);
    await pass(40_000);
  }
  expect(db.rows).toEqual(['gone', 'kept']);
  calls.length = 0;
  wire.onFetched = () => ({});
  return { ...world, db, table, projection, start, calls, hooks, deleted, view };
}

test('a database that misses a deletion while it runs is rebuilt, and then follows again', async () => {
  const { db, table, projection, calls, run, pass, warnings } = await afterMissedDeletion();
  await pass(200_000);
  expect(db.rows).toEqual(['kept', 'new']);
  await run(projection.reached(await run(table.put('later', 'later'))));
  expect(db.rows).toEqual(['kept', 'new', 'later']);
  expect(calls.filter((name) => name === 'clear')).toHaveLength(1);
  expect(warnings()).toContain('the projection rebuilds its state');
});

test('reached does not resolve for a missed deletion while its row is there', async () => {
  const { db, projection, deleted, run } = await afterMissedDeletion();
  await run(projection.reached(deleted, { timeoutMs: 200_000 }));
  expect(db.rows).toEqual(['kept', 'new']);
});

test('nor does it while a view has the deleted key', async () => {
  const { view, deleted, run } = await afterMissedDeletion();
  await run(view.reached(deleted, { timeoutMs: 200_000 }));
  expect([...view].map(({ key }) => key)).toEqual(['kept', 'other']);
});

test('nor while the leader does not tell whether tombstones are gone', async () => {
  const { view, deleted, run, wire, env } = await afterMissedDeletion();
  wire.onCall = (method) => {
    if (method.includes('ListOffsets'))
      throw new RpcError({ code: RpcCode.UNAVAILABLE, message: 'down' });
  };
  env.timers.after(100_000, () => Object.assign(wire, { onCall() {} }));
  await run(view.reached(deleted, { timeoutMs: 200_000 }));
  expect([...view].map(({ key }) => key)).toEqual(['kept', 'other']);
});

test('nothing is written after a missed deletion before the rebuild', async () => {
  const { db, calls, hooks, env, pass } = await afterMissedDeletion();
  hooks.write = () => delay(100_000, env.timers);
  await pass(400_000);
  expect(calls).toEqual(['clear', 'done', 'write', 'done']);
  expect(db.rows).toEqual(['kept', 'new']);
});

test.each([
  ['closed in a write', 'write', (projection) => projection.close()],
  ['closed in clear', 'clear', (projection) => projection.close()],
  ['ended by an error of clear', 'clear', () => Promise.reject(new Error('rolled back'))],
])('the next start completes a rebuild that was %s', async (_, name, end) => {
  const { db, projection, start, hooks, run } = await afterMissedDeletion();
  hooks[name] = () => end(projection);
  await run(projection.done.catch((error) => expect(error.message).toBe('rolled back')));
  hooks[name] = () => {};
  await run(start().caughtUp);
  expect(db.rows).toEqual(['kept', 'new']);
});
