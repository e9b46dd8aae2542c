import { deepStrictEqual, match, notDeepStrictEqual, ok, strictEqual } from 'node:assert/strict';
import { cpSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { postgresStore } from '../../../src/client/main.ts';
import { ClusterProcesses, LONG_SESSIONS, until } from '../../support/cluster-processes.ts';
import { root } from '../../support/examples.ts';
import type { Suite } from '../check.ts';
import { RunningProgram } from '../running-program.ts';
import { startPostgres } from './postgres.ts';
import { copyExample, poolOf } from './project.ts';

/** The flights of the history, and at least those of the bad release. */
const FLIGHTS = { history: 20_000, bad: 1_000 };
const FLIGHTS_AT_ONCE = 100;
/** So the data set lasts for three minutes. */
const PAUSE_MS = 100;

const UNDO = `
  WITH gone AS (DELETE FROM live.legs WHERE partition = $1 AND "offset" >= $2 RETURNING *)
  UPDATE live.routes r SET flights = r.flights - g.flights, delay = r.delay - g.delay
  FROM (SELECT route, count(*) AS flights, sum(delay) AS delay FROM gone GROUP BY route) g
  WHERE r.route = g.route`;

async function prepare(folder: string) {
  await using stack = new AsyncDisposableStack();
  await copyExample('shop', folder);
  cpSync(new URL('flight-delays.ts', import.meta.url), join(folder, 'flight-delays.ts'));
  const { url } = stack.use(await startPostgres());
  const pool = stack.use(poolOf(folder, url));
  const cluster = stack.use(await ClusterProcesses.started([1, 2, 3], ...LONG_SESSIONS));
  const client = stack.use(await cluster.connect());
  await client.admin().createEventStore('flights', { partitionCount: 6 });
  const owned = stack.move();
  const brokers = [...cluster.nodes.values()].map(({ address }) => address).join();
  const start = (name: string, factor = 1) => {
    const command = [process.execPath, 'flight-delays.ts', brokers, url, name, `${factor}`];
    return owned.use(new RunningProgram(command, { cwd: folder }));
  };
  return { pool, cluster, client, start, [Symbol.asyncDispose]: () => owned.disposeAsync() };
}

type Prepared = Awaited<ReturnType<typeof prepare>>;

/** Appends flights until it is stopped. The data set has no airports, so the distance is the key. */
function writeFlights({ client }: Prepared) {
  const file = `${root}node_modules/vega-datasets/data/flights-200k.json`;
  const all: { distance: number; delay: number }[] = JSON.parse(readFileSync(file, 'utf8'));
  const store = client.eventStore('flights', { value: 'json' });
  const append = (distance: number, ...events: object[]) =>
    store.append(`${distance}`, events, { expected: 'any' });
  const written = { flights: 0, delay: 0 };
  let isOver = false;
  const running = (async () => {
    for (let count = FLIGHTS.history; !isOver; count = FLIGHTS_AT_ONCE) {
      const flights = all.splice(0, count);
      const routes = Map.groupBy(flights, ({ distance }) => distance);
      await Promise.all([...routes].map(([distance, events]) => append(distance, ...events)));
      await sleep(PAUSE_MS);
      written.flights += flights.length;
      for (const { delay } of flights) written.delay += delay;
    }
  })();
  return {
    written,
    async more(count: number) {
      const wanted = written.flights + count;
      await Promise.race([running, until(`${wanted} flights`, () => written.flights >= wanted)]);
    },
    async gate() {
      await append(0, { delay: 0, isGate: true });
      written.flights++;
    },
    async [Symbol.asyncDispose]() {
      isOver = true;
      await running;
    },
  };
}

async function playIncident(prepared: Prepared): Promise<void> {
  const { pool, cluster, client, start } = prepared;
  const rowsOf = async (sql: string) => (await pool.query(sql)).rows;
  const totalsOf = async (table: string, flights: string) =>
    (await rowsOf(`SELECT ${flights}::int AS flights, sum(delay)::int AS delay FROM ${table}`))[0];
  let instances: RunningProgram[] = [];
  const deploy = async (factor: number): Promise<void> => {
    const old = instances;
    instances = [start('live', factor), start('live', factor)];
    for (const instance of instances) await instance.prints('caught up');
    for (const instance of old) await instance.stop();
  };

  await using writer = writeFlights(prepared);
  await writer.more(FLIGHTS.history);
  await deploy(1);
  // The bad instances take over only when they have caught up, which is later.
  const to = { timestampMs: Date.now() };
  await deploy(60);
  await writer.more(FLIGHTS.bad);
  await writer.gate();
  await deploy(1);
  const worst = () => rowsOf('SELECT max(delay) FROM live.legs');
  const wrong = await worst();

  const reset = await cluster.try(1, 'group', 'reset', 'live.projection', '--to', 'earliest');
  match(`${reset.code} ${reset.stderr}`, /^4 .*rewindProjection/);

  for (const { lines } of instances) lines.length = 0;
  const gate = await pool.connect();
  try {
    await gate.query('SELECT pg_advisory_lock(1)');
    const positions = await client.rewindProjection({
      name: 'live',
      store: postgresStore(pool),
      to,
      async undo(all, tx) {
        for (const { partition, offset } of all) await tx.query(UNDO, [partition, offset]);
      },
    });
    strictEqual(positions.length, 6);
    ok(positions.every(({ offset, previousOffset }) => offset > 0 && offset < previousOffset));
    const active = () => instances.find(({ lines }) => lines.includes('at the gate'));
    await until('the active instance is in the middle of the repair', () => active() !== undefined);
    await active()![Symbol.asyncDispose]();
  } finally {
    gate.release(true);
  }
  await writer.more(FLIGHTS_AT_ONCE);
  await writer[Symbol.asyncDispose]();

  const { written } = writer;
  await until('the standby has finished the repair', async () => {
    return (await totalsOf('live.legs', 'count(*)')).flights >= written.flights;
  });
  await start('rebuilt').prints('caught up');
  for (const table of ['legs', 'routes']) {
    const [live, rebuilt] = [`TABLE live.${table}`, `TABLE rebuilt.${table}`];
    deepStrictEqual(
      await rowsOf(`(${live} EXCEPT ${rebuilt}) UNION (${rebuilt} EXCEPT ${live})`),
      [],
    );
  }
  deepStrictEqual(await totalsOf('live.routes', 'sum(flights)'), written);
  notDeepStrictEqual(await worst(), wrong, 'the bad release has written wrong rows');
}

export const repairSuite: Suite<Prepared> = {
  name: 'the repair of a read model',
  prepare,
  checks: {
    'one rewind repairs the rows of a bad release, under writes and through a kill': playIncident,
  },
};
