import { DatabaseSync } from 'node:sqlite';
import { expect, test } from 'vitest';
import { delay } from '../../../../src/base/env/abortable.ts';
import { isTransientDatabaseError } from '../../../../src/client/replay/transient-errors.ts';
import { copyWorld } from '../../../support/copy-world.ts';
import { MemoryDatabase } from '../../../support/memory-database.ts';
import { TemporaryFolder } from '../../../support/processes.ts';
import { keysWorld } from '../keys/keys-world.ts';

const coded = (code: string) => Object.assign(new Error(`error ${code}`), { code });
const upTo = (count: number) => [...Array(count).keys()];

/** The store has `appends` appends of two events each, numbered from 0. */
async function backlog(appends: number) {
  const world = await keysWorld();
  const db = new MemoryDatabase(world.env.timers);
  for (const at of upTo(appends))
    await world.run(world.store.append('k', [2 * at, 2 * at + 1], { expected: 'any' }));
  const start = (check, more = {}) =>
    world.client.databaseProjection('e', {
      name: 'totals',
      value: 'json',
      store: db.store,
      clear: (tx) => tx.rows.splice(0),
      async write(records, tx) {
        for (const { value } of records) {
          tx.rows.push(value);
          await check(value);
        }
      },
      ...more,
    });
  return { ...world, db, start };
}

const refusing = (bad: number) => (value) => value === bad && Promise.reject(coded('22021'));

test.each([
  ['a lock timeout', coded('55P03')],
  ['a wrapped serialization failure', new Error('query failed', { cause: coded('40001') })],
  ['a reset connection', coded('ECONNRESET')],
  ['an error that the store calls transient', coded('ER_LOCK_DEADLOCK')],
])('%s is retried with backoff, and never skipped', async (_, error) => {
  const { db, start, run, pass, warnings } = await backlog(3);
  let [isLocked, calls] = [true, 0];
  const store = { ...db.store, isTransient: ({ code }) => code === 'ER_LOCK_DEADLOCK' };
  const projection = start(() => ++calls && isLocked && Promise.reject(error), {
    store,
    onRefused() {},
  });
  await pass(30_000);
  expect(calls).toSatisfy((count) => count > 10 && count < 40);
  isLocked = false;
  await run(projection.caughtUp);
  expect([db.rows, warnings()]).toEqual([upTo(6), ['the projection waits for its database']]);
});

test('a start waits for a database that is starting, but not for a wrong address', async () => {
  const { db, start, run, failure } = await backlog(1);
  const failing = (code, count = 5) => ({
    store: db.storeOf(async () => (count-- > 0 ? Promise.reject(coded(code)) : undefined)),
  });
  await run(start(() => {}, failing('57P03')).caughtUp);
  expect((await failure(start(() => {}, failing('ECONNREFUSED')).done)).code).toBe('ECONNREFUSED');
});

test('a refused append is named, and all before it are committed', async () => {
  const { db, start, failure, warnings } = await backlog(20);
  const error = await failure(start(refusing(27)).done);
  expect(error).toMatchObject({ code: '22021', record: { topic: 'e', partition: 0, offset: 26 } });
  expect(warnings().at(-1)).toContain('the append of 2 events at offset 26 of e-0');
  expect(db.rows).toEqual(upTo(26));
});

test('`onRefused` skips the whole append, in the transaction of the checkpoint', async () => {
  const { db, start, run } = await backlog(4);
  let failures = 3;
  const onRefused = (records, error, tx) => {
    tx.rows.push(`${records.map(({ value }) => value)}: ${error.code}`);
    if (failures-- > 0) throw coded('40001');
  };
  await run(start(refusing(5), { onRefused }).caughtUp);
  expect(db.rows).toEqual([0, 1, 2, 3, '4,5: 22021', 6, 7]);
});

