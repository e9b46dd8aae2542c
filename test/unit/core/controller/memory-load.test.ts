import { expect, test } from 'vitest';
import { MemoryLoad } from '../../../../src/core/controller/memory-load.ts';
import { replicaCounts } from '../../../../src/core/metadata/replica-counts.ts';
import { clientWorld } from '../../../support/client-world.ts';

test('the load follows topics and queues, also back to an earlier image', async () => {
  const { client, cluster, run } = await clientWorld();
  const admin = client.admin();
  const steps = [
    [() => admin.createTopic({ name: 't', partitionCount: 3 }), 0],
    [() => admin.createQueue('a', { topics: ['t'] }), 4],
    [() => admin.createQueue('b', { topics: ['t'] }), 8],
    [() => admin.deleteQueue('a'), 4],
    [() => admin.deleteTopic('t', { force: true }), 1],
    [() => admin.createTopic({ name: 't', partitionCount: 5 }), 6],
  ];
  const seen = [];
  for (const [step, partitions] of steps) {
    await run(step());
    seen.push([cluster.servers.node(1).server.broker.services.metadata.image, partitions]);
  }
  const load = new MemoryLoad();
  for (const [image, queuePartitions] of [...seen, seen[2], seen[5], ...seen.toReversed()]) {
    const { replicas, ...rest } = load.of(image);
    expect([replicas, rest.queuePartitions]).toEqual([replicaCounts(image), queuePartitions]);
  }
});
