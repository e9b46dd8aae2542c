import { deepStrictEqual, match, rejects, strictEqual, throws } from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { postgresStore } from '../../../src/client/main.ts';
import { startBroker } from '../../../src/testing/main.ts';
import { until } from '../../support/cluster-processes.ts';
import { command } from '../../support/command.ts';
import { example, root } from '../../support/examples.ts';
import type { Suite } from '../check.ts';
import { execute } from '../command.ts';
import { startPostgres } from './postgres.ts';
import { copyExample, poolOf } from './project.ts';
import { unattendedChecks } from './unattended-checks.ts';

const BLOCKS = {
  'balances.ts': example('src/manual/guides/database.md', 'Project into a database'),
  'statements.ts': example('src/manual/guides/read-your-write.md', 'In a database'),
  'rewind.ts': example('src/manual/guides/repair-a-read-model.md', '3. Rewind'),
};

async function prepare(folder: string) {
  await using stack = new AsyncDisposableStack();
  await copyExample('shop', folder);
  const { url } = stack.use(await startPostgres());
  const pool = stack.use(poolOf(folder, url));
  const broker = stack.use(await startBroker());
  const client = stack.use(await broker.connect());
  await client.admin().createEventStore('wallets');
  const wallets = client.eventStore('wallets', { value: 'json' });
  await wallets.append('ann', [{ amount: 100 }, { amount: -30 }], { expected: 'none' });
  await wallets.append('bob', [{ amount: 30 }], { expected: 'none' });
  for (const [file, code] of Object.entries(BLOCKS))
    writeFileSync(join(folder, file), code.replace('127.0.0.1:9095', broker.address));
  const node = (...args: string[]) =>
    execute(process.execPath, args, { cwd: folder, env: { DATABASE_URL: url } });
  const owned = stack.move();
  return { pool, broker, client, wallets, node, [Symbol.asyncDispose]: () => owned.disposeAsync() };
}

const LIMIT = { idleTimeoutMs: 60_000 };

/** Statements during which a client stops to send or to read. PostgreSQL calls neither idle. */
const FREEZES = {
  copy: ({ connection }) => connection.query('CREATE TEMP TABLE t (n int); COPY t FROM STDIN'),
  result: ({ connection }) => connection.query("SELECT repeat('x', 50000000)"),
};

/** Sets the checkpoint of a name, and freezes with the lock until it is disposed. */
async function frozenIn(pool, name: string, freeze, { isProjection } = { isProjection: true }) {
  const store = postgresStore(pool);
  const change = { name, expected: await store.load(name), next: 'frozen' };
  const tx = await pool.connect();
  await tx.query('BEGIN');
  if (isProjection) await store.compareAndSet(tx, change);
  else await tx.query('DELETE FROM varve_checkpoints WHERE name = $1', [name]);
  const { stream } = tx.on('error', () => {}).connection;
  stream.pause();
  freeze(tx);
  return {
    pid: tx.processID,
    commitCopy() {
      tx.connection.endCopyFrom();
      tx.connection.query('COMMIT');
    },
    [Symbol.dispose]() {
      stream.destroy();
      tx.release(true);
    },
  };
}

/** A healthy `COPY` whose client takes this long. */
const slowCopy = (tx, ms: number) =>
  new Promise((resolve, reject) => {
    tx.query({
      submit: (connection) => FREEZES.copy({ connection }),
      handleCopyInResponse: (connection) => setTimeout(() => connection.endCopyFrom(), ms),
      handleCommandComplete() {},
      handleReadyForQuery: resolve,
      handleError: reject,
    });
  });

function takeOver(pool, name: string): Promise<unknown> {
  const store = postgresStore(pool);
  const set = async (tx) =>
    strictEqual(await store.compareAndSet(tx, { name, expected: '', next: 'standby' }), true);
  return store.transaction(set, { idleTimeoutMs: 1_000 });
}

