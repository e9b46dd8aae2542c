import { expect, test } from 'vitest';
import { anotherClient } from '../../../support/client-world.ts';
import { MemoryDatabase } from '../../../support/memory-database.ts';
import { groupWorld } from './group-world.ts';

test('the clientId of connect begins the member id of a projection', async () => {
  const world = await groupWorld();
  const { store } = new MemoryDatabase(world.env.timers);
  for (const clientId of ['blue', 'green']) {
    const client = await anotherClient(world, { clientId });
    client.databaseProjection('t', { name: 'totals', store, clear() {}, write() {} });
  }
  await world.run(world.sleep(5_000));
  const { members } = await world.run(world.admin.describeGroup('totals.projection'));
  // Instances recognise each other by their equal client ids.
  expect(members).toMatchObject([
    { memberId: expect.stringMatching(/^blue-/), clientId: 'varve-projection-t' },
    { memberId: expect.stringMatching(/^green-/), clientId: 'varve-projection-t' },
  ]);
});
