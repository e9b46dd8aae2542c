import { expect, test } from 'vitest';
import { delay } from '../../src/base/env/abortable.ts';
import { Errors } from '../../src/base/model/errors.ts';
import { SimulatedRandom } from '../simulation/env/simulated-random.ts';
import { effort } from '../support/effort.ts';
import { refuseWith } from '../support/faulty-transport.ts';
import { MemoryDatabase } from '../support/memory-database.ts';
import { keysWorld } from '../unit/client/keys/keys-world.ts';

const FIRST = Number(process.env['PROPERTY_SEED'] ?? 1);
const SEEDS = Array.from({ length: effort(40) }, (_, at) => FIRST + at);
const STORES = ['e', 'f'];
const PADDING = 'x'.repeat(1_000);
const MAX_APPEND_BYTES = 3_500;

/** Two stores with numbered events. Runs of one key make the other partitions wait. */
async function history(seed: number, count: number) {
  const random = new SimulatedRandom(seed);
  const below = (limit: number) => random.uint32() % limit;
  const partitionCount = 1 + below(3);
  const world = await keysWorld(partitionCount);
  const { client, run, pass } = world;
  await run(client.admin().createEventStore('f', { partitionCount }));
  const stores = STORES.map((name) => client.eventStore(name, { value: 'json' }));
  const appends: number[][] = [];
  let [store, key, next] = [0, 0, 0];
  const write = async (more: number) => {
    for (let left = more; left > 0; left--) {
      if (below(1 + (seed % 12)) === 0) [store, key] = [below(2), below(6)];
      appends.push(Array.from({ length: 1 + below(3) }, () => next++));
      const events = appends.at(-1).map((n) => [n, PADDING]);
      await run(stores[store].append(`k${key}`, events, { expected: 'any' }));
      await pass(2);
    }
  };
  await write(count);
  return { ...world, below, appends, write, partitions: 2 * partitionCount };
}

test.each(SEEDS)(
  'a rebuild has the order of the writes, in bounded memory: seed %i',
  async (seed) => {
    const { client, env, wire, pass, below, appends, write, partitions } = await history(seed, 120);
    const prefetchBytes = [1, 2_000, 8_000][below(3)];
    const fetchedTo = new Map<string, number>();
    const applied = [];
    let mostAhead = 0;
    wire.fetchLatencyMs = below(10);
    const refusedIds = new Map<string, number>();
    wire.onFetched = ({ topic, partition, correlationId, nextOffset }) => {
      // A partition that was at its end delays no other, so only first responses are refused.
      const name = `${topic}-${partition}`;
      // The broker does not know of that, and sends on. The client drops those records.
      if (correlationId <= refusedIds.get(name)) return {};
      if (!fetchedTo.has(name) && below(3) === 0) {
        refusedIds.set(name, correlationId);
        // The records stay, as the broker has charged the credit for them.
        return { error: refuseWith(Errors.NOT_LEADER_OR_FOLLOWER)().error };
      }
      fetchedTo.set(name, nextOffset);
      mostAhead = Math.max(mostAhead, fetchedTo.values().reduce((a, b) => a + b) - applied.length);
      return {};
    };
    client.projection(STORES, {
      value: 'json',
      prefetchBytes,
      initial: 0,
      apply: (_, { value }) => delay(10, env.timers).then(() => applied.push(value[0])),
    });
    await pass(500);
    await write(30);
    await pass(15_000);
    expect(applied).toEqual(appends.flat());
    expect(mostAhead * PADDING.length).toBeLessThan(
      2 * partitions * (prefetchBytes + MAX_APPEND_BYTES),
    );
  },
);

test.each(SEEDS)(
  'each append is written or skipped once, whole and in order: seed %i',
  async (seed) => {
    const { client, env, pass, below, appends } = await history(seed, 50);
    const refused = new Set(appends.flat().filter(() => below(25) === 0));
    const wanted = appends.map((all) =>
      all.some((n) => refused.has(n)) ? [`skipped ${all}`] : all,
    );
    const db = new MemoryDatabase(env.timers);
    const lengths = new Set<number>();
    db.onCommit = () => lengths.add(db.rows.length);
    const mayFail = async () => {
      await delay(1, env.timers);
      if (below(30) === 0) throw Object.assign(new Error('lock timeout'), { code: '55P03' });
    };
    const recordMs = [0, 400][below(2)];
    const failures = [];
    for (let count = 1 + below(2); count > 0; count--) {
      const { done } = client.databaseProjection(STORES, {
        name: 'rows',
        value: 'json',
        store: db.storeOf(mayFail),
        clear: (tx) => tx.rows.splice(0),
        async write(records, tx) {
          for (const { value } of records) {
            tx.rows.push(value[0]);
            await delay(recordMs, env.timers).then(mayFail);
            if (refused.has(value[0])) throw new Error('constraint');
          }
        },
        onRefused: (records, _, tx) =>
          tx.rows.push(`skipped ${records.map(({ value }) => value[0])}`),
      });
      done.catch((error) => failures.push(error));
    }
    for (let left = 300; left > 0 && db.rows.length < wanted.flat().length; left--)
      await pass(1_000);
    await pass(5_000);
    expect([failures, db.rows]).toEqual([[], wanted.flat()]);
    const boundaries = new Set([
      0,
      ...wanted.map((_, at) => wanted.slice(0, at + 1).flat().length),
    ]);
    expect([...lengths.difference(boundaries)]).toEqual([]);
  },
);
