import { expect, test } from 'vitest';
import { openClient } from '../../../src/client/client.ts';
import { hostOf, ServerCluster } from '../../support/server-cluster.ts';

test('offsets of healthy partitions are returned though the last question about an offline one gets no answer', async () => {
  const cluster = await ServerCluster.started(1);
  const ports = { env: cluster.clients.env, transport: cluster.transport };
  const client = await cluster.run(openClient({ brokers: [`${hostOf(1)}:9095`] }, ports));
  const admin = client.admin();
  await cluster.run(admin.createTopic({ name: 't', partitionCount: 3, replicationFactor: 1 }));
  await cluster.stop(3);
  await cluster.pass(3_000);
  const asked = [0, 1, 2].map((partition) => ({ topic: 't', partition, at: 'latest' }));
  await cluster.run(admin.listOffsets(asked, { timeoutMs: 2_000 }));
  cluster.scheduler.after(500, () => {
    for (const id of [1, 2]) cluster.wires.cut('clients', hostOf(id));
  });
  const found = await cluster.run(admin.listOffsets(asked, { timeoutMs: 3_000 }));
  expect(found.flatMap(({ error }) => error?.code ?? [])).toEqual(['LEADER_NOT_AVAILABLE']);
});
