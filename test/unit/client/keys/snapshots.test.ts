import { expect, test } from 'vitest';
import { z } from 'zod';
import { snapshotHead } from '../../../../src/base/model/snapshot-table.ts';
import { anotherClient } from '../../../support/client-world.ts';
import { keysWorld } from './keys-world.ts';

const ANY = { expected: 'any' };
const listing = { initial: [], apply: (list, event) => void list.push(event) };

/** Loads a key in a new client. `applied` is how many events the snapshot has not spared. */
async function coldLoad(world, name, fold) {
  const client = await anotherClient(world);
  let applied = 0;
  const entity = client.eventStore('e', { value: 'json' }).entity({
    initial: 0,
    apply: (state, event) => ++applied && fold(state, event),
    snapshots: { name, every: 2, schema: 1 },
  });
  return async () => {
    const { state } = await entity.load('k');
    await client.close();
    return { state, applied };
  };
}

const folds = [
  ['sum', (sum, n) => sum + n],
  ['count', (count) => count + 1],
  [undefined, (most, n) => Math.max(most, n)],
];

async function loadAll(world) {
  const loads = [];
  for (const [name, fold] of folds) loads.push(await coldLoad(world, name, fold));
  return await world.run(Promise.all(loads.map((load) => load())));
}

const stored = async ({ client, run }) =>
  (await run(client.table('e.snapshots', { value: 'string' }).get('k'))).value;

test('an older version saves no snapshot that lacks the fields of a newer one', async () => {
  const world = await keysWorld();
  await world.run(world.client.admin().createEventStore('p', { snapshots: true }));
  const older = z.object({ name: z.string().optional() });
  const newer = older.extend({ blocked: z.boolean().optional() });
  const stateAfter = async (value, events) => {
    const client = await anotherClient(world);
    const entity = client.eventStore('p', { value }).entity({
      initial: {},
      apply: (state, event) => ({ ...state, ...event }),
      snapshots: { every: 2 },
    });
    const { state } = await world.run(entity.handle('k', () => events));
    await world.run(client.close());
    return state;
  };
  await stateAfter(newer, [{ blocked: true }]);
  await stateAfter(older, [{ name: 'Ann' }, { name: 'Anna' }]);
  expect(await stateAfter(newer, [])).toEqual({ blocked: true, name: 'Anna' });
});

test('entities with names keep their own snapshots, also when they save at once', async () => {
  const world = await keysWorld();
  await world.run(world.store.append('k', [10, 20, 5], ANY));
  const states = [35, 3, 20];
  expect(await loadAll(world)).toEqual(states.map((state) => ({ state, applied: 3 })));
  expect(await loadAll(world)).toEqual(states.map((state) => ({ state, applied: 0 })));
});

test('brokers see the oldest of the snapshots, and an erasure removes them all', async () => {
  const world = await keysWorld();
  const { store, run } = world;
  await run(store.append('k', [777, 1], ANY));
  await loadAll(world);
  await run(store.append('k', [1, 1], ANY));
  await run((await coldLoad(world, ...folds[0]))());
  expect(snapshotHead(Buffer.from(await stored(world)))?.version).toBe(1);
  await run(store.erase('k'));
  expect(await stored(world)).toBe('{}');
});

test("a save drops the others' snapshots from before a producer's marker", async () => {
  const world = await keysWorld();
  const { client, store, run } = world;
  await run(store.append('k', [777, 1], ANY));
  await loadAll(world);
  const marker = { topic: 'e', key: 'k', value: null, headers: { 'varve-erase': '' } };
  await run(client.admin().alterConfigs([{ name: 'e', set: { 'allowed.writes': 'all' } }]));
  await run(client.producer().send(marker));
  await run(store.append('k', [1, 1], ANY));
  await run((await coldLoad(world, ...folds[1]))());
  expect(JSON.parse(await stored(world)).named).toMatchObject([{ name: 'count', state: 2 }]);
});

