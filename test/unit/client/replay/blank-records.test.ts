import { expect, test } from 'vitest';
import { queueWorld } from '../../../support/queue-world.ts';

test('a plain tombstone in a store erases nothing, for a projection as for an entity', async () => {
  const { run, admin, client, send } = await queueWorld();
  await run(admin.createEventStore('s', { configs: { 'allowed.writes': 'all' } }));
  const store = client.eventStore('s', { value: 'json' });
  await run(store.append('a', [1], { expected: 'any' }));
  await send([null], { topic: 's', key: 'a' });
  await send([2, null], { topic: 's', key: 'a' });
  await run(store.erase('b'));
  const projection = client.projection('s', {
    value: 'json',
    initial: [],
    apply: (values, { value }) => [...values, value],
  });
  await run(projection.caughtUp);
  expect(projection.state).toEqual([1, 2, null]);
  const entity = store.entity({ initial: [], apply: (events, event) => [...events, event] });
  expect((await run(entity.load('a'))).state).toEqual([1, 2]);
});

test('an event that is read as null is still an event', async () => {
  const { run, admin, client } = await queueWorld();
  await run(admin.createEventStore('s'));
  const store = client.eventStore('s', { value: 'string' });
  await run(store.append('a', ['null'], { expected: 'any' }));
  await run(store.append('a', ['1', 'null'], { expected: 'any' }));
  const projection = client.projection('s', {
    value: 'json',
    initial: [],
    apply: (values, { value }) => [...values, value],
  });
  await run(projection.caughtUp);
  expect(projection.state).toEqual([null, 1, null]);
});