test('nothing is skipped if `onRefused` throws, or for a failure of `clear`', async () => {
  const { db, start, failure } = await backlog(2);
  const clear = () => Promise.reject(coded('42601'));
  expect((await failure(start(() => {}, { clear, onRefused() {} }).done)).record).toBeUndefined();
  const onRefused = (_, error) => Promise.reject(error);
  expect((await failure(start(refusing(2), { onRefused }).done)).record.offset).toBe(2);
  expect(db.rows).toEqual([0, 1]);
  expect(() => start(() => {}, { onRefused: 'skip' })).toThrow('must be a function');
});

test.each([
  ['as it is', (error) => error],
  ['as a cause', (cause) => new Error('not sent', { cause })],
])('nothing is skipped if `write` throws the error of a closed producer %s', async (_, wrap) => {
  const { client, db, start, run, failure } = await backlog(2);
  const producer = client.producer();
  await run(producer.close());
  const write = () =>
    producer.send({ topic: 't', value: 'v' }).catch((error) => Promise.reject(wrap(error)));
  const error = await failure(start(write, { onRefused() {} }).caughtUp);
  expect((error.cause ?? error).code).toBe('CLOSED');
  await run(start(() => {}).caughtUp);
  expect(db.rows).toEqual(upTo(4));
});

test('`save` fails after `close` has given up within an append', async () => {
  const { client, env, run, pass } = await backlog(1);
  const saved: unknown[] = [];
  const projection = client.projection('e', {
    initial: {},
    apply: () => delay(3_000, env.timers),
    store: { load: async () => undefined, save: async (one) => void saved.push(one) },
  });
  await pass(1_000);
  await run(projection.close({ signal: AbortSignal.abort() }));
  await pass(5_000);
  const code = projection.save().catch((error) => error.code);
  expect(await run(Promise.race([code, delay(60_000, env.timers)]))).toBe('CLOSED');
  expect(saved).toEqual([]);
});

test('a periodic save that `close` cuts short announces no retry', async () => {
  const { client, run, pass, warnings } = await backlog(1);
  client.projection('e', {
    initial: {},
    apply: () => Array.fromAsync(client.replay('e')),
    store: { load: async () => undefined, async save() {} },
    saveIntervalMs: 500,
  });
  await pass(2_000);
  await run(client.close({ signal: AbortSignal.abort() }));
  await pass(1_000);
  expect(warnings().join()).not.toContain('tries again');
});

test('a slow handler works through a backlog after one failed transaction', async () => {
  const { db, env, start, run, warnings } = await backlog(40);
  const projection = start(() => delay(300, env.timers));
  await run(projection.reached({ topic: 'e', partition: 0, offset: 79 }, { timeoutMs: 100_000 }));
  expect(db.rows).toEqual(upTo(80));
  expect(warnings().filter((text) => text.includes('stored checkpoint'))).toHaveLength(1);
});

test('batches grow again after a failure', async () => {
  const { start, run } = await backlog(60);
  const sizes = [];
  const write = ({ length }) => sizes.push(length) < 8 && Promise.reject(coded('55P03'));
  await run(start(undefined, { write }).caughtUp);
  expect([sizes[7], Math.max(...sizes.slice(7))]).toEqual([2, 16]);
});

test("SQLite's locks and full disks are transient, and its constraints are not", async () => {
  await using folder = new TemporaryFolder();
  using one = new DatabaseSync(`${folder.path}/db`);
  using other = new DatabaseSync(`${folder.path}/db`);
  const isTransient = (db, sql) => Promise.try(() => db.exec(sql)).catch(isTransientDatabaseError);
  one.exec('CREATE TABLE t (n NOT NULL); PRAGMA max_page_count = 2; BEGIN IMMEDIATE');
  expect(await isTransient(other, 'INSERT INTO t VALUES (1)')).toBe(true);
  expect(await isTransient(one, 'INSERT INTO t VALUES (NULL)')).toBe(false);
  expect(await isTransient(one, 'INSERT INTO t VALUES (zeroblob(100000))')).toBe(true);
});

