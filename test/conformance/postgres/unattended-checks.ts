import { deepStrictEqual, rejects, strictEqual } from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { postgresStore } from '../../../src/client/main.ts';
import { isTransientDatabaseError } from '../../../src/client/replay/transient-errors.ts';
import { until } from '../../support/cluster-processes.ts';

/** An event store, a table and a projection, all with one name. */
async function readModel({ client, pool }, name: string) {
  await client.admin().createEventStore(name, { partitionCount: 1 });
  await pool.query(`CREATE TABLE ${name} (n serial, value text)`);
  const events = client.eventStore(name, { value: 'json' });
  const errors: unknown[] = [];
  return {
    errors,
    append: (value: string) => events.append('k', [value], { expected: 'any' }),
    rows: async () =>
      (await pool.query(`SELECT value FROM ${name} ORDER BY n`)).rows.map(({ value }) => value),
    start: (before = (_tx, _records): unknown => undefined, more = {}) =>
      client.databaseProjection(name, {
        name,
        value: 'json',
        store: postgresStore(pool),
        clear() {},
        async write(records, tx) {
          try {
            await before(tx, records);
            for (const { value } of records)
              await tx.query(`INSERT INTO ${name} (value) VALUES ($1)`, [value]);
          } catch (error) {
            errors.push(error.code);
            throw error;
          }
        },
        ...more,
      }),
  };
}

export const unattendedChecks = {
  'two instances outlast an index build, and the group shows their lag': async (world) => {
    const { append, rows, start, errors } = await readModel(world, 'indexed');
    const impatient = (tx) => tx.query('SET LOCAL lock_timeout = 20');
    await using first = start(impatient);
    await using second = start(impatient);
    await first.reached(await append('a'));
    const migration = await world.pool.connect();
    await migration.query('BEGIN; CREATE INDEX ON indexed (value)');
    const written = await append('b');
    try {
      await until('five writes time out', () => errors.length >= 5);
      const { partitions } = await world.client.admin().describeGroup('indexed.projection');
      strictEqual(partitions[0].lag, 1);
    } finally {
      await migration.query('COMMIT');
      migration.release();
    }
    await Promise.all([first.reached(written), second.reached(written)]);
    deepStrictEqual([await rows(), errors[0]], [['a', 'b'], '55P03']);
  },

  'serialization failures are retried': async (world) => {
    const { append, rows, start, errors } = await readModel(world, 'contended');
    const { pool } = world;
    const options = '-c default_transaction_isolation=serializable';
    const strict = new pool.constructor({ ...pool.options, options });
    await using _ = { [Symbol.asyncDispose]: () => strict.end() };
    await pool.query('CREATE TABLE hot AS SELECT 0 AS n');
    const conflict = async (tx) => {
      for (const each of errors.length < 4 ? [pool, tx] : [])
        await each.query('UPDATE hot SET n = 1');
    };
    await using projection = start(conflict, { store: postgresStore(strict) });
    await projection.reached(await append('a'));
    deepStrictEqual([await rows(), errors], [['a'], Array(4).fill('40001')]);
  },

  'an event with a NUL is named, and skipped on request': async (world) => {
    const { append, rows, start } = await readModel(world, 'names');
    for (const value of 'abcde\0fg') await append(value);
    await using failing = start();
    await rejects(failing.done, {
      code: '22021',
      record: { topic: 'names', partition: 0, offset: 5 },
    });
    const onRefused = (_, { code }, tx) =>
      tx.query('INSERT INTO names (value) VALUES ($1)', [code]);
    await using skipping = start(undefined, { onRefused });
    await skipping.caughtUp;
    deepStrictEqual(await rows(), [...'abcde', '22021', ...'fg']);
  },

  'a backlog that outlasts the idle timeout is committed in parts': async (world) => {
    const { append, rows, start } = await readModel(world, 'slowly');
    const values = [...'abcdefghijkl'];
    for (const value of values) await append(value);
    await using projection = start((_, { length }) => sleep(250 * length), {
      sessionTimeoutMs: 2_000,
    });
    await projection.caughtUp;
    deepStrictEqual(await rows(), values);
  },

  'timeouts and stale plans are transient, and mistakes are not': async ({ pool }) => {
    const connection = await pool.connect();
    using _ = { [Symbol.dispose]: () => connection.release(true) };
    const prepared = { name: 'all', text: 'SELECT * FROM widened' };
    for (const query of ['CREATE TABLE widened (a int)', prepared, 'ALTER TABLE widened ADD b int'])
      await connection.query(query);
    for (const [query, isTransient] of [
      [prepared, true],
      ['SET LOCAL statement_timeout = 10; SELECT pg_sleep(5)', true],
      ['SET TRANSACTION READ ONLY; DELETE FROM widened', true],
      [{ text: 'SELECT $1::int', values: [1, 2] }, false],
      ['SELECT * FROM missing', false],
      [{ text: 'SELECT pg_sleep(5)', query_timeout: 10 }, true],
    ])
      strictEqual(
        await connection.query(query).catch(isTransientDatabaseError),
        isTransient,
        JSON.stringify(query),
      );
  },
};
