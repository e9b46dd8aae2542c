import { expect, test } from 'vitest';
import { erasureWorld } from './erasure-world.ts';

/** The store `e` and its table have different numbers of partitions. */
async function snapshotWorld(nodes = 1) {
  const world = await erasureWorld({}, nodes);
  const { run, pass, admin, client, cluster } = world;
  await run(
    admin.createEventStore('e', { partitionCount: 3, configs: { 'allowed.writes': 'all' } }),
  );
  await run(admin.createTable('e.snapshots', { configs: { 'allowed.writes': 'all' } }));
  const entity = client.eventStore('e', { value: 'json' }).entity({
    initial: '',
    apply: (state, event) => `${state}${event}`,
    snapshots: { every: 1, schema: 1 },
  });
  const producer = client.producer();
  await pass(1_000);
  return {
    ...world,
    async handle(key: string, event: string) {
      await run(entity.handle(key, () => [event]));
      await pass(200);
    },
    mark: (key: string) =>
      run(producer.send({ topic: 'e', key, value: null, headers: { 'varve-erase': '' } })),
    async states() {
      await world.passDeadline();
      await world.passDeadline();
      return (await cluster.values('e.snapshots')).map((value) => JSON.parse(`${value}`).state);
    },
  };
}

test("a producer's marker erases the snapshot on all replicas, and spares later ones", async () => {
  const { handle, mark, states, secretFiles } = await snapshotWorld(3);
  await handle('other', 'other key');
  for (const key of 'abc') {
    await handle(key, 'SECRET');
    await mark(key);
  }
  await handle('c', 'later');
  expect(await states()).toEqual(['other key', 'later', undefined, undefined]);
  for (const id of [1, 2, 3]) expect(await secretFiles(id)).toEqual([]);
});

test('it erases a snapshot that was copied from another store, and no other kind of value', async () => {
  const { run, client, mark, states } = await snapshotWorld();
  const copied = { topicId: 'x'.repeat(22), schema: 1, version: 99, state: 'copied' };
  const producer = client.producer({ value: 'json' });
  for (const [key, value] of Object.entries({ a: copied, b: copied, c: { state: 'plain' } }))
    await run(producer.send({ topic: 'e.snapshots', key, value }));
  await mark('a');
  await mark('c');
  expect(await states()).toEqual(['copied', 'plain', undefined]);
});
