import { expect, test } from 'vitest';
import { anotherClient } from '../../../support/client-world.ts';
import { keysWorld } from './keys-world.ts';

const ANY = { expected: 'any' };
const upTo = (count) => Array.from({ length: count }, (_, at) => at);
const listing = { initial: [], apply: (list, event) => void list.push(event) };
const inPlace = { ...listing, copyState: false };
const storeOf = (client) => client.eventStore('e', { value: 'json' });

test.each([10_000, 0])('loads of a cold key share one replay (cache of %i)', async (cacheSize) => {
  const { client, store, run } = await keysWorld();
  await run(store.append('k', upTo(2_500), ANY));
  let decoded = 0;
  const value = { serialize: () => Buffer.of(), deserialize: () => ++decoded };
  const entity = client
    .eventStore('e', { value })
    .entity({ initial: 0, apply: (count) => count + 1, cacheSize });
  const loads = await run(Promise.all(upTo(50).map(() => entity.load('k'))));
  expect(loads).toEqual(Array(50).fill({ state: 2_500, version: 2_499 }));
  expect(decoded).toBe(2_500);
});

test('a load that joins a replay sees what was acknowledged before it', async () => {
  const { client, store, run } = await keysWorld();
  await run(store.append('k', [1], ANY));
  const [reading, goOn] = [Promise.withResolvers(), Promise.withResolvers()];
  const deserialize = () => reading.resolve() ?? goOn.promise;
  const entity = client
    .eventStore('e', { value: { serialize: () => Buffer.of(), deserialize } })
    .entity({ initial: 0, apply: (count) => count + 1 });
  const first = entity.load('k');
  await run(reading.promise);
  await run(store.append('k', [2], ANY));
  const second = entity.load('k');
  goOn.resolve();
  expect((await run(Promise.all([first, second]))).map(({ state }) => state)).toEqual([1, 2]);
});

test('the loads that have joined an aborted one share another replay', async () => {
  const { client, store, run } = await keysWorld();
  await run(store.append('k', [1], ANY));
  let decoded = 0;
  const value = { serialize: () => Buffer.of(), deserialize: () => ++decoded };
  const entity = client.eventStore('e', { value }).entity(listing);
  const abort = new AbortController();
  const first = entity.load('k', { signal: abort.signal }).catch(() => 'aborted');
  const loads = upTo(5).map(() => entity.load('k'));
  abort.abort();
  expect(await run(Promise.all([first, ...loads]))).toEqual([
    'aborted',
    ...Array(5).fill({ state: [1], version: 0 }),
  ]);
  expect(decoded).toBe(1);
});

test('a load whose schema hangs holds up others only for its own time', async () => {
  const { client, store, run, pass } = await keysWorld();
  await run(store.append('k', [1], ANY));
  const responses = [1, new Promise(() => {})];
  const value = { serialize: () => Buffer.of(), deserialize: () => responses.pop() };
  const entity = client.eventStore('e', { value }).entity(listing);
  void entity.load('k', { timeoutMs: 500 });
  await pass(100);
  expect((await run(entity.load('k'))).state).toEqual([1]);
});

test('a long replay copies its state only a few times', async () => {
  const { store, run } = await keysWorld();
  for (const _ of upTo(4)) await run(store.append('k', upTo(5_000), ANY));
  let copied = 0;
  const clone = (list) => {
    copied += list.length;
    return [...list];
  };
  expect((await run(store.entity({ ...listing, clone }).load('k'))).state).toHaveLength(20_000);
  expect(copied).toBeLessThan(3 * 20_000);
});

test('without copies, racing commands and loads apply each event once', async () => {
  const world = await keysWorld();
  let clones = 0;
  const options = { ...inPlace, clone: (list) => ++clones && [...list] };
  const entities = [];
  for (const _ of upTo(3)) entities.push(storeOf(await anotherClient(world)).entity(options));
  const calls = upTo(30).flatMap((n) => [
    entities[n % 3].handle('k', async (list) => [list.length]),
    entities[n % 3].load('k'),
  ]);
  await world.run(Promise.all(calls));
  const before = clones;
  for (const entity of entities) {
    await world.run(entity.handle('k', (list) => [list.length]));
    const { state, version } = await world.run(entity.load('k'));
    expect(state).toEqual(upTo(version + 1));
  }
  expect(clones).toBe(before);
  expect((await world.run(entities[0].load('other'))).state).toEqual([]);
});

test('without copies, a first command that changes the state is refused', async () => {
  const { store, run, failure } = await keysWorld();
  const entity = store.entity(inPlace);
  const changing = (list) => [list.push('own')];
  expect((await failure(entity.handle('k', changing))).message).toContain('has changed the state');
  expect(await run(entity.load('k'))).toEqual({ state: [], version: 'none' });
  expect((await run(store.entity(listing).handle('k', changing))).state).toEqual([1]);
  // The copies of this state never equal each other.
  const clone = (list) => Object.assign([...list], { own: () => {} });
  await run(store.entity({ ...inPlace, clone }).handle('other', () => ['a']));
});

test('without copies, an append that fails leaves the state alone', async () => {
  const { store, run, failure } = await keysWorld();
  const entity = store.entity({ ...inPlace, maxAttempts: 1 });
  await failure(entity.handle('k', () => store.append('k', ['rival'], ANY).then(() => ['lost'])));
  expect((await run(entity.load('k'))).state).toEqual(['rival']);
});

test('without copies, a state that apply has changed in part is built anew', async () => {
  const { store, run, failure } = await keysWorld();
  let fails = 'bad';
  const apply = (list, event) => {
    list.push(event);
    if (event === fails) throw new Error('cannot apply');
  };
  const entity = store.entity({ ...inPlace, apply });
  await run(entity.handle('k', () => ['a']));
  const error = await failure(entity.handle('k', () => ['bad']));
  expect(error).toMatchObject({ code: 'OUTCOME_UNKNOWN', cause: { record: { offset: 1 } } });
  expect((await failure(entity.load('k'))).code).toBe('SERIALIZATION_FAILED');
  fails = undefined;
  expect((await run(entity.load('k'))).state).toEqual(['a', 'bad']);
});

test('without copies, an erasure gives a new state, and a snapshot has its own version', async () => {
  const { client, store, run, pass } = await keysWorld();
  const options = { ...inPlace, snapshots: { name: 'list', every: 2, schema: 1 } };
  const entity = store.entity(options);
  await run(entity.handle('k', () => ['old']));
  await run(store.erase('k'));
  for (const event of 'abcde') await run(entity.handle('k', () => [event]));
  await pass(100);
  expect((await run(storeOf(client).entity(options).load('k'))).state).toEqual([...'abcde']);
});
