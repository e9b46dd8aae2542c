import { expect, test } from 'vitest';
import { anotherClient } from '../../../support/client-world.ts';
import { keysWorld } from './keys-world.ts';

const ANY = { expected: 'any' };
const listing = {
  initial: [],
  apply: (list, event) => void list.push(event),
  snapshots: { every: 2, schema: 1 },
};

async function open() {
  const world = await keysWorld();
  const snapshots = world.client.table('e.snapshots', { value: 'string' });
  const snapshot = async () => (await world.run(snapshots.get('k'))).value;
  const pass = (ms) => world.run(new Promise((resolve) => world.env.timers.after(ms, resolve)));
  return { ...world, snapshot, pass };
}

test('an erased key has no events, no cached state and no snapshot, and begins again', async () => {
  const world = await open();
  const { store, run, values } = world;
  const entity = store.entity(listing);
  await run(entity.handle('k', () => ['secret', 'secret']));
  await run(store.append('other', ['stays'], ANY));
  await world.pass(100);
  expect(await world.snapshot()).toContain('secret');
  const subscription = store.subscribe('k', { after: 1 });
  const next = subscription.next();
  const eraser = (await anotherClient(world)).eventStore('e', { value: 'json' });
  await expect(run(eraser.erase('k', { expected: 0 }))).rejects.toMatchObject({
    code: 'VERSION_CONFLICT',
  });
  const { version } = await run(eraser.erase('k'));
  expect(await world.snapshot()).toBe('{}');
  expect([await values(store.read('k')), await values(store.read('other'))]).toEqual([
    [],
    ['stays'],
  ]);
  expect(await run(entity.load('k'))).toEqual({ state: [], version });
  expect((await run(entity.handle('k', (list) => [list.length]))).state).toEqual([0]);
  expect((await run(next)).value).toMatchObject({ value: 0, offset: version + 1 });
  expect((await run(eraser.entity(listing).load('k'))).state).toEqual([0]);
  expect(world.warnings()).toEqual([]);
});

test('a snapshot that is saved beside an erasure never brings the events back', async () => {
  for (let delayMs = 0; delayMs < 12; delayMs += 0.25) {
    const world = await open();
    const { store, run } = world;
    const eraser = (await anotherClient(world)).eventStore('e', { value: 'json' });
    await run(store.append('k', ['secret', 'secret'], ANY));
    await run(eraser.erase('other'));
    const later = (ms) => new Promise((resolve) => world.env.timers.after(ms, resolve));
    const loaded = later(4).then(() => store.entity(listing).load('k'));
    await run(Promise.all([loaded, later(delayMs).then(() => eraser.erase('k'))]));
    await world.pass(200);
    expect(await world.snapshot(), `after ${delayMs} ms`).toBe('{}');
  }
});

test('a store without snapshots erases, too', async () => {
  const { client, run, values } = await open();
  await run(client.admin().createEventStore('plain'));
  const store = client.eventStore('plain', { value: 'json' });
  await run(store.append('k', [1], ANY));
  expect((await run(store.erase('k'))).version).toBe(1);
  expect(await values(store.read('k'))).toEqual([]);
});
