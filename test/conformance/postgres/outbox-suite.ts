import { deepStrictEqual, match, ok, rejects } from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from '../../../src/client/main.ts';
import { startBroker } from '../../../src/testing/main.ts';
import { until } from '../../support/cluster-processes.ts';
import { example } from '../../support/examples.ts';
import type { Suite } from '../check.ts';
import { execute } from '../command.ts';
import { startPostgres } from './postgres.ts';
import { copyExample, poolOf } from './project.ts';

const GUIDE = example('src/manual/guides/outbox.md', 'Add the outbox');

async function prepare(folder: string) {
  await using stack = new AsyncDisposableStack();
  await copyExample('webhooks', folder);
  const { url } = stack.use(await startPostgres());
  const pool = stack.use(poolOf(folder, url));
  const broker = stack.use(await startBroker());
  const client = stack.use(await broker.connect());
  const { addToOutbox, OUTBOX_TABLES, relayOutbox } = await import(join(folder, 'outbox.ts'));
  for (const statement of OUTBOX_TABLES) await pool.query(statement);
  writeFileSync(join(folder, 'guide.ts'), GUIDE.replace('127.0.0.1:9095', broker.address));

  async function outboxFor(topic: string) {
    const configs = { 'deduplication.window.ms': '3600000', 'max.message.bytes': '1000' };
    await client.admin().createTopic({ name: topic, partitionCount: 1, configs });
    /** Returns how to end the transaction. */
    const begin = async (key: string, ...values: string[]) => {
      const tx = await pool.connect();
      await tx.query('BEGIN');
      for (const value of values) await addToOutbox(tx, { topic, key, value });
      return (end = 'COMMIT') => tx.query(end).then(() => tx.release());
    };
    return {
      begin,
      add: async (key: string, ...values: string[]) => (await begin(key, ...values))(),
      /** The values in the topic, once so many rows are left. */
      async relayed(left = 0) {
        const isDone = async () => (await pool.query('SELECT FROM outbox')).rowCount === left;
        await until(`${left} rows are left`, isDone);
        return await Array.fromAsync(
          client.consumer({ topics: [topic], from: 'earliest', until: 'end', value: 'json' }),
          ({ value }) => value,
        );
      },
    };
  }

  /** @param frozenAt the relay hangs around the first statement that begins so, until its disposal */
  async function relay(frozenAt?: 'WITH' | 'DELETE', { endsLease = true } = {}) {
    if (endsLease) await pool.query('UPDATE outbox_lease SET until = now()');
    const [frozen, thawed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    const query = async (text: string, values: unknown[]) => {
      if (!text.startsWith(`${frozenAt}`)) return await pool.query(text, values);
      const read = frozenAt === 'WITH' ? await pool.query(text, values) : undefined;
      frozen.resolve();
      await thawed.promise;
      return read ?? (await pool.query(text, values));
    };
    const errors: Error[] = [];
    const stopping = new AbortController();
    const producer = client.producer({ key: 'string', value: 'string' });
    const send: typeof producer.send = async (record, call) => {
      if (record.key !== 'hangs') return await producer.send(record, call);
      await thawed.promise;
      return await producer.send(record);
    };
    const slowed = { producer: () => ({ send, close: () => producer.close() }) };
    const ended = relayOutbox({ query }, slowed, stopping.signal, (error) => errors.push(error));
    if (frozenAt) await frozen.promise;
    const stop = () => {
      stopping.abort();
      thawed.resolve();
      return ended;
    };
    return { errors, stop, [Symbol.asyncDispose]: stop };
  }

  /** A relay that has the lease, and reaches the database but no broker. */
  async function cutOffRelay() {
    const gone = await startBroker();
    const cutOff = await connect({ brokers: [gone.address] });
    await gone[Symbol.asyncDispose]();
    await pool.query('UPDATE outbox_lease SET until = now()');
    const [stopping, failed] = [new AbortController(), Promise.withResolvers<void>()];
    let hasEnded = false;
    void relayOutbox(pool, cutOff, stopping.signal, failed.resolve).then(() => {
      hasEnded = true;
    });
    await failed.promise;
    return {
      async [Symbol.asyncDispose]() {
        stopping.abort();
        await until('the relay has ended', () => hasEnded).finally(() =>
          cutOff.close({ signal: AbortSignal.abort() }),
        );
      },
    };
  }

  const runGuide = () =>
    execute(process.execPath, ['guide.ts'], { cwd: folder, env: { DATABASE_URL: url } });
  const owned = stack.move();
  return {
    pool,
    addToOutbox,
    outboxFor,
    relay,
    cutOffRelay,
    runGuide,
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  };
}

export const outboxSuite: Suite<Awaited<ReturnType<typeof prepare>>> = {
  name: 'the outbox for PostgreSQL',
  prepare,
  checks: {
    "the guide's program relays its row": async ({ runGuide }) =>
      match(await runGuide(), /^{"type":"signed-up"}/),

    'a pool is refused in place of a transaction': ({ pool, addToOutbox }) =>
      rejects(addToOutbox(pool, { topic: 't', key: 'k', value: 1 }), /transaction block/),

    'a value that JSON would empty is refused': ({ addToOutbox }) =>
      rejects(addToOutbox({ query: () => {} }, { topic: 't', key: 'k', value: new Set([1]) }), {
        code: 'SERIALIZATION_FAILED',
      }),

    'a row that commits after a later one is sent, and one that rolls back is not': async (
      world,
    ) => {
      const { begin, add, relayed } = await world.outboxFor('late');
      await using _ = await world.relay();
      const [endSlow, endFailed] = [await begin('a', 'slow'), await begin('b', 'failed')];
      await add('c', 'quick');
      deepStrictEqual(await relayed(), ['quick']);
      await endFailed('ROLLBACK');
      await endSlow();
      deepStrictEqual(await relayed(), ['quick', 'slow']);
    },

    'a refused row holds up its key, and no other': async ({ pool, outboxFor, relay }) => {
      const { add, relayed } = await outboxFor('refused');
      // More than a page, which they must not fill.
      const behind = Array.from({ length: 600 }, (_, at) => `${at}`);
      await add('a', 'first', 'x'.repeat(2_000), ...behind);
      await add('b', 'other');
      await using running = await relay();
      deepStrictEqual(await relayed(601), ['first', 'other']);
      match(running.errors[0]!.message, /outbox row \d+ is not sent/);
      await pool.query(`UPDATE outbox SET value = '"mended"' WHERE error IS NOT NULL`);
      deepStrictEqual(await relayed(), ['first', 'other', 'mended', ...behind]);
    },

    'backlogs of more keys than fit a page do not hold up another key': async (world) => {
      const { add, relayed } = await world.outboxFor('fair');
      await world.pool.query(`INSERT INTO outbox (topic, key, value)
        SELECT 'fair', 'large' || n % 20, n / 20 FROM generate_series(0, 2019) n`);
      await add('small', 'small');
      await using _ = await world.relay();
      const values = await relayed();
      deepStrictEqual(values.length, 2021);
      ok(values.indexOf('small') < values.indexOf(100), 'a large key has had a third turn first');
    },

    'other keys go on while the send of one hangs': async ({ outboxFor, relay }) => {
      const { add, relayed } = await outboxFor('hanging');
      await add('hangs', 'late');
      await using running = await relay();
      await add('b', '1');
      await relayed(1);
      await add('b', '2');
      await relayed(1);
      await running.stop();
      deepStrictEqual(await relayed(), ['1', '2', 'late']);
    },

    'a relay that wakes after its successor repeats nothing': async ({ outboxFor, relay }) => {
      for (const statement of ['WITH', 'DELETE'] as const) {
        const { add, relayed } = await outboxFor(statement);
        await add('a', '1', '2');
        await using frozen = await relay(statement);
        await add('a', '3');
        await using _ = await relay();
        await relayed();
        await frozen.stop();
        deepStrictEqual(await relayed(), ['1', '2', '3']);
      }
    },

    'a restored database that uses a position again loses no row': async (world) => {
      const { add, relayed } = await world.outboxFor('restored');
      const restore = () => world.pool.query('TRUNCATE outbox RESTART IDENTITY');
      await restore();
      await add('a', 'before');
      await using frozen = await world.relay('DELETE');
      await restore();
      await add('a', 'after');
      await frozen.stop();
      await using _ = await world.relay();
      deepStrictEqual(await relayed(), ['before', 'after']);
    },

    'a relay that reaches no broker lets another take over, and can stop': async (world) => {
      const { add, relayed } = await world.outboxFor('cut-off');
      await add('a', '1', '2');
      await using _cutOff = await world.cutOffRelay();
      await using _healthy = await world.relay(undefined, { endsLease: false });
      deepStrictEqual(await relayed(), ['1', '2']);
    },
  },
};
