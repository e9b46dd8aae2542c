import { expect, test, vi } from 'vitest';
import { delay } from '../../../../src/base/env/abortable.ts';
import { planRewind } from '../../../../src/client/replay/rewind-plan.ts';
import { anotherClient } from '../../../support/client-world.ts';
import { MemoryDatabase } from '../../../support/memory-database.ts';
import { keysWorld } from '../keys/keys-world.ts';

const undo = (positions, tx) => {
  const isUndone = (row) =>
    positions.some(
      ({ topic, partition, offset }) =>
        row.topic === topic && row.partition === partition && row.offset >= offset,
    );
  tx.rows = tx.rows.filter((row) => !isUndone(row));
};

/** The projection `ledger` of the topic `p`. A release writes wrong rows while `isBad` is set. */
async function ledgerWorld(topics = ['p']) {
  const world = await keysWorld(2);
  const { env, run, pass, client } = world;
  const admin = client.admin();
  await run(admin.createTopic({ name: 'p', partitionCount: 2, configs: { 'retention.ms': -1 } }));
  const db = new MemoryDatabase<Record<string, unknown>>(env.timers);
  const release = { isBad: false };
  const producer = client.producer({ value: 'json' });
  let sent = 0;
  async function start(more = {}) {
    const gate = { stepsLeft: Number.POSITIVE_INFINITY, wake: () => {} };
    const store = db.storeOf(async () => {
      await delay(1, env.timers);
      if (gate.stepsLeft-- === 0) await new Promise((wake) => Object.assign(gate, { wake }));
    });
    const projection = (await anotherClient(world)).databaseProjection(topics, {
      name: 'ledger',
      value: 'json',
      store,
      write(records, tx) {
        for (const { topic, partition, offset, value } of records)
          tx.rows.push({ topic, partition, offset, value: release.isBad ? 'wrong' : value });
      },
      clear: (tx) => tx.rows.splice(0),
      ...more,
    });
    await pass(200);
    return { projection, gate };
  }
  return {
    ...world,
    admin,
    db,
    release,
    start,
    now: () => env.clock.wallMs(),
    send: (more = {}) =>
      run(producer.send({ topic: 'p', partition: sent % 2, value: sent++, ...more })),
    rewind: (to, more = {}) =>
      client.rewindProjection({ name: 'ledger', store: db.store, to, undo, ...more }),
    values: () => db.rows.map(({ value }) => value).sort((a, b) => a - b),
  };
}

/** The records 0 and 1 have right rows, and 2 and 3 wrong ones. The fix is deployed. */
async function afterIncident() {
  const world = await ledgerWorld();
  const { start, send, run, pass, release, db, now } = world;
  const [active, standby] = [await start(), await start()];
  for (const _ of [0, 1]) await run(active.projection.reached(await send()));
  await pass(10);
  const good = { time: { timestampMs: now() }, checkpoint: JSON.parse(db.text) };
  release.isBad = true;
  await run(active.projection.reached(await send()));
  const last = await send();
  await run(active.projection.reached(last));
  release.isBad = false;
  return { ...world, active, standby, good, last };
}

test.each(['time', 'checkpoint'])('a rewind to a %s repairs a quiet projection', async (kind) => {
  const { rewind, run, pass, good, values } = await afterIncident();
  expect(await run(rewind(good[kind]))).toEqual([
    { topic: 'p', partition: 0, offset: 1, previousOffset: 2 },
    { topic: 'p', partition: 1, offset: 1, previousOffset: 2 },
  ]);
  await pass(3_000);
  expect(values()).toEqual([0, 1, 2, 3]);
});

test.each(['active', 'standby'])('the %s instance reaches no undone record', async (which) => {
  const world = await afterIncident();
  const { rewind, run, good, values, last } = world;
  await run(rewind(good.time));
  expect(await run(world[which].projection.reached(last).then(values))).toContain(3);
});

test.each([0, 1, 2, 3])('an instance that hangs at step %i of a write is fenced', async (steps) => {
  const { active, rewind, send, run, pass, good, values } = await afterIncident();
  active.gate.stepsLeft = steps;
  await send();
  await pass(50);
  const rewinding = rewind(good.time);
  await pass(500);
  active.gate.wake();
  await run(rewinding);
  await pass(3_000);
  expect(values()).toEqual([0, 1, 2, 3, 4]);
});

test.each([0, 1, 2, 3])('three rewinds beside a takeover at step %i', async (steps) => {
  const { active, rewind, send, run, pass, env, db, good, values } = await afterIncident();
  const slow = db.storeOf(() => delay(1 + steps, env.timers));
  active.gate.stepsLeft = steps;
  await send();
  void active.projection.close();
  const rewinds = [
    rewind(good.time, { store: slow }),
    rewind(
      { timestampMs: good.time.timestampMs - 60_000 },
      { store: { ...slow, lock: db.lock.bind(db) } },
    ),
    rewind(good.checkpoint),
  ];
  for (const _ of [5, 6, 7]) await send();
  active.gate.wake();
  await run(Promise.all(rewinds));
  await pass(10_000);
  expect(values()).toEqual([0, 1, 2, 3, 4, 5, 6, 7]);
});

