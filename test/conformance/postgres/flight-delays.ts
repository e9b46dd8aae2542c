// An instance of a service with a read model: `node flight-delays.ts BROKERS DATABASE NAME FACTOR`.
// A release whose factor is not 1 writes wrong rows. It ends with its input.
import { createRequire } from 'node:module';
import { connect, postgresStore } from 'varve/client';

const pg = createRequire(import.meta.url)('pg');
const [brokers, connectionString, name, factor] = process.argv.slice(2);
const pool = new pg.Pool({ connectionString });
const client = await connect({ brokers: brokers.split(',') });

const projection = client.databaseProjection('flights', {
  name,
  store: postgresStore(pool),
  key: 'string',
  value: 'json',
  clear: (tx) =>
    tx.query(`DROP SCHEMA IF EXISTS ${name} CASCADE; CREATE SCHEMA ${name};
      CREATE TABLE ${name}.legs (partition int, "offset" int, route int, delay int, PRIMARY KEY (partition, "offset"));
      CREATE TABLE ${name}.routes (route int PRIMARY KEY, flights int, delay int)`),
  async write(records, tx) {
    const legs = records.map(({ partition, offset, key, value }) => {
      return { partition, offset, route: Number(key), delay: value.delay * Number(factor) };
    });
    await tx.query(
      `WITH added AS (INSERT INTO ${name}.legs
         SELECT * FROM json_populate_recordset(NULL::${name}.legs, $1) RETURNING *)
       INSERT INTO ${name}.routes AS r SELECT route, count(*), sum(delay) FROM added GROUP BY route
       ON CONFLICT (route) DO UPDATE SET flights = r.flights + excluded.flights, delay = r.delay + excluded.delay`,
      [JSON.stringify(legs)],
    );
    // The suite holds this lock to catch an instance within a transaction.
    if (records.some(({ value }) => value.isGate)) {
      console.log('at the gate');
      await tx.query('SELECT pg_advisory_xact_lock_shared(1)');
    }
  },
});
process.stdin.resume().on('end', () => projection.stop());
await projection.caughtUp;
console.log('caught up');
await projection.done;
await client.close();
await pool.end();
