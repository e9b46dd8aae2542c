import { expect, test } from 'vitest';
import { delay } from '../../../../src/base/env/abortable.ts';
import { ApiError, Errors } from '../../../../src/base/model/errors.ts';
import { anotherClient } from '../../../support/client-world.ts';
import { FaultyTransport } from '../../../support/faulty-transport.ts';
import { MemoryDatabase } from '../../../support/memory-database.ts';
import { recordingLogger } from '../../../support/recording-logger.ts';
import { keysWorld } from '../keys/keys-world.ts';

const DOWN = new ApiError(Errors.NETWORK_EXCEPTION);

async function instancesWorld() {
  const world = await keysWorld(2);
  const { env, run, pass, store: events, cluster } = world;
  const db = new MemoryDatabase(env.timers);
  let appended = 0;

  /** An instance, with a client and a network of its own. */
  async function start(more = {}, topic = 'e') {
    const wire = new FaultyTransport(cluster.servers.transport, env.timers);
    const lines = [];
    const client = await anotherClient({ ...world, wire }, { logger: recordingLogger(lines) });
    /** The statements of the database after which this instance waits for `wake`. */
    const gate = { stepsLeft: Number.POSITIVE_INFINITY, wake: () => {} };
    const store = db.storeOf(async () => {
      await delay(1, env.timers);
      if (gate.stepsLeft-- === 0) await new Promise((wake) => Object.assign(gate, { wake }));
    });
    const projection = client.databaseProjection(topic, {
      name: 'totals',
      value: 'json',
      store,
      write: (records, tx) => tx.rows.push(...records.map(({ value }) => value)),
      clear: (tx) => tx.rows.splice(0),
      ...(typeof more === 'function' ? more(store) : more),
    });
    const warnings = () => lines.filter(({ level }) => level === 'warn').map((one) => one.message);
    await pass(200);
    return { projection, client, wire, gate, warnings };
  }

  /** From now on, the instance and its coordinator do not hear each other. */
  function silence({ wire }) {
    wire.onCall = (method) => {
      if (method.includes('FindCoordinator')) throw DOWN;
    };
    wire.dropStreams(1);
    return () => Object.assign(wire, { onCall() {} });
  }

  const append = () => run(events.append('k', [appended++], { expected: 'any' }));
  return { ...world, db, start, append, silence };
}

const active = (...instances) => instances.map(({ projection }) => projection.isActive);

test('one instance writes, and each reads its own writes', async () => {
  const { db, start, append, run } = await instancesWorld();
  await append();
  const instances = [await start(), await start(), await start()];
  expect(active(...instances)).toEqual([true, false, false]);
  for (const [at, { projection, warnings }] of instances.entries()) {
    await run(projection.caughtUp);
    await run(projection.reached(await append()));
    expect([db.rows.length, warnings()]).toEqual([at + 2, []]);
  }
  expect(db.rows).toEqual([0, 1, 2, 3]);
});

test('a standby has caught up only when the database has', async () => {
  const { db, start, append, run, pass } = await instancesWorld();
  const first = await start();
  first.gate.stepsLeft = 0;
  await append();
  const rows = (await start()).projection.caughtUp.then(() => db.rows);
  await pass(1_000);
  first.gate.wake();
  expect(await run(rows)).toEqual([0]);
});

test('a standby reaches a record that the active instance has skipped', async () => {
  const { client, db, start, run } = await instancesWorld();
  await start({ onUnreadable: 'skip' });
  const { projection } = await start();
  const written = await run(client.eventStore('e').append('k', ['no JSON'], { expected: 'any' }));
  await run(projection.reached(written));
  expect([projection.isActive, db.rows]).toEqual([false, []]);
});

test.each(['close', 'stop'])('a standby takes over at once after `%s`', async (end) => {
  const { db, start, append, run } = await instancesWorld();
  const [first, second] = [await start(), await start()];
  await run(second.projection.reached(await append()));
  first.projection[end]();
  await run(second.projection.reached(await append(), { timeoutMs: 200 }));
  expect([db.rows, active(first, second)]).toEqual([
    [0, 1],
    [false, true],
  ]);
});

test('an instance whose `write` fails makes way for another', async () => {
  const { db, start, append, run, failure } = await instancesWorld();
  const first = await start({ write: () => Promise.reject(new Error('bug')) });
  const second = await start();
  await run(second.projection.reached(await append(), { timeoutMs: 600 }));
  expect([(await failure(first.projection.done)).message, db.rows]).toEqual(['bug', [0]]);
});

