import { expect, test } from 'vitest';
import { anotherClient } from '../../../support/client-world.ts';
import { backupWorld } from './backup-world.ts';

/** The events of the keys a and b are dead letters. */
async function withDeadLetters() {
  const world = await backupWorld();
  const { run, admin, client } = world;
  await run(admin.createEventStore('s', { snapshots: true }));
  await run(admin.createQueue('q', { topics: ['s'] }));
  void client.queue('q').run((job) => job.value !== null && job.reject('no'));
  const append = (key: string) =>
    run(client.eventStore('s').append(key, [key], { expected: 'any' })).then(() => world.pass(500));
  for (const key of ['a', 'b']) await append(key);
  return { world, append };
}

async function lettersAfterErasing(world, store: string, key: string) {
  await world.run((await anotherClient(world)).eventStore(store).erase(key, { ifFinished: false }));
  world.cluster.servers.node(1).machine.clock.jumpWall(86_400_000);
  await world.pass(60_000);
  return await world.cluster.values('q.dead-letters');
}

test('a store that is restored under its name inherits dead letters and a table, and a copy neither', async () => {
  const { world, append } = await withDeadLetters();
  await world.backUp();
  for (const key of ['a', 'a', 'a']) await append(key);
  await world.restore({ topic: 's', as: 'copy' });
  expect(await lettersAfterErasing(world, 'copy', 'a')).toHaveLength(5);
  await world.run(world.admin.deleteTopic('s', { purge: true }));
  await world.restore({ topic: 's' });
  expect(await lettersAfterErasing(world, 's', 'a')).toEqual(['b']);
  const tables = await world.run(world.admin.describeTopics(['s.snapshots', 'copy.snapshots']));
  expect(tables.map(({ keyIndex }) => keyIndex)).toEqual(['table', undefined]);
});

test('dead letters with gaps are restored, and erasures in the new cluster reach them', async () => {
  const { world } = await withDeadLetters();
  expect(await lettersAfterErasing(world, 's', 'b')).toEqual(['a']);
  await world.backUp();
  const other = await world.another();
  await other.restore();
  expect(await other.cluster.values('q.dead-letters')).toEqual(['a']);
  expect(await lettersAfterErasing(other, 's', 'a')).toEqual([]);
  expect((await other.run(other.admin.describeQueue('q'))).dead).toBe(0);
});

test('a restore of dead letters warns if their store is gone, and with it what was erased', async () => {
  const { world } = await withDeadLetters();
  await world.backUp();
  await world.restore({ topic: 'q.dead-letters', as: 'first' });
  expect(world.warnings).toEqual([]);
  await world.run(world.admin.deleteTopic('s', { purge: true }));
  await world.restore({ topic: 'q.dead-letters', as: 'second' });
  expect(world.warnings).toEqual([expect.stringContaining('may have erased events of s,')]);
});

test('a restored store knows the id of an erased append as long as the original, without its data', async () => {
  const world = await backupWorld();
  const { run, client, cluster } = world;
  const register = (topic: string) =>
    run(
      client.eventStore(topic).append('a', ['SECRET', 'SECRET'], {
        expected: 'any',
        id: 'first',
        headers: { who: 'SECRET' },
      }),
    );
  await run(world.admin.createEventStore('s'));
  await register('s');
  await run(client.eventStore('s').erase('a', { ifFinished: false }));
  await world.backUp();
  await world.restore({ topic: 's', as: 'copy' });
  const records = await run(
    Array.fromAsync(client.consumer({ topics: ['copy'], from: 'earliest', until: 'end' })),
  );
  expect(records.map(({ value, headers }) => `${value} ${headers.map(({ key }) => key)}`)).toEqual(
    Array(2).fill('null varve-erase,varve-id'),
  );
  for (const topic of ['s', 'copy'])
    expect(await register(topic)).toMatchObject({ duplicate: true, version: 1 });
  cluster.servers.node(1).machine.clock.jumpWall(600_000);
  for (const topic of ['s', 'copy']) expect((await register(topic)).duplicate).toBe(false);
});