test('the group shows the lag of all topics and partitions, when stalled and when dead', async () => {
  const { client, env, store, run, pass, failure } = await keysWorld(3);
  const db = new MemoryDatabase(env.timers);
  let error = coded('55P03');
  const work = () => error && Promise.reject(error);
  const options = { name: 'totals', store: db.store, clear: work, write: work };
  const instances = upTo(2).map(() => client.databaseProjection(['e', 't'], options));
  const lagAfterWrites = async () => {
    for (const key of 'abcdef') await run(store.append(key, [1], { expected: 'any' }));
    await run(client.table('t').put('k', 'v'));
    await pass(5_000);
    const { partitions } = await run(client.admin().describeGroup('totals.projection'));
    expect(partitions.filter(({ offset }) => offset >= 0)).toHaveLength(6);
    return partitions.reduce((sum, { lag }) => sum + lag, 0);
  };
  expect(await lagAfterWrites()).toBe(7);
  error = undefined;
  expect(await lagAfterWrites()).toBe(0);
  error = coded('22021');
  expect(await lagAfterWrites()).toBe(7);
  for (const { done } of instances) await failure(done);
  expect(await lagAfterWrites()).toBe(14);
});

test('a projection that closes reports its last commit', async () => {
  const { client, start, run } = await backlog(2);
  const projection = start(() => {});
  await run(projection.caughtUp);
  await run(projection.close());
  const { partitions } = await run(client.admin().describeGroup('totals.projection'));
  expect(partitions).toMatchObject([{ offset: 4, lag: 0 }]);
});

test('instances of one name on two stores take over from each other, and rebuild once each', async () => {
  const { client, db, run, pass } = await backlog(1);
  await run(client.admin().createEventStore('copy'));
  const clears = [];
  const start = (topic) =>
    client.databaseProjection(topic, {
      name: 'totals',
      store: db.store,
      clear: () => clears.push(topic),
      write() {},
    });
  let active = start('e');
  await run(active.caughtUp);
  for (const topic of ['copy', 'e']) {
    const next = start(topic);
    await pass(5_000);
    expect([active.isActive, next.isActive]).toEqual([true, false]);
    await run(active.close());
    await run(next.caughtUp);
    active = next;
  }
  expect(clears).toEqual(['e', 'copy', 'e']);
});

test.each(['appends', 'plain records'])(
  'in a copy, a refused append does not take its neighbours along: %s',
  async (kind) => {
    const { client, append, copy, run } = await copyWorld();
    const store = client.eventStore('a', { value: 'json' });
    await run(client.admin().alterConfigs([{ name: 'a', set: { 'allowed.writes': 'all' } }]));
    const producer = client.producer({ key: 'string', value: 'json' });
    if (kind === 'appends') {
      await append('a', 'x1', 'x2');
      await run(store.append('x', ['x3', 'bad'], { expected: 'any' }));
      await append('a', 'x4');
    } else
      for (const value of ['x1', 'x2', 'bad', 'x4'])
        await run(producer.send({ topic: 'a', key: 'x', value }));
    await copy('a', 'b');
    const db = new MemoryDatabase();
    const projection = client.databaseProjection('b', {
      name: 'books',
      store: db.store,
      value: 'json',
      clear() {},
      write(records, tx) {
        tx.rows.push(...records.map(({ value }) => value));
        if (tx.rows.includes('bad')) throw new Error('refused');
      },
      onRefused() {},
    });
    await run(projection.caughtUp);
    expect(db.rows).toEqual(['x1', 'x2', 'x4']);
  },
);

test('a projection that has never reached its database shows lag, and undoes no report', async () => {
  const { client, db, start, run, pass } = await backlog(2);
  const store = db.storeOf(() => Promise.reject(coded('57P03')));
  const lagWhileDown = async () => {
    const projection = start(() => {}, { store });
    await pass(5_000);
    await run(projection.close());
    return (await run(client.admin().describeGroup('totals.projection'))).partitions[0].lag;
  };
  expect(await lagWhileDown()).toBe(4);
  const healthy = start(() => {});
  await run(healthy.caughtUp);
  await run(healthy.close());
  expect(await lagWhileDown()).toBe(0);
});