test.each([
  ['before its compare-and-set', 0],
  ['with the lock', 1],
  ['before its commit', 2],
  ['after its commit', 3],
])('an instance that hangs %s doubles nothing, and stands by again', async (_, steps) => {
  const { db, start, append, run, pass, silence } = await instancesWorld();
  const [first, second] = [await start(), await start()];
  first.gate.stepsLeft = steps;
  await append();
  await pass(50);
  const heal = silence(first);
  await run(second.projection.reached(await append(), { timeoutMs: 6_000 }));
  first.gate.wake();
  heal();
  await pass(2_000);
  expect([db.rows, active(first, second)]).toEqual([
    [0, 1],
    [false, true],
  ]);
  await run(second.projection.close());
  await run(first.projection.reached(await append()));
  expect(db.rows).toEqual([0, 1, 2]);
});

test('a commit whose answer is lost counts once, and the instance goes on', async () => {
  const { db, start, append, run } = await instancesWorld();
  const { projection } = await start((store) => {
    const transaction = (work, options) =>
      store.transaction(work, options).then(() => Promise.reject(new Error('connection lost')));
    return { store: { ...store, transaction } };
  });
  for (let count = 0; count < 2; count++) await run(projection.reached(await append()));
  expect(db.rows).toEqual([0, 1]);
});

test("an instance that was deposed during its load does not clear a newer version's rows", async () => {
  const { db, start, append, run, pass, silence } = await instancesWorld();
  const first = await start();
  const old = await start();
  old.gate.stepsLeft = 0;
  await run(first.projection.close());
  await pass(100);
  const heal = silence(old);
  const next = await start({ version: 2 });
  await run(next.projection.reached(await append()));
  const commits = [];
  db.onCommit = (before) => commits.push(before);
  old.gate.wake();
  heal();
  await pass(2_000);
  expect([commits, active(old, next)]).toEqual([[], [false, true]]);
});

test('two instances that are both elected apply each record once', async () => {
  const { db, start, append, run, pass } = await instancesWorld();
  // The group elects one for each first topic.
  const instances = [await start({}, ['e', 't']), await start({}, ['t', 'e'])];
  for (let count = 0; count < 20; count++) await append().then(() => pass(100));
  await run(instances[0].projection.reached(await append()));
  expect(db.rows).toEqual([...Array(21).keys()]);
  expect(instances.flatMap(({ warnings }) => warnings())).toContainEqual(
    expect.stringContaining('goes on from the stored checkpoint'),
  );
});

test('rows without a checkpoint are cleared, and so are those of another version', async () => {
  const { db, start, append, run, pass } = await instancesWorld();
  db.rows = ['of another program'];
  await append();
  const old = await start();
  expect(db.rows).toEqual([0]);
  const next = await start({ version: 2, write: (_, tx) => tx.rows.push('new') });
  const rows = next.projection.caughtUp.then(() => db.rows);
  await run(old.projection.reached(await append()));
  await pass(1_000);
  expect(next.warnings()).toEqual([]);
  await pass(30_000);
  expect(next.warnings()).toEqual([expect.stringContaining('its own name and tables')]);
  await run(old.projection.close());
  expect(await run(rows)).toEqual(['new']);
});

test("a consumer group with the projection's name keeps its partitions", async () => {
  const { client, start, pass } = await instancesWorld();
  const member = client.consumer({ group: 'totals', topics: ['e'] });
  member.run(() => {});
  const instance = await start();
  await pass(500);
  expect([member.assignment.length, active(instance)]).toEqual([2, [true]]);
});

test('an instance that takes over in an outage of the leaders waits for its end', async () => {
  const { db, start, append, run, pass } = await instancesWorld();
  const [first, second] = [await start(), await start()];
  second.wire.onCall = (method) => {
    if (method.includes('ListOffsets')) throw DOWN;
  };
  await run(first.projection.close());
  await pass(70_000);
  second.wire.onCall = () => {};
  await run(second.projection.reached(await append()));
  expect(db.rows).toEqual([0]);
});

test('a standby warns once when its topic is deleted', async () => {
  const { start, cluster, pass } = await instancesWorld();
  await start();
  const { warnings } = await start();
  await cluster.removeTopic('e');
  await pass(100_000);
  expect(warnings()).toEqual([expect.stringContaining('their topic is missing')]);
});

