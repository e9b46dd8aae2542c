import { expect, test } from 'vitest';
import { hostOf } from '../../support/server-cluster.ts';
import { TIER_SETTINGS } from '../../support/tier-world.ts';
import { tierCluster } from '../tiers/tier-cluster.ts';

test('a cluster keeps its bucket if the node that stays was down at the last renewal', async () => {
  const { servers, run, pass, fill, pointer } = await tierCluster();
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
  expect(pointer().endOffset).toBe(15);
});
