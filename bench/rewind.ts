// What a rewind of a database projection costs, beside a rebuild: one node, and PostgreSQL.
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { connect, json, postgresStore, type RecordPlace } from '../src/client/main.ts';
import { startPostgres } from '../test/conformance/postgres/postgres.ts';
import { copyExample, poolOf } from '../test/conformance/postgres/project.ts';
import { BrokerProcess, TemporaryFolder } from '../test/support/processes.ts';

const TOPIC = 'wallets';
const SHARE = 0.01;
const ACCOUNTS = 100_000;
const SENT_AT_ONCE = 10_000;

const { values } = parseArgs({ options: { events: { type: 'string', default: '10000000' } } });
const events = Number(values.events);
if (!Number.isSafeInteger(events) || events < 1 / SHARE)
  throw new Error(`--events takes a whole number from ${1 / SHARE} on`);
const undone = Math.round(events * SHARE);

using folder = new TemporaryFolder();
await copyExample('shop', `${folder.path}/project`);
await using postgres = await startPostgres();
await using pool = poolOf(`${folder.path}/project`, postgres.url);
await using node = new BrokerProcess(`${folder.path}/node`);
await node.start();
await using client = await connect({ brokers: [node.address] });
await client.admin().createEventStore(TOPIC, {
  partitionCount: 4,
  // A producer fills it sooner than appends do.
  configs: { 'allowed.writes': 'all' },
});

const producer = client.producer({ key: 'string', value: 'json' });
const lastPlaces = new Map<number, RecordPlace>();
async function send(from: number, to: number): Promise<void> {
  for (let at = from; at < to; at += SENT_AT_ONCE) {
    const records = Array.from({ length: Math.min(SENT_AT_ONCE, to - at) }, (_, index) => ({
      topic: TOPIC,
      key: `account-${(at + index) % ACCOUNTS}`,
      value: { amount: index % 100 },
    }));
    for (const written of await producer.sendBatch(records))
      lastPlaces.set(written.partition, written);
  }
}
await send(0, events - undone);
await sleep(2);
const to = { timestampMs: Date.now() };
await send(events - undone, events);

const seconds = (sinceMs: number): number => (performance.now() - sinceMs) / 1e3;
const named = { name: 'entries', store: postgresStore(pool) };
let written = 0;

const rebuildMs = performance.now();
await using projection = client.databaseProjection(TOPIC, {
  ...named,
  key: 'string',
  value: json<{ amount: number }>(),
  clear: (tx) =>
    tx.query(
      'CREATE TABLE entries (partition int, "offset" bigint, account text, amount int, PRIMARY KEY (partition, "offset"))',
    ),
  async write(records, tx) {
    await tx.query(
      'INSERT INTO entries SELECT * FROM unnest($1::int[], $2::bigint[], $3::text[], $4::int[])',
      [
        records.map(({ partition }) => partition),
        records.map(({ offset }) => offset),
        records.map(({ key }) => key),
        records.map(({ value }) => value!.amount),
      ],
    );
    written += records.length;
  },
});
await projection.caughtUp;
const rebuild = seconds(rebuildMs);
console.log(`rebuild of ${events} events: ${rebuild.toFixed(2)} s`);

written = 0;
const rewindMs = performance.now();
await client.rewindProjection({
  ...named,
  to,
  async undo(positions, tx) {
    for (const { partition, offset } of positions)
      await tx.query('DELETE FROM entries WHERE partition = $1 AND "offset" >= $2', [
        partition,
        offset,
      ]);
  },
});
const call = seconds(rewindMs);
const long = { timeoutMs: 3_600_000 };
await Promise.all(lastPlaces.values().map((place) => projection.reached(place, long)));
const rewind = seconds(rewindMs);

const { rows } = await pool.query('SELECT count(*)::int FROM entries');
if (rows[0].count !== events || written !== undone)
  throw new Error(`the rewind has written ${written} rows, and the table has ${rows[0].count}`);
console.log(
  `rewind of the last ${undone}, until the running instance has written them again: ${rewind.toFixed(2)} s (the call: ${call.toFixed(2)} s), ${((100 * rewind) / rebuild).toFixed(1)} % of the rebuild`,
);