test('the signal ends a standby', async () => {
  const { start, failure } = await instancesWorld();
  const controller = new AbortController();
  await start();
  const { projection } = await start({ signal: controller.signal });
  controller.abort('enough');
  expect(await failure(projection.done)).toBe('enough');
});

test.each([
  [
    'does not compare',
    'only WHERE',
    (store, db) => ({
      compareAndSet: (tx, { next }) => store.compareAndSet(tx, { expected: db.text, next }),
    }),
  ],
  ['never sets', 'must insert the row', () => ({ compareAndSet: () => false })],
  ['does not tell whether it has set', 'must return true', () => ({ compareAndSet() {} })],
  [
    'sets outside the transaction',
    'must use that transaction',
    (_, db) => ({
      compareAndSet: (_, { expected, next }) =>
        db.text === expected && Reflect.set(db, 'text', next),
    }),
  ],
  [
    'commits after an error',
    'must roll back',
    (store) => ({
      transaction: (work, options) => store.transaction((tx) => work(tx).catch(() => {}), options),
    }),
  ],
  ['does not await the work', 'must await', () => ({ transaction: async (work) => void work({}) })],
  ['has no row', 'must insert one', () => ({ load() {} })],
])('a store that %s is refused before the first record', async (_, advice, flaw) => {
  const { db, start, append, failure } = await instancesWorld();
  await append();
  const { projection } = await start((store) => ({ store: { ...store, ...flaw(store, db) } }));
  expect((await failure(projection.done)).message).toContain(advice);
  expect(db.rows).toEqual([]);
});

test('rows stay if their checkpoint is stored under the name', async () => {
  const { client, db, start, append, run } = await instancesWorld();
  await append();
  const { topicId } = await run(client.admin().describeTopic('e'));
  const ends = await run(client.admin().listOffsets([{ topic: 'e', partition: 0, at: 'latest' }]));
  db.rows = ['kept'];
  db.text = JSON.stringify({ topic: 'e', topicId, offsets: ends.map(({ offset }) => offset) });
  const { projection } = await start();
  await run(projection.reached(await append()));
  expect(db.rows).toEqual(['kept', 1]);
});

test('a database projection without a name or without a store is refused', async () => {
  const { client, db } = await instancesWorld();
  const open = (more) => () => client.databaseProjection('e', { write() {}, clear() {}, ...more });
  for (const part of [{ load() {} }, { name: 'n' }, { store: db.store }])
    expect(open(part)).toThrow('needs a `name` and a `store`');
  expect(open({ name: 'n', store: {} })).toThrow('needs a `store` with');
  expect(open({ name: '', store: db.store })).toThrow('`name` is empty');
  expect(open({ name: 'a\ud83d', store: db.store })).toThrow('half a surrogate pair');
  expect(open({ name: 'n', store: db.store, load() {} })).toThrow('has no `load`');
});

/** A store whose calls fail while `link.isDown`. */
const behind = (link) => (store) => {
  const via =
    (call) =>
    (...all) =>
      link.isDown ? Promise.reject(new Error('ECONNREFUSED')) : call(...all);
  return { store: { ...store, load: via(store.load), transaction: via(store.transaction) } };
};

test('all instances outlast an outage of the database, and warn once', async () => {
  const { db, start, append, run, pass } = await instancesWorld();
  const link = { isDown: false };
  const instances = [await start(behind(link)), await start(behind(link))];
  for (const count of [1, 2]) {
    link.isDown = true;
    const written = await append();
    await pass(20_000);
    link.isDown = false;
    for (const { projection, warnings } of instances) {
      await run(projection.reached(written));
      const waits = warnings().filter((text) => text.includes('waits for its database'));
      expect(waits.length).toSatisfy((length) => length > 0 && length <= count);
    }
  }
  expect(db.rows).toEqual([0, 1]);
});

test('an instance that alone cannot reach the database makes way for another', async () => {
  const { start, append, run } = await instancesWorld();
  const link = { isDown: false };
  const [first, second] = [await start(behind(link)), await start()];
  link.isDown = true;
  await run(second.projection.reached(await append(), { timeoutMs: 7_000 }));
  expect(active(first, second)).toEqual([false, true]);
});