test('an entity loads no snapshot of another `apply` or `initial`', async () => {
  const world = await keysWorld();
  await world.run(world.store.append('k', [100, 300], ANY));
  const load = async (initial, apply) => {
    const client = await anotherClient(world);
    const options = { initial, apply, snapshots: { every: 1, schema: 1 } };
    const loading = client.eventStore('e', { value: 'json' }).entity(options).load('k');
    return (await world.run(loading.finally(() => client.close()))).state;
  };
  const [[, sum], [, count]] = folds;
  expect([await load(0, sum), await load(0, count), await load(10, count)]).toEqual([400, 2, 12]);
  expect(JSON.parse(await stored(world)).state).toBe(12);
});

test('a name must not be empty, and needs no schema', async () => {
  const { store } = await keysWorld();
  const entity = (name) => store.entity({ ...listing, snapshots: { name, every: 1 } });
  entity('a');
  expect(() => entity('')).toThrow('snapshots.name must have 1 to 100 characters');
});

test('close waits for the snapshot of the last command', async () => {
  const world = await keysWorld();
  const client = await anotherClient(world);
  const entity = client
    .eventStore('e', { value: 'json' })
    .entity({ ...listing, snapshots: { every: 1, schema: 1 } });
  await world.run(Promise.all([entity.handle('k', () => ['last']), client.close()]));
  expect(JSON.parse(await stored(world)).state).toEqual(['last']);
});

test('a getter follows the state, and no snapshot freezes it', async () => {
  const { client, store, run, pass, warnings } = await keysWorld();
  const { topicId } = await run(client.admin().describeTopic('e'));
  await run(store.append('k', [30], ANY));
  const frozen = { topicId, schema: 1, version: 0, state: { prices: [30], total: 0 } };
  await run(client.table('e.snapshots', { value: 'json' }).put('k', frozen));
  const carts = store.entity({
    initial: {
      prices: [],
      get total() {
        return this.prices.reduce((sum, price) => sum + price, 0);
      },
    },
    apply: (cart, price) => void cart.prices.push(price),
    snapshots: { every: 1, schema: 1 },
  });
  for (const _ of [1, 2, 3]) await run(carts.handle('k', ({ total }) => (total < 80 ? [30] : [])));
  expect((await run(carts.load('k'))).state.total).toBe(90);
  await pass(100);
  expect(warnings()).toEqual(['a snapshot could not be saved']);
});

test('a table of snapshots gets the size limit of its store', async () => {
  const { client, run } = await keysWorld();
  const admin = client.admin();
  const configs = { 'max.message.bytes': 3_000_000 };
  await run(admin.createEventStore('new', { snapshots: true, configs }));
  await run(admin.createEventStore('old', { configs }));
  await run(admin.createEventStore('old', { snapshots: true }));
  await run(admin.createEventStore('again', { snapshots: true }));
  await run(admin.deleteTopic('again'));
  await run(admin.createEventStore('again', { configs, force: true }));
  const tables = ['new', 'old', 'again'].map((name) => `${name}.snapshots`);
  const found = await run(admin.describeConfigs(tables, { keys: ['max.message.bytes'] }));
  expect(found.map(({ entries }) => entries[0].value)).toEqual(Array(3).fill('3000000'));
});

test('entities of one factory that have no names share no snapshots', async () => {
  const { store, run, pass, warnings } = await keysWorld();
  await run(store.append('k', ['paid', 'paid', 'sent'], ANY));
  const counts = [];
  for (const type of ['paid', 'refunded', 'sent']) {
    const apply = (count, event) => count + (event === type);
    const entity = store.entity({ initial: 0, apply, snapshots: { every: 1, schema: 1 } });
    counts.push((await run(entity.load('k'))).state);
    await pass(100);
  }
  expect(counts).toEqual([2, 0, 1]);
  expect(warnings()).toEqual([expect.stringContaining('its own `snapshots.name`')]);
});
