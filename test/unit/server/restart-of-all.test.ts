import { expect, test } from 'vitest';
import { ServerCluster } from '../../support/server-cluster.ts';

test('nodes that start together elect a leader without waiting for the election timeout', async () => {
  const cluster = await ServerCluster.started(1);
  const settings = { 'controller.quorum.election.timeout.ms': '60000' };
  for (const id of [1, 2, 3]) cluster.crash(id, 'power');
  for (const id of [1, 2, 3]) cluster.start(id, settings);
  await cluster.pass(50_000);
  expect([1, 2, 3].filter((id) => cluster.node(id).server !== undefined)).toEqual([1, 2, 3]);
});