test('a failed `undo` changes nothing, and a repeat never moves forward', async () => {
  const { active, standby, start, rewind, run, failure, db, good, values } = await afterIncident();
  for (const { projection } of [standby, active]) await run(projection.close());
  const before = [db.rows, db.text];
  const failing = (positions, tx) => {
    undo(positions, tx);
    throw new Error('crash');
  };
  expect((await failure(rewind(good.time, { undo: failing }))).message).toBe('crash');
  expect([db.rows, db.text]).toEqual(before);
  for (const to of [good.time, good.time, JSON.parse(before[1])])
    expect(await run(rewind(to))).toMatchObject([{ offset: 1 }, { offset: 1 }]);
  await run((await start()).projection.caughtUp);
  expect(values()).toEqual([0, 1, 2, 3]);
});

test('the group shows the lag of a rewind while no instance runs', async () => {
  const { active, standby, admin, rewind, run, good } = await afterIncident();
  for (const { projection } of [standby, active]) await run(projection.close());
  await run(rewind(good.time));
  const { partitions } = await run(admin.describeGroup('ledger.projection'));
  expect(partitions.map(({ lag }) => lag)).toEqual([1, 1]);
});

test('the group shows a rewind and its lag while its members write nothing', async () => {
  const { active, standby, admin, rewind, run, pass, good } = await afterIncident();
  await pass(2_000);
  for (const { gate } of [standby, active]) gate.stepsLeft = 0;
  await run(rewind(good.time));
  const group = await run(admin.describeGroup('ledger.projection', { withEvents: true }));
  expect(group.members).toHaveLength(2);
  expect(group.partitions.map(({ lag }) => lag)).toEqual([1, 1]);
  expect(group.history.events.map(({ kind }) => kind)).toContain('offsets-reset');
});

test('older records behind the position, transactions and a new partition count once', async () => {
  const world = await afterIncident();
  const { active, admin, client, rewind, send, run, pass, good, values, db } = world;
  await send({ timestampMs: good.time.timestampMs - 60_000 });
  const producer = client.producer({ transactionalId: 'x', value: 'json' });
  const transact = (value, after = () => {}) =>
    producer.transaction((tx) => tx.send({ topic: 'p', partition: 1, value }).then(after));
  await world.failure(transact('aborted', () => Promise.reject(new Error('abort'))));
  await run(transact(100));
  await run(admin.createPartitions([{ name: 'p', totalCount: 3 }]));
  await run(active.projection.reached(await send({ partition: 2 })));
  for (const to of [good.time, good.checkpoint]) {
    expect((await run(rewind(to))).map(({ offset }) => offset)).toEqual([1, 1, 0]);
    await pass(3_000);
    expect(values()).toEqual([0, 1, 2, 3, 4, 5, 100]);
  }
  expect(JSON.parse(db.text).group).toBe('ledger.projection');
});

test('a rewind of several topics keeps the version, and clears nothing', async () => {
  const { start, send, store, rewind, run, pass, now, values } = await ledgerWorld(['p', 'e']);
  let clears = 0;
  const { projection } = await start({ version: 2, clear: () => clears++ });
  await run(projection.reached(await send()));
  await pass(10);
  const to = { timestampMs: now() };
  await run(projection.reached(await run(store.append('k', [7, 8], { expected: 'none' }))));
  await run(rewind(to));
  expect(values()).toEqual([0]);
  await pass(3_000);
  expect([values(), clears]).toEqual([[0, 7, 8], 1]);
});

test('a rewind to records that are gone changes nothing', async () => {
  const { admin, rewind, run, failure, db, good } = await afterIncident();
  await run(admin.deleteRecords([{ topic: 'p', partition: 1, beforeOffset: 2 }]));
  const before = [db.rows, db.text];
  for (const to of Object.values(good))
    expect(await failure(rewind(to))).toMatchObject({ code: 'INCOMPLETE_REPLAY' });
  expect([db.rows, db.text]).toEqual(before);
});

test('only a store with `lock` gets its turn beside an instance that never pauses', async () => {
  const { active, standby, rewind, run, failure, env, db, good, values } = await afterIncident();
  for (const { projection } of [standby, active]) await run(projection.close());
  const far = db.storeOf(() => delay(20, env.timers));
  let isBusy = true;
  const writing = (async () => {
    while (isBusy) {
      const change = { expected: db.text, next: `${db.text} ` };
      await db.store.transaction(
        async (tx) => {
          if (!(await db.store.compareAndSet(tx, change))) throw new Error('fenced');
          await delay(5, env.timers);
        },
        { idleTimeoutMs: 1_000 },
      );
    }
  })().catch(() => {});
  const starved = await failure(rewind(good.time, { store: far, timeoutMs: 1_000 }));
  expect([starved.message, db.rows.length]).toEqual([expect.stringContaining('`lock`'), 4]);
  await run(rewind(good.time, { store: { ...far, lock: (tx) => db.lock(tx) } }));
  isBusy = false;
  await run(writing);
  expect(values()).toEqual([0, 1]);
});

