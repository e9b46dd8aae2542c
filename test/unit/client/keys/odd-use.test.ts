import { expect, test } from 'vitest';
import { anotherClient } from '../../../support/client-world.ts';
import { keysWorld } from './keys-world.ts';

const ANY = { expected: 'any' };

test('a state that has one object in two places is the same from the cache and from the log', async () => {
  const world = await keysWorld();
  const counting = {
    initial: { byId: {}, list: [] },
    apply({ byId, list }, id) {
      if (id in byId) return void byId[id].count++;
      byId[id] = { count: 0 };
      list.push(byId[id]);
    },
    snapshots: { every: 2, schema: 1 },
  };
  const entity = world.store.entity(counting);
  for (const _ of [1, 2, 3]) await world.run(entity.handle('k', () => ['a']));
  const other = (await anotherClient(world)).eventStore('e', { value: 'json' }).entity(counting);
  for (const each of [entity, other])
    expect((await world.run(each.load('k'))).state.list).toEqual([{ count: 2 }]);
  expect(world.warnings()).toEqual(['a snapshot could not be saved']);
});

test('a value that cannot be read fails only its key in a view, until it is replaced', async () => {
  const { client, run } = await keysWorld();
  const [raw, table] = [client.table('t'), client.table('t', { value: 'json' })];
  await run(Promise.all([raw.put('a', 'oops'), table.put('b', 1)]));
  const view = await run(table.view());
  expect(view.get('b').value).toBe(1);
  expect(() => view.get('a')).toThrow('cannot be read');
  expect(() => [...view]).toThrow('cannot be read');
  await run(view.reached(await run(table.put('a', 3))));
  expect([...view].map(({ value }) => value)).toEqual([3, 1]);
});

test('a subscriber and a reader learn of an erasure', async () => {
  const { store, run } = await keysWorld();
  await run(store.append('k', Array(1_500).fill('old'), ANY));
  const erased: number[] = [];
  const onErase = (version: number) => void erased.push(version);
  const subscription = store.subscribe('k', { after: 1_499, onErase });
  const reading = store.read('k');
  await run(reading.next());
  await run(store.erase('k'));
  await run(store.append('k', ['new'], ANY));
  expect((await run(subscription.next())).value).toMatchObject({ value: 'new' });
  await run(store.append('k', ['newer'], ANY));
  await run(subscription.next());
  expect(erased).toEqual([1_500]);
  await expect(run(Array.fromAsync(reading))).rejects.toThrow('erased during the read');
});

test('a call that would store something else than was meant is refused', async () => {
  const { client, store, run, values } = await keysWorld();
  const table = client.table('t', { value: 'json' });
  await run(table.put('a', 1, { id: 'one' }));
  const forgetful = store.entity({ initial: 0, apply: (sum, event) => void (sum + event) });
  const calls = {
    'is a promise': () => store.append('k', [Promise.resolve(1)], ANY),
    'must not be NaN': () => store.append('k', [Number.NaN], ANY),
    'not valid Unicode': () => store.append('\ud800', [1], ANY),
    'not the BigInt 0': () => store.append('k', [1], { expected: 0n }),
    'return the new state': () => forgetful.handle('k', () => [1]),
    'must be an object, not 0': () => table.put('a', 2, 0),
    'belongs to an earlier `put`': () => table.delete('a', { id: 'one' }),
  };
  for (const [message, call] of Object.entries(calls))
    await expect(run(call())).rejects.toThrow(message);
  expect([await values(store.read('k')), (await run(table.get('a'))).value]).toEqual([[], 1]);
});
