import { deepStrictEqual, ok } from 'node:assert/strict';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterProcesses, until } from '../../support/cluster-processes.ts';
import type { Suite } from '../check.ts';
import { startPostgres } from './postgres.ts';
import { copyExample, poolOf } from './project.ts';
import { ServiceRun } from './service-run.ts';

const TENANTS = Array.from({ length: 100 }, (_, at) => `t${at}`);
const CALLERS = 16;
const INVOICES_BETWEEN_FAULTS = 200;
const ROUNDS = 3;
const MAX_MS = 900_000;

async function prepare(folder: string) {
  await using stack = new AsyncDisposableStack();
  await copyExample('webhooks', folder);
  const { url } = stack.use(await startPostgres());
  const pool = stack.use(poolOf(folder, url));
  const cluster = stack.use(await ClusterProcesses.started());
  const run = stack.use(new ServiceRun(folder, cluster, url, pool));
  await run.start();
  const { startReceiver } = await import(join(folder, 'receiver.ts'));
  const { setEndpoint } = await import(join(folder, 'webhooks.ts'));
  // A set keeps the order of the first deliveries.
  const delivered = new Map(TENANTS.map((tenant) => [tenant, new Set<number>()]));
  for (const [tenant, numbers] of delivered)
    await setEndpoint(
      pool,
      tenant,
      await startReceiver(({ number }) => numbers.add(number) && 200),
    );
  await pool.query(`
    CREATE TABLE gate ();
    CREATE FUNCTION pass_gate() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM FROM gate; RETURN NULL; END';
    CREATE TRIGGER gate BEFORE DELETE ON outbox EXECUTE FUNCTION pass_gate()`);
  const owned = stack.move();
  return { pool, cluster, run, delivered, [Symbol.asyncDispose]: () => owned.disposeAsync() };
}

type Prepared = Awaited<ReturnType<typeof prepare>>;

/** Each instance is also a worker of all queues. */
function faultsOf({ run, pool }: Prepared): (() => Promise<unknown>)[] {
  const waiting = "wait_event_type = 'Lock' AND query LIKE 'DELETE FROM outbox%'";
  // The relay has sent its rows. PostgreSQL would complete the statement that deletes them.
  const hitRelay = (signal: NodeJS.Signals) =>
    run.hitWhileWaiting('LOCK gate', waiting, signal, () =>
      pool.query(`SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE ${waiting}`),
    );
  return [
    async () => run.restart(await hitRelay('SIGKILL')),
    async () => run.thaw(await sleep(6_000, await hitRelay('SIGSTOP'))),
    () => run.withoutBroker(() => sleep(2_000)),
    async () => run.restart(await run.withoutBroker(() => hitRelay('SIGKILL'))),
    () => run.replace(run.instances.slice(0, 2)),
  ];
}

/** Returns the number of invoices, each of which was paid at two instances at once. */
async function billThroughFaults(world: Prepared): Promise<number> {
  const { run } = world;
  const signal = AbortSignal.timeout(MAX_MS);
  let [count, isOver] = [0, false];
  async function caller(): Promise<void> {
    for (; !isOver; await sleep(100)) {
      const at = count++;
      // Neighbours share a tenant, so its transactions overlap.
      const path = `${TENANTS[(at >> 2) % TENANTS.length]}/${at}`;
      await run.post(`/invoices/${path}`, signal);
      await Promise.all([1, 2].map(() => run.post(`/payments/${path}/p${at}`, signal)));
    }
  }
  async function storm(): Promise<void> {
    for (const fault of Array(ROUNDS).fill(faultsOf(world)).flat()) {
      const due = count + INVOICES_BETWEEN_FAULTS;
      await until('more invoices are made', () => count >= due, MAX_MS);
      await run.expectAlive();
      await fault();
    }
  }
  const stormed = storm().finally(() => {
    isOver = true;
  });
  await Promise.all([stormed, ...Array.from({ length: CALLERS }, caller)]);
  return count;
}

export const webhooksSuite: Suite<Prepared> = {
  name: 'the example webhooks with PostgreSQL',
  prepare,
  checks: {
    'each committed row gives one record, in key order, through kills': async (world) => {
      const { pool, cluster, delivered } = world;
      const invoices = await billThroughFaults(world);
      const total = () => [...delivered.values()].reduce((sum, { size }) => sum + size, 0);
      await until('all webhooks are delivered', () => total() >= 2 * invoices, 300_000);
      await until(
        'the outbox is empty',
        async () => !(await pool.query('SELECT FROM outbox')).rowCount,
      );
      await using client = await cluster.connect();
      const read = (topic: string) =>
        Array.fromAsync(
          client.consumer({
            topics: [topic],
            from: 'earliest',
            until: 'end',
            key: 'string',
            value: 'json',
          }),
        );
      deepStrictEqual((await read('payments')).length, invoices);
      const records = Map.groupBy(await read('webhooks'), ({ key }) => key);
      for (const { id, events } of (await pool.query("SELECT * FROM tenants WHERE id <> 'acme'"))
        .rows) {
        ok(events > 0);
        const numbers = Array.from({ length: events }, (_, at) => at + 1);
        deepStrictEqual(
          records.get(id)!.map(({ value }) => value.number),
          numbers,
        );
        deepStrictEqual([...delivered.get(id)!], numbers);
      }
      deepStrictEqual(total(), 2 * invoices);
      console.log(`${total()} rows of ${TENANTS.length} tenants`);
    },
  },
};