test('a transaction that fails now and then is tried again', async () => {
  const { db, start, append, run } = await instancesWorld();
  let calls = 0;
  const { projection } = await start({
    write(records, tx) {
      tx.rows.push(...records.map(({ value }) => value));
      if (++calls % 2 === 1) throw new Error('deadlock detected');
    },
  });
  for (let count = 0; count < 3; count++) await run(projection.reached(await append()));
  expect(db.rows).toEqual([0, 1, 2]);
});

test('a version with another first topic stands by until the one with the rows has ended', async () => {
  const { db, start, append, run, pass } = await instancesWorld();
  const clears = [];
  const of = (version) => ({ version, clear: (tx) => clears.push(version) && tx.rows.splice(0) });
  const [old, next] = [await start(of(1)), await start(of(2), ['t', 'e'])];
  for (let count = 0; count < 3; count++) await append().then(() => pass(1_000));
  expect([clears, active(old, next)]).toEqual([[1], [true, false]]);
  await run(old.projection.close());
  await run(next.projection.reached(await append()));
  const rolledBack = await start(of(1));
  await run(next.projection.close());
  await run(rolledBack.projection.reached(await append()));
  expect([clears, db.rows]).toEqual([
    [1, 2, 1],
    [0, 1, 2, 3, 4],
  ]);
});

const broken = (method) => (store) => ({
  store: { ...store, [method]: () => Promise.reject(new Error('syntax error')) },
});

test.each(['load', 'compareAndSet'])(
  'a mistake in `%s` fails a standby at its start',
  async (method) => {
    const { start, failure } = await instancesWorld();
    await start();
    const { projection } = await start(broken(method));
    expect((await failure(projection.done)).message).toBe('syntax error');
  },
);

test('a standby that cannot begin a transaction warns, and fails when it takes over', async () => {
  const { start, run, pass, failure } = await instancesWorld();
  const [first, second] = [await start(), await start(broken('transaction'))];
  await pass(10_000);
  expect(second.warnings()).toEqual([expect.stringContaining('cannot begin')]);
  await run(first.projection.close());
  expect((await failure(second.projection.done)).message).toBe('syntax error');
});

test('the checkpoint of an earlier topic of the same name reaches no write', async () => {
  const { db, client, append, failure } = await instancesWorld();
  db.text = JSON.stringify({ topic: 'e', topicId: 'earlier', offsets: [9, 9] });
  const written = await append();
  const options = { name: 'totals', store: db.store, write() {}, clear() {} };
  const reached = client.databaseProjection('e', options).reached(written);
  expect((await failure(reached)).code).toBe('INCONSISTENT_TOPIC_ID');
});

test('all instances outlast a database that can only be read', async () => {
  const { db, start, append, run, pass } = await instancesWorld();
  let isReadOnly = false;
  const options = (store) => {
    const compareAndSet = (...all) =>
      isReadOnly ? Promise.reject(new Error('read-only')) : store.compareAndSet(...all);
    return { store: { ...store, compareAndSet } };
  };
  const instances = [await start(options), await start(options)];
  isReadOnly = true;
  const written = await append();
  await pass(20_000);
  isReadOnly = false;
  for (const { projection } of instances) await run(projection.reached(written));
  expect(db.rows).toEqual([0]);
  isReadOnly = true;
  for (const { projection } of instances) await run(projection.close());
  await expect((await start(options)).projection.done).rejects.toThrow('read-only');
});

test('an instance whose connection hangs makes way for another', async () => {
  const { db, start, append, run, pass } = await instancesWorld();
  const [first, second] = [await start(), await start()];
  first.gate.stepsLeft = 0;
  await run(second.projection.reached(await append(), { timeoutMs: 12_000 }));
  first.gate.wake();
  await pass(2_000);
  await run(second.projection.close());
  await run(first.projection.reached(await append()));
  expect(db.rows).toEqual([0, 1]);
});

/** The database does not end its transactions, as they are busy and not idle. */
const busy = (store) => ({
  ...store,
  transaction: (work) => store.transaction(work, { idleTimeoutMs: 600_000 }),
});

test('an instance whose connection hangs makes way for one that comes later', async () => {
  const { db, start, append, run, pass } = await instancesWorld();
  const first = await start({ version: 'a b' });
  first.gate.stepsLeft = 0;
  const written = await append();
  await pass(20_000);
  await run((await start({ version: 'a b' })).projection.reached(written));
  expect(db.rows).toEqual([0]);
  first.gate.wake();
});

