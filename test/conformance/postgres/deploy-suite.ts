import { deepStrictEqual, ok, strictEqual } from 'node:assert/strict';
import { setMaxListeners } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterProcesses, LONG_SESSIONS, until } from '../../support/cluster-processes.ts';
import { example } from '../../support/examples.ts';
import type { Suite } from '../check.ts';
import { startPostgres } from './postgres.ts';
import { copyExample, poolOf } from './project.ts';
import { ShopRun } from './shop-run.ts';

const CUSTOMERS = 8;
const MAX_MS = 900_000;

const STEPS = {
  check: example('src/manual/guides/deploy.md', 'Every deploy'),
  index: example('src/manual/guides/deploy.md', 'Migrate the database'),
  retire: example('src/manual/guides/deploy.md', 'Change a read model'),
  copy: example('src/manual/guides/deploy.md', 'Move to a larger event store'),
  cutOver: example('src/manual/guides/deploy.md', 'Move to a larger event store', 2),
  cleanUp: example('src/manual/guides/deploy.md', 'Move to a larger event store', 3),
};

/** Sees each attempt to pay, which the shop's idempotency key would hide. */
const AUDIT = `
  CREATE TABLE attempts (id text);
  CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS $$
  BEGIN INSERT INTO attempts VALUES (NEW.id); RETURN NEW; END $$;
  CREATE TRIGGER audit BEFORE INSERT ON payouts FOR EACH ROW EXECUTE FUNCTION audit()`;
const REPEATS = 'SELECT id FROM attempts GROUP BY id HAVING count(*) > 1';

async function prepare(folder: string) {
  await using stack = new AsyncDisposableStack();
  await copyExample('shop', folder);
  const { url } = stack.use(await startPostgres());
  const pool = stack.use(poolOf(folder, url));
  const cluster = stack.use(await ClusterProcesses.started([1, 2, 3], ...LONG_SESSIONS));
  const client = stack.use(await cluster.connect(1, 2, 3));
  const impatient = `${url}?options=${encodeURIComponent('-c lock_timeout=500')}`;
  const run = stack.use(new ShopRun(folder, cluster, impatient, pool));
  await run.start();
  await pool.query(AUDIT);
  const owned = stack.move();
  return { folder, pool, cluster, client, run, [Symbol.asyncDispose]: () => owned.disposeAsync() };
}

type Prepared = Awaited<ReturnType<typeof prepare>>;

/** Follows the guide. `onCarriers` is called when deliveries have become jobs, too. */
async function deployTenTimes(prepared: Prepared, onCarriers: () => void): Promise<void> {
  const { folder, pool, cluster, client, run } = prepared;
  /** Changes the code for the instances that start from now on. Returns how to undo that. */
  const edit = (file: string, from: string | RegExp, to: string) => {
    const before = readFileSync(join(folder, file), 'utf8');
    ok(before.replace(from, to) !== before, `${file} has no ${from}`);
    writeFileSync(join(folder, file), before.replace(from, to));
    return () => writeFileSync(join(folder, file), before);
  };
  const varve = async (script: string): Promise<void> => {
    for (const line of script.match(/.+/g)!) await cluster.ask(1, ...line.split(' ').slice(1));
  };
  let deploys = 0;
  const deploy = async (
    waves = run.instances.map((one) => [one]),
    crash?: RegExp,
  ): Promise<void> => {
    for (const wave of waves) await run.replace(wave, crash);
    deploys++;
  };
  const payCarriers = () => edit('payouts.ts', "['sold', 150]", "['sold', 150], ['delivered', 2]");

  await deploy();
  await varve(STEPS.check);
  const withoutCarriers = payCarriers();
  await deploy();
  onCarriers();
  withoutCarriers();
  await deploy();
  payCarriers();
  await deploy();
  // The sleep stands for a large table.
  await Promise.all([pool.query(`BEGIN; ${STEPS.index} SELECT pg_sleep(5); COMMIT`), deploy()]);
  const withoutLimit = edit(
    'payouts.ts',
    'attempts: 20',
    "attempts: 20, order: 'key', concurrency: 4",
  );
  await deploy();
  edit('ledger.ts', /\bledger\b/g, 'ledger2');
  await deploy();
  await varve(STEPS.retire);
  await varve(STEPS.copy);
  // So jobs are left in the old store.
  await client.admin().pauseQueue('payouts');
  await varve(STEPS.cutOver);
  edit('product.ts', "'products'", "'products-2'");
  // As the guide says, the projections of the old instances may have failed by now.
  await deploy([run.instances], /has moved to products-2.{0,1200}\nNode\.js v\S+\s*$/s);
  await client.admin().resumeQueue('payouts');
  withoutLimit();
  await deploy();
  await until('the old store is finished', () =>
    varve(STEPS.cleanUp).then(
      () => true,
      () => false,
    ),
  );
  await deploy();
  strictEqual(deploys, 10);
  deepStrictEqual((await pool.query(REPEATS)).rows, []);
  for (const [id, node] of cluster.nodes) {
    await node.stop();
    await cluster.bringBack(id, client);
  }
}

export const shopDeploySuite: Suite<Prepared> = {
  name: 'deploys of the example shop',
  prepare,
  checks: {
    "each order is paid once through ten deploys, an index build, a store's copy and a rolling restart":
      async (prepared) => {
        const { pool, run, client } = prepared;
        const rowsOf = async (sql: string) => (await pool.query(sql)).rows;
        const failed = new AbortController();
        const signal = AbortSignal.any([failed.signal, AbortSignal.timeout(MAX_MS)]);
        setMaxListeners(0, signal);
        const owed: string[] = [];
        let [isOver, paysCarriers] = [false, false];
        const customer = async (_: unknown, index: number): Promise<void> => {
          const post = (path: string, count: number, id: string) =>
            run.post(`/${path}?product=p${index}&count=${count}&id=${id}`, signal);
          await post('deliver', 1e6, 'stock');
          for (let serial = 0; !isOver; serial++) {
            const path = paysCarriers && serial % 5 === 0 ? 'deliver' : 'sell';
            owed.push(`${path}-${index}-${serial}`);
            await post(path, 1, owed.at(-1)!);
            await sleep(20, undefined, { signal });
          }
        };
        const deploying = deployTenTimes(prepared, () => {
          paysCarriers = true;
        }).then(() => {
          isOver = true;
        });
        const all = [deploying, ...Array.from({ length: CUSTOMERS }, customer)];
        await Promise.all(all.map((each) => each.catch((error) => failed.abort(error))));
        signal.throwIfAborted();
        await until('the queue is empty', async () => {
          const { waiting, running, retrying } = await client.admin().describeQueue('payouts');
          return waiting + running + retrying === 0;
        });
        await run.expectAlive();
        const paid = await rowsOf("SELECT id FROM payouts WHERE id <> 'stock'");
        deepStrictEqual(paid.map(({ id }) => id).sort(), owed.sort());
        const cash = await rowsOf(
          "SELECT sum(cents) / 250 AS n FROM ledger2 WHERE account = 'cash'",
        );
        strictEqual(Number(cash[0].n), owed.filter((id) => id.startsWith('sell')).length);
        const { length: repeats } = await rowsOf(REPEATS);
        console.log(
          `  ${owed.length} orders paid; the restart of the nodes repeated ${repeats} jobs`,
        );
      },
  },
};
