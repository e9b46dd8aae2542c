import { expect, test } from 'vitest';
import { queueWorld } from '../../../support/queue-world.ts';

async function world() {
  const { run, admin, client } = await queueWorld();
  await run(admin.createEventStore('s', { configs: { 'allowed.writes': 'all' } }));
  const [producer, store] = [client.producer(), client.eventStore('s', { value: 'json' })];
  const entity = store.entity({ initial: 0, apply: (sum, event) => sum + event });
  return {
    append: (events, id) => run(store.append('k', events, { expected: 'any', id })),
    copy: (value, id) =>
      run(producer.send({ topic: 's', key: 'k', value, headers: id ? { 'varve-id': id } : {} })),
    repeat: async (id) => (await run(entity.handle('k', () => [9], { id }))).stored,
  };
}

test('a repeated command gets all events of an append that a copy has split', async () => {
  const { copy, repeat } = await world();
  await copy('1', 'a');
  await copy('2');
  await copy('3', 'b');
  expect([await repeat('a'), await repeat('b')]).toEqual([[1, 2], [3]]);
});

test("a producer's record and an append are not taken for parts of each other", async () => {
  const { append, copy, repeat } = await world();
  await append([1], 'a');
  await copy('2');
  await copy('3', 'b');
  await append([4], 'c');
  expect([await repeat('a'), await repeat('b')]).toEqual([[1], [3]]);
});