test('neither a slow write nor an outage hands the rows to another version', async () => {
  const { db, env, start, append, run, pass } = await instancesWorld();
  const link = { isDown: false };
  let writeMs = 0;
  const write = (records, tx) =>
    delay(writeMs, env.timers).then(() => tx.rows.push(records.length));
  const next = await start((store) => ({ ...behind(link)(busy(store)), version: 2, write }));
  const [old, equal] = [await start({ version: 1 }), await start({ version: 2 })];
  writeMs = 11_000;
  await run(next.projection.reached(await append()));
  [writeMs, link.isDown] = [0, true];
  const written = await append();
  await pass(20_000);
  link.isDown = false;
  await run(next.projection.reached(written));
  expect([db.rows, active(next, old, equal)]).toEqual([
    [1, 1],
    [true, false, false],
  ]);
});

test('a slow write that each successor ends is finished at last', async () => {
  const { db, env, start, append, run } = await instancesWorld();
  const write = (records, tx) => delay(25_000, env.timers).then(() => tx.rows.push(records.length));
  let writer: unknown;
  const options = (store) => {
    // As in `postgresStore`, an instance that wants the lock ends its holder's transaction.
    const compareAndSet = (tx, change) => {
      if (change.expected === db.text) writer = tx;
      return store.compareAndSet(tx, change);
    };
    const unlessEnded = async (records, tx) => {
      await write(records, tx);
      if (writer !== tx) throw new Error('terminating connection');
    };
    return { store: { ...busy(store), compareAndSet }, write: unlessEnded };
  };
  const [first] = [await start(options), await start(options)];
  await run(first.projection.reached(await append(), { timeoutMs: 100_000 }));
  expect(db.rows).toEqual([1]);
});

test.each([
  ['database', 'another database', { store: new MemoryDatabase().store }, 'e'],
  ['topic', 'does not read t,', {}, ['e', 't']],
])('a standby warns once if the active instance lacks its %s', async (_, text, more, topics) => {
  const { start, pass } = await instancesWorld();
  await start();
  const { warnings } = await start(more, topics);
  expect(warnings()).toEqual([]);
  await pass(30_000);
  expect(warnings()).toEqual([expect.stringContaining(text)]);
});

test('a standby that has caught up fails if the active instance has another database', async () => {
  const { start, append, run, pass } = await instancesWorld();
  await append();
  const first = await start();
  await run(first.projection.caughtUp);
  await run(first.projection.close());
  const other = await start({ store: new MemoryDatabase().store });
  await run(other.projection.caughtUp);
  const { projection } = await start();
  await run(projection.caughtUp);
  const failed = projection.done.catch((error) => error);
  await append();
  await pass(60_000);
  expect((await run(failed)).message).toContain('writes to another database');
  expect(other.projection.isActive).toBe(true);
});

test('a new version whose `clear` is slow keeps its term beside the old one', async () => {
  const { db, env, start, append, run, pass } = await instancesWorld();
  await append();
  const first = await start();
  const clear = (tx) => delay(11_000, env.timers).then(() => tx.rows.splice(0));
  const next = await start((store) => ({ version: 2, clear, store: busy(store) }));
  await run(first.projection.close());
  await pass(500);
  const old = await start();
  await run(next.projection.reached(await append()));
  await pass(15_000);
  expect([db.rows, active(next, old)]).toEqual([
    [0, 1],
    [true, false],
  ]);
});

// Seed 133 of the whole suite.
test('an instance that was deposed during its load closes without a failure', async () => {
  const { start, run, pass, silence } = await instancesWorld();
  const [first, second] = [await start(), await start()];
  second.gate.stepsLeft = 0;
  await run(first.projection.close());
  await pass(100);
  silence(second);
  await pass(10_000);
  second.projection.stop();
  second.gate.wake();
  await expect(run(second.projection.done)).resolves.toBeUndefined();
});

test('an instance that was deposed during its load ends with the reason of its signal', async () => {
  const { start, run, pass, failure, silence } = await instancesWorld();
  const controller = new AbortController();
  const [first, second] = [await start(), await start({ signal: controller.signal })];
  second.gate.stepsLeft = 0;
  await run(first.projection.close());
  await pass(100);
  silence(second);
  await pass(10_000);
  controller.abort('enough');
  second.gate.wake();
  expect(await failure(second.projection.done)).toBe('enough');
});