test('a rewind that has timed out does not commit when it gets the lock', async () => {
  const { rewind, failure, pass, env, db, good } = await afterIncident();
  const before = db.rows;
  const store = { ...db.store, lock: (tx) => delay(2_000, env.timers).then(() => db.lock(tx)) };
  const { code } = await failure(rewind(good.time, { store, timeoutMs: 1_000 }));
  await pass(5_000);
  expect([code, db.rows]).toEqual(['REQUEST_TIMED_OUT', before]);
});

test('a rewind does not report success if the wrong rows are from records of older times', async () => {
  const { start, send, rewind, run, failure, release, now } = await ledgerWorld();
  const { projection } = await start();
  const to = { timestampMs: now() };
  release.isBad = true;
  await run(projection.reached(await send({ timestampMs: to.timestampMs - 3_600_000 })));
  expect((await failure(rewind(to))).message).toContain('no record has');
});

test.each([
  ['transaction', { code: 'SQLITE_BUSY' }],
  ['lock', { code: '40001' }],
  ['compareAndSet', { code: '40001' }],
])('a rewind tries again if `%s` meets a busy instance', async (method, fields) => {
  const { rewind, run, db, good, values } = await afterIncident();
  const store = { ...db.store, lock: (tx) => db.lock(tx) };
  vi.spyOn(store, method).mockRejectedValueOnce(Object.assign(new Error('busy'), fields));
  await run(rewind(good.time, { store }));
  expect(values()).toEqual([0, 1]);
});

test('a rewind does not repeat a commit that is in doubt', async () => {
  const { rewind, failure, db, good } = await afterIncident();
  const lost = Object.assign(new Error('lost'), { code: '08006' });
  const transaction = (...args) => db.store.transaction(...args).then(() => Promise.reject(lost));
  expect(await failure(rewind(good.time, { store: { ...db.store, transaction } }))).toBe(lost);
});

test('mistakes are refused', async () => {
  const { rewind, failure, now, good } = await afterIncident();
  for (const [text, ...args] of [
    ['has no checkpoint', good.time, { store: new MemoryDatabase().store }],
    ['`undo`', good.time, { undo: undefined }],
    ['no record has', { timestampMs: now() + 3_600_000 }],
    ['passed over', { ...good.checkpoint, untilTimestampMs: now() }],
    ['{timestampMs} or a checkpoint', new Date()],
    ['{timestampMs} or a checkpoint', { ...good.checkpoint, offsets: [-1] }],
    ['does not read', { ...good.checkpoint, topic: 'e' }],
    ['made anew', { ...good.checkpoint, topicId: 'other' }],
  ])
    expect((await failure(rewind(...args))).message).toContain(text);
});

const STORED = { topic: 't', topicId: 'id', offsets: [10, 10] };
const offsetsAfter = (offsets, { first = {}, ...more } = {}) => {
  const firsts = offsets.map(() => ({ offset: 0, tombstonesFrom: 0, compactedTo: 0, ...first }));
  const target = { ...STORED, isStore: false, offsets, firsts, growths: [], ...more };
  return planRewind(STORED, [target])?.checkpoint.offsets;
};

test('a plan takes all later records of a key that may have moved', () => {
  expect(offsetsAfter([3, 8], { growths: [{ ends: [5] }] })).toEqual([3, 0]);
  expect(offsetsAfter([5, 8], { growths: [{ ends: [5] }] })).toEqual([5, 8]);
  expect(offsetsAfter([5])).toBeUndefined();
});

test('a plan refuses compacted records of a table, and dropped erase markers of a store', () => {
  const first = { compactedTo: 6, tombstonesFrom: 4 };
  expect(() => offsetsAfter([5, 10], { first })).toThrow('are compacted');
  expect(offsetsAfter([6, 10], { first })).toEqual([6, 10]);
  expect(() => offsetsAfter([3, 10], { first, isStore: true })).toThrow('are compacted');
  expect(offsetsAfter([4, 0], { first, isStore: true })).toEqual([4, 0]);
});

test("a reset of a projection's group is refused, but not of its namesake", async () => {
  const { active, standby, admin, run, failure } = await afterIncident();
  const reset = (group) => admin.resetGroupOffsets(group, [{ topic: 'p', to: 'earliest' }]);
  for (const { projection } of [standby, active]) {
    await run(projection.close());
    expect((await failure(reset('ledger.projection'))).message).toContain('rewindProjection');
  }
  for (const _ of [1, 2]) await run(reset('other.projection'));
});