/** A pool of a new role that is no superuser. */
async function poolAs(pool, role: string, more = '') {
  await postgresStore(pool).load(role);
  await pool.query(`CREATE ROLE ${role} LOGIN ${more}; GRANT ALL ON varve_checkpoints TO ${role}`);
  const connectionString = pool.options.connectionString.replace('test@', `${role}@`);
  const own = new pool.constructor({ connectionString });
  return Object.assign(own, { [Symbol.asyncDispose]: () => own.end() });
}

export const postgresSuite: Suite<Awaited<ReturnType<typeof prepare>>> = {
  name: 'projections into PostgreSQL',
  prepare,
  checks: {
    "the manual's programs compile with the types of `pg`": async ({ node }) => {
      await node(
        `${root}node_modules/typescript/bin/tsc`,
        ...['--ignoreConfig', '--noEmit', '--strict', '--skipLibCheck'],
        ...['--allowImportingTsExtensions', '--module', 'nodenext', '--target', 'esnext'],
        ...['--lib', 'es2024,esnext.disposable,esnext.iterator', '--types', 'node'],
        ...['--typeRoots', `${root}node_modules/@types`, ...Object.keys(BLOCKS), 'main.ts'],
      );
    },

    'three processes that begin at once in an empty database count each event once': async ({
      node,
      wallets,
    }) => {
      const ann = { account: 'ann', balance: 70 };
      for (const printed of await Promise.all([1, 2, 3].map(() => node('balances.ts'))))
        deepStrictEqual(JSON.parse(printed), [ann, { account: 'bob', balance: 30 }]);
      await wallets.erase('bob');
      deepStrictEqual(JSON.parse(await node('balances.ts')), [ann]);
    },

    "the guide's script repairs the rows since a time": async ({ node, wallets, pool, broker }) => {
      const pay = (account) => wallets.append(account, [{ amount: 5 }], { expected: 'any' });
      await pay('ida');
      await node('balances.ts');
      const since = new Date().toISOString();
      // Bob was erased before that time, and Ida is after it.
      for (const account of ['ann', 'eve', 'bob', 'ida']) await pay(account);
      await wallets.erase('ida');
      await pay('ida');
      const right = await node('balances.ts');
      await pool.query('UPDATE balances SET balance = balance + 1000');
      await node('rewind.ts', since);
      const line = example('src/manual/guides/repair-a-read-model.md', '4. Watch it catch up');
      const args = [...line.trim().split(' ').slice(1), '--json', '--brokers', broker.address];
      strictEqual(JSON.parse((await command(args)).stdout).partitions[0].lag, 6);
      strictEqual(await node('balances.ts'), right);
    },

    'each of three processes reads its own write': async ({ node }) => {
      for (const printed of await Promise.all([1, 2, 3].map(() => node('statements.ts'))))
        strictEqual(printed, '[ { amount: 7 } ]\n');
    },

    'a deleted checkpoint rebuilds the rows': async ({ client, wallets, pool }) => {
      let count = 0;
      await using projection = client.databaseProjection('wallets', {
        name: 'count',
        store: postgresStore(pool),
        clear: () => {
          count++;
        },
        write() {},
      });
      await projection.caughtUp;
      await pool.query("DELETE FROM varve_checkpoints WHERE name = 'count'");
      await projection.reached(await wallets.append('di', [{ amount: 1 }], { expected: 'any' }));
      strictEqual(count, 2);
    },

    'a transaction that stays idle loses its lock, and cannot commit': async ({ pool }) => {
      const store = postgresStore(pool);
      const change = { name: 'idle', expected: await store.load('idle') };
      const [locked, woken] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
      const frozen = store.transaction(
        async (tx) => {
          await store.compareAndSet(tx, { ...change, next: 'frozen' });
          locked.resolve();
          await woken.promise;
        },
        { idleTimeoutMs: 1_000 },
      );
      await Promise.race([locked.promise, frozen]);
      await store.transaction(async (tx) => {
        strictEqual(await store.compareAndSet(tx, { ...change, next: 'standby' }), true);
      }, LIMIT);
      woken.resolve();
      await rejects(frozen, /idle-in-transaction/);
      strictEqual(await store.load('idle'), 'standby');
    },

    'an instance that is frozen within a statement loses its lock to one of its role': async ({
      pool,
    }) => {
      await using own = await poolAs(pool, 'service');
      for (const [name, freeze] of Object.entries(FREEZES)) {
        using _ = await frozenIn(own, name, freeze);
        await takeOver(own, name);
      }
    },

    'a frozen instance loses its lock to one that has set a role, which keeps that role': async ({
      pool,
    }) => {
      await using own = await poolAs(pool, 'member', 'NOINHERIT');
      await pool.query(`CREATE ROLE keeper ROLE member; ALTER ROLE member SET role = keeper;
        GRANT ALL ON varve_checkpoints TO keeper; REVOKE ALL ON varve_checkpoints FROM member`);
      using _ = await frozenIn(own, 'role', FREEZES.copy);
      // Only the role that was set may update the row.
      await takeOver(own, 'role');
    },

    'two instances with a slow COPY do not end each other for ever': async ({ pool }) => {
      await using own = await poolAs(pool, 'slow');
      const instance = async () => {
        const store = postgresStore(own);
        const write = async (tx) => {
          if (await store.compareAndSet(tx, { name: 'slow', expected: '', next: 'written' }))
            await slowCopy(tx, 1_000);
        };
        for (let tries = 0; (await store.load('slow')) === ''; tries++) {
          if (tries === 20) throw new Error('no write comes to its end');
          await store.transaction(write, { idleTimeoutMs: 300 }).catch(() => {});
        }
      };
      await Promise.all([instance(), instance()]);
    },

    'a holder that commits just before it would be ended keeps its connection': async ({
      pool,
    }) => {
      const store = postgresStore(pool);
      using holder = await frozenIn(pool, 'woken', FREEZES.copy);
      const delayed = (tx) => ({
        async query(text, values) {
          if (text.includes('pg_terminate_backend')) {
            holder.commitCopy();
            await until('the holder commits', async () => (await store.load('woken')) !== '');
          }
          return tx.query(text, values);
        },
      });
      const change = { name: 'woken', expected: '', next: 'standby' };
      await store.transaction(
        async (tx) => strictEqual(await store.compareAndSet(delayed(tx) as never, change), false),
        { idleTimeoutMs: 1_000 },
      );
      const found = await pool.query('SELECT FROM pg_stat_activity WHERE pid = $1', [holder.pid]);
      strictEqual(found.rowCount, 1);
    },

    'a lock that an instance may not take away is named with its remedy': async ({ pool }) => {
      await using blind = await poolAs(pool, 'blind');
      await using watcher = await poolAs(pool, 'watcher', 'IN ROLE pg_read_all_stats');
      using other = await frozenIn(pool, 'other', FREEZES.copy);
      using restore = await frozenIn(pool, 'restore', FREEZES.copy, { isProjection: false });
      const remedy = ({ pid }) => new RegExp(`SELECT pg_terminate_backend\\(${pid}\\)`);
      await Promise.all([
        rejects(takeOver(blind, 'other'), remedy(other)),
        rejects(takeOver(watcher, 'other'), remedy(other)),
        rejects(takeOver(pool, 'restore'), remedy(restore)),
      ]);
    },

    'of two transactions from one checkpoint, the one that waits for the lock is refused': async ({
      pool,
    }) => {
      const store = postgresStore(pool);
      const change = { name: 'race', expected: await store.load('race'), next: 'next' };
      let second: Promise<unknown> | undefined;
      await store.transaction(async (tx) => {
        await store.compareAndSet(tx, change);
        second = store.transaction(async (other) => {
          strictEqual(await store.compareAndSet(other, change), false);
        }, LIMIT);
        const waiting = "SELECT FROM pg_stat_activity WHERE wait_event = 'PgSleep'";
        await until('the second waits', async () => (await pool.query(waiting)).rowCount > 0);
      }, LIMIT);
      await second;
    },

    'a connection that can only read does not return to the pool': async ({ pool }) => {
      const store = postgresStore(pool);
      const change = { name: 'spell', expected: await store.load('spell'), next: 'next' };
      const set = () =>
        store.transaction(async (tx) => void (await store.compareAndSet(tx, change)), LIMIT);
      // The pool hands out the connection that was used last.
      await pool.query('SET default_transaction_read_only = on');
      await rejects(set(), /read-only/);
      await set();
    },

    'no query of `write` leaves its transaction': async ({ pool }) => {
      await pool.query('CREATE TABLE strays ()');
      const run = (work) => postgresStore(pool).transaction(work, LIMIT);
      const INSERT = 'INSERT INTO strays DEFAULT VALUES';
      const twice = (tx) => tx.query(INSERT).then(() => tx.query(INSERT));
      let branch: Promise<unknown> | undefined;
      const failing = (tx) => {
        branch = twice(tx);
        return Promise.all([branch, Promise.reject(new Error('lookup'))]);
      };
      await rejects(run(failing), /lookup/);
      await rejects(branch!, /after its transaction/);
      await rejects(
        run((tx) => void twice(tx).catch(() => {})),
        /while a query runs/,
      );
      const scripts = [`-- a file\nBEGIN; ${INSERT}; COMMIT;`, `SELECT 1; ROLLBACK; ${INSERT}`];
      await rejects(
        run((tx) => tx.query(scripts[0]).catch(() => {})),
        /a transaction already/,
      );
      for (const end of ['BEGIN', ' commit', { text: 'ROLLBACK' }, ...scripts])
        await rejects(
          run((tx) => twice(tx).then(() => tx.query(end))),
          /a transaction already/,
        );
      await run(async (tx) => {
        for (const text of ['SAVEPOINT s', INSERT, 'ROLLBACK TO s', INSERT]) await tx.query(text);
      });
      strictEqual((await pool.query('SELECT FROM strays')).rowCount, 1);
    },

    "a new version waits for the old one without a right on that one's topic": async ({ pool }) => {
      await using broker = await startBroker({
        topics: { old: 'events', next: 'events' },
        users: { old: 'secret', next: 'secret' },
        grants: ['old', 'next'].map((user) => ({
          user,
          consumer: user,
          group: 'moved.projection',
        })),
      });
      const connect = (username) => broker.connect({ auth: { username, password: 'secret' } });
      const options = { name: 'moved', store: postgresStore(pool), clear() {}, write() {} };
      await using old = await connect('old');
      await using next = await connect('next');
      await old.databaseProjection('old', options).caughtUp;
      const projection = next.databaseProjection('next', { ...options, version: 2 });
      const start = { topic: 'next', partition: 0, offset: -1 };
      await rejects(projection.reached(start, { timeoutMs: 1_000 }), /the wait for offset/);
      await old.close();
      await projection.reached(start);
    },

    'a right that is lost is no outage': async ({ client, wallets, pool }) => {
      await pool.query('CREATE ROLE stranger');
      const store = postgresStore(pool);
      let role = 'NONE';
      const compareAndSet = (tx, change) =>
        tx.query(`SET LOCAL ROLE ${role}`).then(() => store.compareAndSet(tx, change));
      await using projection = client.databaseProjection('wallets', {
        name: 'rights',
        store: { ...store, compareAndSet },
        clear() {},
        write() {},
      });
      await projection.caughtUp;
      role = 'stranger';
      const written = await wallets.append('di', [{ amount: 1 }], { expected: 'any' });
      await rejects(projection.reached(written), /permission denied.*the role needs/);
    },

    'an error that `write` swallows is no commit, and a single connection is no pool': async ({
      pool,
    }) => {
      const swallow = (tx) => tx.query('SELECT 1 / 0').catch(() => {});
      const error = await postgresStore(pool).transaction(swallow, LIMIT).catch(String);
      match(`${error}`, /has rolled the transaction back/);
      throws(() => postgresStore(new pool.Client()), /takes a `Pool`/);
    },

    ...unattendedChecks,
  },
};
