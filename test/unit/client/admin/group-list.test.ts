import { expect, test, vi } from 'vitest';
import { ShardHost } from '../../../../src/coordinator/shard-host.ts';
import { clientWorld } from '../../../support/client-world.ts';

test('a list that no coordinator has covered is asked for again, and then has an error', async () => {
  const { cluster, client, run } = await clientWorld();
  const admin = client.admin();
  await cluster.addTopic('t');
  await run(admin.resetGroupOffsets('g', [{ topic: 't', to: 'latest' }]));
  // As at a broker that has not heard of its election.
  using shards = vi.spyOn(ShardHost.prototype, 'all').mockResolvedValueOnce([]);
  using indexes = vi.spyOn(ShardHost.prototype, 'ledIndexes').mockReturnValueOnce([]);
  expect(await run(admin.listGroups())).toMatchObject({ groups: [{ groupId: 'g' }], errors: [] });
  shards.mockResolvedValue([]);
  indexes.mockReturnValue([]);
  expect((await run(admin.listGroups())).errors).toMatchObject([
    { code: 'COORDINATOR_NOT_AVAILABLE' },
  ]);
});
