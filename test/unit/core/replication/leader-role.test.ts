import { expect, test } from 'vitest';
import { leaderEpoch, nodeId, offset } from '../../../../src/base/model/ids.ts';
import { LeaderRole } from '../../../../src/core/replication/leader-role.ts';
import { LogWorld, makeBatch } from '../log/log-world.ts';

// Seed 105 of the transactions: a follower had a record of its own where the marker was, and kept
// the transaction open.
test('a follower begins anew if retention has deleted the epochs by which its last records could be compared', async () => {
  const world = new LogWorld(1);
  await world.start();
  const { log } = world;
  for (const epoch of [0, 1, 2])
    await world.appendDurably(makeBatch({ count: 2 }), leaderEpoch(epoch));
  await world.run(log.advanceLogStart(offset(3)));
  const replicas = [nodeId(1), nodeId(2)];
  const leadership = {
    leaderEpoch: leaderEpoch(2),
    replicas,
    isr: replicas,
    partitionEpoch: 0,
    minInSync: 1,
  };
  const leader = new LeaderRole(nodeId(1), leadership, log, {} as never);
  const mayContinue = (lastEpoch: number) =>
    leader.mayContinue(nodeId(2), { nextOffset: offset(3), lastEpoch: lastEpoch as never });
  expect([0, 1, -1].map(mayContinue)).toEqual([false, true, true]);
});
