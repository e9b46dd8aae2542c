import { expect, test, vi } from 'vitest';
import { ShardHost } from '../../../../src/core/coordinator/shard-host.ts';
import { clientWorld } from '../../../support/client-world.ts';

const lists = [
  ['listGroups', { groups: [{ groupId: 'g' }] }],
  ['listTransactions', { transactions: [{ transactionalId: 'x' }] }],
] as const;
const NOTHING = { lacksCoordinator: false, listedPartitions: [] };

async function setUp(method: (typeof lists)[number][0]) {
  const { cluster, client, run } = await clientWorld();
  const admin = client.admin();
  await cluster.addTopic('t');
  await run(admin.resetGroupOffsets('g', [{ topic: 't', to: 'latest' }]));
  const producer = client.producer({ transactionalId: 'x' });
  await run(producer.transaction((tx) => tx.send({ topic: 't', value: 'a' })));
  return () => run(admin[method]());
}

test.each(lists)('%s asks again after a gap, and then reports it', async (method, all) => {
  const list = await setUp(method);
  // As at a broker that has not heard of its election.
  const gap = { ...NOTHING, partitionCount: 1 };
  using shards = vi.spyOn(ShardHost.prototype, 'all').mockResolvedValueOnce([]);
  using coverage = vi.spyOn(ShardHost.prototype, 'coverage').mockReturnValueOnce(gap);
  expect(await list()).toMatchObject({ ...all, errors: [] });
  shards.mockResolvedValue([]);
  coverage.mockReturnValue(gap);
  expect((await list()).errors).toMatchObject([{ code: 'COORDINATOR_NOT_AVAILABLE' }]);
});
