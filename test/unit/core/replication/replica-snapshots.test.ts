import { expect, test } from 'vitest';
import { ReplicaSnapshotCopy } from '../../../../src/core/replication/replica-snapshots.ts';
import { LogWorld, makeBatch } from '../log/log-world.ts';

test.for([
  { logStartOffset: -1 },
  { logStartOffset: 11 },
  { uncheckedBefore: -1 },
  { epochs: [{ epoch: 1, startOffset: -1 }] },
])('a replica snapshot with %j is refused, and the log stays', async (wrong) => {
  const world = new LogWorld(1);
  await world.start();
  await world.appendDurably(makeBatch());
  const { log } = world;
  const sound = { logStartOffset: 0, evictedTo: 10, uncheckedBefore: 0, epochs: [], files: [] };
  const copy = new ReplicaSnapshotCopy({ log, topicPartition: log.topicPartition }, 1, () => false);
  const leader = { describeSeed: async () => ({ ...sound, ...wrong }) };
  await expect(world.run(copy.run(leader))).rejects.toThrow('offsets that no log has');
  expect(log.logEndOffset).toBe(1);
});
