import { deepStrictEqual, ok } from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { inspect } from 'node:util';
import { isOutage, isTransientDatabaseError } from '../../../src/client/replay/transient-errors.ts';
import { startBroker } from '../../../src/testing/main.ts';
import { until } from '../../support/cluster-processes.ts';
import { MemoryDatabase } from '../../support/memory-database.ts';
import { recordingLogger } from '../../support/recording-logger.ts';
import type { Suite } from '../check.ts';
import { owning } from '../deploy/tools.ts';
import { installLibraries, LIBRARIES, type Transaction } from './libraries.ts';
import { startPgBouncer } from './pgbouncer.ts';
import { startPostgres } from './postgres.ts';
import { poolOf } from './project.ts';

async function prepare(folder: string) {
  await using stack = new AsyncDisposableStack();
  const load = await installLibraries(folder);
  const postgres = stack.use(await startPostgres());
  const pgBouncer = stack.use(await startPgBouncer(postgres.url));
  const pool = stack.use(poolOf(folder, postgres.url)).on('error', () => {});
  await pool.query('CREATE TABLE items (n int PRIMARY KEY); INSERT INTO items VALUES (0)');
  const logger = recordingLogger([]);
  const client = stack.use(await stack.use(await startBroker()).connect({ logger }));
  const routes = {
    TCP: postgres.url,
    'a Unix socket': postgres.socketUrl,
    PgBouncer: pgBouncer.url,
  };
  return owning(stack, { load, postgres, pool, client, routes });
}

type World = Awaited<ReturnType<typeof prepare>>;

const isTransient = (error: unknown): boolean => isTransientDatabaseError(error) || isOutage(error);

const STATEMENTS = {
  model: (tx: Transaction) => tx.insert(1),
  query: (tx: Transaction) => tx.query('DELETE FROM items'),
};

/** Without a projection, whose halving and second attempt would hide a single wrong verdict. */
async function judgeErrors({ load, postgres, pool }: World, library: string): Promise<void> {
  await using db = await LIBRARIES[library]!(load, postgres.url);
  const wrong: string[] = [];
  const judge = async (what: string, expected: boolean, work: (tx: Transaction) => unknown) => {
    const error = await db.transaction(async (tx) => await work(tx)).then(() => undefined, Object);
    if (error === undefined || isTransient(error) !== expected)
      wrong.push(`${what}: ${inspect(error, { depth: 4 })}`);
  };
  const other = await pool.connect();
  await other.query('BEGIN; LOCK items');
  for (const [what, statement] of Object.entries(STATEMENTS))
    await judge(`a lock timeout of a ${what}`, true, async (tx) => {
      await tx.query('SET LOCAL lock_timeout = 10');
      await statement(tx);
    });
  await other.query('COMMIT').finally(() => other.release());
  await judge('a serialization failure', true, async (tx) => {
    await tx.query('SET TRANSACTION ISOLATION LEVEL REPEATABLE READ');
    await tx.query('SELECT n FROM items');
    await pool.query('UPDATE items SET n = n');
    await tx.insert(1).then(() => tx.query('UPDATE items SET n = n'));
  });
  await judge('a duplicate', false, (tx) => tx.insert(0));
  await judge('a missing table', false, (tx) => tx.query('DELETE FROM missing'));
  await judge('a missing parameter', false, (tx) => tx.query('DELETE FROM items WHERE n = $1'));
  // The pool of postgres.js has no timeout.
  if (!library.endsWith('postgres.js'))
    await db.transaction(() => judge('a full pool', true, () => {})).catch(() => {});
  await judge('a session that ends in a statement', true, (tx) =>
    tx.query('SELECT pg_terminate_backend(pg_backend_pid())'),
  );
  for (const [what, statement] of Object.entries(STATEMENTS))
    await judge(`a session that ends before a ${what}`, true, async (tx) => {
      await tx.query('SET LOCAL idle_in_transaction_session_timeout = 10');
      await sleep(300);
      await statement(tx);
    });
  if (library === 'Prisma')
    await judge('its own timeout', true, (tx) => sleep(5_500).then(() => tx.insert(1)));
  deepStrictEqual(wrong, []);
}

/** As a proxy does during a failover, the server accepts the connection and never answers. */
async function judgeSilence({ load }: World, library: string): Promise<void> {
  await using server = createServer((socket) => socket.on('error', () => {}).resume());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const url = `postgres://test@127.0.0.1:${(server.address() as AddressInfo).port}/postgres`;
  const begin = async (): Promise<void> => {
    await using db = await LIBRARIES[library]!(load, url);
    await db.transaction(async () => {});
  };
  const error = await begin().catch(Object);
  ok(isTransient(error), inspect(error, { depth: 4 }));
}

/** One projection for each library. Each must see several errors, and go on. */
async function outlastRestart(world: World, route: keyof World['routes']): Promise<void> {
  const { load, postgres, client, routes } = world;
  const topic = route.replaceAll(' ', '-');
  await client.admin().createEventStore(topic, { partitionCount: 1 });
  const append = () =>
    client.eventStore(topic, { value: 'json' }).append('k', [1], { expected: 'any' });
  await using stack = new AsyncDisposableStack();
  const runs = [];
  for (const [library, open] of Object.entries(LIBRARIES)) {
    const db = stack.use(await open(load, routes[route]));
    const errors: unknown[] = [];
    const reach = () =>
      db
        .transaction((tx) => tx.query('UPDATE items SET n = n'))
        .catch((error) => {
          errors.push(error);
          throw error;
        });
    const { store } = new MemoryDatabase();
    const projection = client.databaseProjection(topic, {
      name: `${topic} ${library}`,
      store: { ...store, load: (name) => reach().then(() => store.load(name)) },
      clear() {},
      write: reach,
    });
    runs.push({ library, errors, projection: stack.use(projection) });
    await projection.reached(await append());
  }
  let written: Awaited<ReturnType<typeof append>>;
  {
    await using _ = await postgres.stopped();
    written = await append();
    await Promise.race([
      until('each has failed four times', () => runs.every(({ errors }) => errors.length >= 4)),
      ...runs.map(({ projection }) => projection.done),
    ]);
  }
  for (const { library, errors, projection } of runs) {
    await projection.reached(written);
    ok(errors.every(isTransient), `${library}: ${inspect(errors, { depth: 4 })}`);
  }
}

export const databaseErrorSuite: Suite<World> = {
  name: 'the errors of database libraries',
  prepare,
  checks: Object.fromEntries([
    ...Object.keys(LIBRARIES).map((library) => [
      `${library}: timeouts, conflicts and lost sessions are transient, and mistakes are not`,
      (world: World) => judgeErrors(world, library),
    ]),
    ...Object.keys(LIBRARIES).map((library) => [
      `${library}: a server that does not answer a new connection is transient`,
      (world: World) => judgeSilence(world, library),
    ]),
    ...(['TCP', 'a Unix socket', 'PgBouncer'] as const).map((route) => [
      `projections outlast a restart behind ${route}`,
      (world: World) => outlastRestart(world, route),
    ]),
  ]),
};