test('a transaction that the database has ended is only a warning at `stop`', async () => {
  const { db, start, append, run, pass } = await instancesWorld();
  const { projection, gate, warnings } = await start();
  gate.stepsLeft = 1;
  await append();
  await pass(6_000);
  projection.stop();
  gate.wake();
  await run(projection.done);
  expect([db.rows, warnings()]).toEqual([[], [expect.stringContaining('stored checkpoint')]]);
});

test('a `write` that fails after `stop` has no second try, and rejects `done`', async () => {
  const { start, append, pass, failure } = await instancesWorld();
  const { projection, gate } = await start({ write: () => Promise.reject(new Error('bug')) });
  gate.stepsLeft = 1;
  await append();
  await pass(100);
  projection.stop();
  gate.wake();
  expect((await failure(projection.done)).message).toBe('bug');
});

test('a `write` that rejects without a reason is tried only twice', async () => {
  const { start, append, failure } = await instancesWorld();
  let calls = 0;
  const write = () => Promise.reject(++calls < 5 ? undefined : new Error('tried too often'));
  const { projection } = await start({ write });
  await append();
  expect([await failure(projection.done), calls]).toEqual([undefined, 2]);
});

test('a rebuild keeps the rows and fails if records go right after its check', async () => {
  const { db, start, run, pass, client, cluster } = await instancesWorld();
  await cluster.addTopic('plain');
  await run(client.producer().sendBatch(['0', '1'].map((value) => ({ topic: 'plain', value }))));
  const old = await start({}, 'plain');
  await run(old.projection.caughtUp);
  const next = await start({ version: 2 }, 'plain');
  let isChecked = false;
  next.wire.aroundCall = async (method, send) => {
    const answer = await send();
    if (!isChecked && method === 'ListOffsets') {
      isChecked = true;
      const cut = { topic: 'plain', partition: 0, beforeOffset: 1 };
      await client.admin().deleteRecords([cut]);
    }
    return answer;
  };
  const caughtUp = next.projection.caughtUp.catch((error) => error.code);
  await run(old.projection.close());
  await pass(5_000);
  expect([await run(caughtUp), db.rows]).toEqual(['OFFSET_OUT_OF_RANGE', [0, 1]]);
});

test('a projection whose group has gone with its topic keeps its rows, and fails', async () => {
  const { db, client, start, append, run, pass, failure } = await instancesWorld();
  await append();
  const first = await start();
  await run(first.projection.caughtUp);
  await run(first.projection.close());
  await run(client.admin().deleteTopic('e', { purge: true, force: true }));
  await pass(3_600_000);
  expect((await failure(client.admin().describeGroup('totals.projection'))).code).toBe(
    'GROUP_ID_NOT_FOUND',
  );
  await run(client.admin().createEventStore('e'));
  const again = client.databaseProjection('e', {
    name: 'totals',
    store: db.store,
    write: () => {},
    clear: (tx) => tx.rows.splice(0),
  });
  expect((await failure(again.done)).code).toBe('INCONSISTENT_TOPIC_ID');
  expect(db.rows).toEqual([0]);
});

test('a projection that was retired rebuilds its rows when it runs again', async () => {
  const { db, client, start, append, run, warnings } = await instancesWorld();
  await append();
  const first = await start();
  await run(first.projection.caughtUp);
  await run(first.projection.close());
  db.rows.splice(0);
  await run(client.admin().deleteGroup('totals.projection'));
  const again = client.databaseProjection('e', {
    name: 'totals',
    value: 'json',
    store: db.store,
    write: (records, tx) => tx.rows.push(...records.map(({ value }) => value)),
    clear: (tx) => tx.rows.splice(0),
  });
  expect(await run(again.caughtUp.then(() => [...db.rows]))).toEqual([0]);
  expect(warnings()).toEqual([expect.stringContaining('was deleted')]);
  await run(again.close());
  expect((await start()).warnings()).toEqual([]);
});

test('a standby has not caught up by rows that it will rebuild', async () => {
  const { start, append, run, pass } = await instancesWorld();
  await append();
  const first = await start({}, ['e', 't']);
  const { projection } = await start();
  let isCaughtUp = false;
  void projection.caughtUp.then(() => (isCaughtUp = true));
  await pass(3_000);
  expect(isCaughtUp).toBe(false);
  await run(first.projection.close());
  await run(projection.caughtUp);
});
