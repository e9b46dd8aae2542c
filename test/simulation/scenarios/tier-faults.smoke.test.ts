import { expect, test } from 'vitest';
import { hostOf } from '../../support/server-cluster.ts';
import { TIER_SETTINGS } from '../../support/tier-world.ts';
import { Explorer } from '../crash-states/explorer.ts';
import { tierScripts } from '../crash-states/tier-scripts.ts';
import { NODES, tierCluster } from '../tiers/tier-cluster.ts';

test('a cluster keeps its bucket if the node that stays was down at the last renewal', async () => {
  const { servers, run, pass, fill, pointer, until } = await tierCluster();
  servers.crash(3);
  await pass(5_000);
  for (const id of [1, 2]) servers.crash(id);
  const addresses = [`${hostOf(1)}:9193`, `${hostOf(2)}:9193`, `${hostOf(3)}:9093`];
  const voters = addresses.map((address, at) => `${at + 1}@${address}`).join();
  const settings = { ...TIER_SETTINGS, 'controller.quorum.voters': voters };
  await run(
    Promise.all(
      addresses.map((address, at) =>
        servers.start(at + 1, { ...settings, 'peer.listener': address }),
      ),
    ),
  );
  await fill(20);
  await until(() => pointer().endOffset >= 15);
  expect(pointer().endOffset).toBe(15);
});

test('a copy of two nodes does not take the third of the original for one that has stayed', async () => {
  const { servers, fill, pass, bucket, startCopies } = await tierCluster();
  await fill(20);
  for (const id of NODES) servers.crash(id);
  await pass(100);
  const objects = bucket.names();
  await startCopies([1, 2], { 'broker.session.timeout.ms': '9s' });
  await pass(25_000);
  expect(bucket.names()).toEqual(objects);
});

test('a leader that cannot read a file of its seed says so, and the follower asks again', async () => {
  const { servers, fill, start, until, replica } = await tierCluster();
  servers.crash(3);
  await fill(20);
  servers
    .node(1)
    .machine.disk.plan({ operation: 'read', path: /\.producers$/, code: 'EIO', times: 5 });
  await start(3);
  await until(() => replica(3).log.logEndOffset === 20);
  expect(servers.errors).toEqual([]);
});

test('a log that is emptied below its first segment survives a second crash', async () => {
  const explorer = new Explorer({ seed: 1, mostWays: [3, 0], samples: 1 });
  await explorer.explore(tierScripts.find(({ name }) => name.endsWith('that has evicted')));
  expect(explorer.totals.states).toBeGreaterThan(200);
});
