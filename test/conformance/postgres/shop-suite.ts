import { deepStrictEqual, ok, rejects } from 'node:assert/strict';
import { setMaxListeners } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { ClusterProcesses, until } from '../../support/cluster-processes.ts';
import type { Suite } from '../check.ts';
import { startPostgres } from './postgres.ts';
import { copyExample, poolOf } from './project.ts';
import { ShopRun } from './shop-run.ts';

const ORDERS = 20_000;
const PRODUCTS = 100;
const CUSTOMERS = 64;
const PRICE_CENTS = 250;
/** How often each fault comes. */
const ROUNDS = 2;
const MAX_MS = 1_800_000;

const productOf = (order: number): string => `p${order % PRODUCTS}`;
const countOf = (order: number): number => 1 + (order % 7);

/** Checks each commit within the database. A sequence counts on when a transaction rolls back. */
const AUDIT = `
  CREATE SEQUENCE violations;
  CREATE TABLE commits (id bigserial PRIMARY KEY, instance text);
  CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS $$
  BEGIN
    IF EXISTS (SELECT FROM ledger GROUP BY product HAVING sum(cents) <> 0) THEN
      PERFORM nextval('violations');
      RAISE 'the ledger does not add up to zero';
    END IF;
    IF EXISTS (
      SELECT FROM jsonb_array_elements(OLD.checkpoint::jsonb -> 'offsets') WITH ORDINALITY AS o (next, n)
      WHERE next > NEW.checkpoint::jsonb -> 'offsets' -> (n::int - 1)
    ) THEN
      PERFORM nextval('violations');
      RAISE 'the checkpoint goes back';
    END IF;
    INSERT INTO commits (instance) VALUES (current_setting('application_name'));
    RETURN NULL;
  END $$;
  CREATE CONSTRAINT TRIGGER audit AFTER UPDATE ON varve_checkpoints
    DEFERRABLE INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION audit()`;

async function prepare(folder: string) {
  await using stack = new AsyncDisposableStack();
  await copyExample('shop', folder);
  const { url } = stack.use(await startPostgres());
  const pool = stack.use(poolOf(folder, url));
  const cluster = stack.use(await ClusterProcesses.started());
  const run = stack.use(new ShopRun(folder, cluster, url, pool));
  await run.start();
  await pool.query(AUDIT);
  const owned = stack.move();
  return { pool, run, [Symbol.asyncDispose]: () => owned.disposeAsync() };
}

type Prepared = Awaited<ReturnType<typeof prepare>>;

/** Returns how many of each product were sold. */
async function sellThroughFaults({ pool, run }: Prepared): Promise<Record<string, number>> {
  const failed = new AbortController();
  const signal = AbortSignal.any([failed.signal, AbortSignal.timeout(MAX_MS)]);
  setMaxListeners(0, signal);
  const faults = Array(ROUNDS).fill(Object.entries(run.faults)).flat();
  const share = Math.floor(ORDERS / (faults.length + 1));
  const sold: Record<string, number> = {};
  let [next, faultsOver] = [0, 0];

  async function customer(): Promise<void> {
    while (next < ORDERS) {
      const order = next++;
      // A fault that takes long must leave orders for the others.
      if (order > share * (faultsOver + 1.5)) await sleep(500, undefined, { signal });
      const [product, count] = [productOf(order), countOf(order)];
      await run.post(`/sell?product=${product}&count=${count}&id=order-${order}`, signal);
      const least = (sold[product] ?? 0) + count;
      sold[product] = least;
      const cash = "SELECT cents FROM ledger WHERE product = $1 AND account = 'cash'";
      const [row] = (await pool.query(cash, [product])).rows;
      ok(row?.cents >= least * PRICE_CENTS, `order ${order} is answered, but not in the ledger`);
    }
  }

  async function storm(): Promise<void> {
    for (const [name, fault] of faults) {
      const isDue = () => signal.aborted || next >= share * (faultsOver + 1);
      await until(`the orders before the fault "${name}"`, isDue, MAX_MS);
      signal.throwIfAborted();
      ok(next < ORDERS, `the orders have ended before the fault "${name}"`);
      await run.expectAlive();
      await fault();
      faultsOver++;
    }
  }

  for (let order = 0; order < PRODUCTS; order++)
    await run.post(
      `/deliver?product=${productOf(order)}&count=${ORDERS}&id=delivery-${order}`,
      signal,
    );
  const all = [storm(), ...Array.from({ length: CUSTOMERS }, customer)];
  await Promise.all(all.map((each) => each.catch((error) => failed.abort(error))));
  signal.throwIfAborted();
  return sold;
}

export const shopSuite: Suite<Prepared> = {
  name: 'the example shop',
  prepare,
  checks: {
    'the ledger of 20,000 orders is zero at each commit and exact, while instances are killed and frozen and brokers die':
      async (prepared) => {
        const { pool, run } = prepared;
        const rowsOf = async (sql: string) => (await pool.query(sql)).rows;
        const startMs = performance.now();
        const sold = await sellThroughFaults(prepared);
        const seconds = Math.round((performance.now() - startMs) / 1000);
        await run.expectAlive();
        deepStrictEqual(await rowsOf('SELECT is_called FROM violations'), [{ is_called: false }]);
        const booked = await rowsOf("SELECT product, cents FROM ledger WHERE account = 'cash'");
        const counts = booked.map(({ product, cents }) => [product, cents / PRICE_CENTS]);
        deepStrictEqual(Object.fromEntries(counts), sold);
        const cents = Object.values(sold).reduce((sum, count) => sum + count * PRICE_CENTS, 0);
        for (const { port } of run.instances) {
          const get = async (path: string) =>
            (await fetch(`http://127.0.0.1:${port}${path}`)).json();
          deepStrictEqual(await get('/ledger'), { cash: cents, sales: -cents });
          const isExact = async () => isDeepStrictEqual(await get('/sales'), sold);
          await until('the sales in memory are exact', isExact);
        }
        const [{ commits, takeovers }] = await rowsOf(`
          SELECT count(*)::int AS commits, count(*) FILTER (WHERE instance <> before)::int AS takeovers
          FROM (SELECT instance, lag(instance) OVER (ORDER BY id) AS before FROM commits) AS each`);
        console.log('shop:', JSON.stringify({ commits, takeovers, seconds }));
        ok(takeovers >= 3 * ROUNDS, `only ${takeovers} standbys have taken over`);
      },

    'the audit refuses half an order, and a checkpoint that goes back': async ({ pool }) => {
      const half = `INSERT INTO ledger VALUES ('half', 'cash', 1);
        UPDATE varve_checkpoints SET checkpoint = checkpoint`;
      await rejects(pool.query(half), /does not add up/);
      const back = `UPDATE varve_checkpoints SET checkpoint = jsonb_set(checkpoint::jsonb, '{offsets,0}', '0')`;
      await rejects(pool.query(back), /goes back/);
    },
  },
};
