import { expect, test } from 'vitest';
import { FlapDamping } from '../../../../../src/core/controller/brokers/flap-damping.ts';
import { ClusterMetadata } from '../../../../support/cluster-metadata.ts';

test('a broker waits twice as long after each fence, until it restarts or has been quiet', () => {
  const cluster = ClusterMetadata.formed();
  cluster.register(1, 'first');
  const damping = new FlapDamping(10_000);
  let nowMs = 0;
  const follow = (change) => {
    const before = cluster.image;
    change();
    damping.follow(before, cluster.image, nowMs);
  };
  /** Seconds from its return until it may lead. */
  const stall = () => {
    for (const state of ['fenced', 'unfenced']) {
      const { nodeId, brokerEpoch } = cluster.broker(1);
      follow(() => cluster.write([{ type: 'broker-change', nodeId, brokerEpoch, state }]));
    }
    const fromMs = nowMs;
    while (!damping.mayLead(1, nowMs)) nowMs += 1_000;
    return (nowMs - fromMs) / 1_000;
  };
  expect(Array.from({ length: 9 }, stall)).toEqual([0, 10, 20, 40, 80, 160, 320, 600, 600]);
  nowMs += 3_600_000;
  expect([stall(), stall()]).toEqual([0, 10]);
  follow(() => cluster.register(1, 'second'));
  expect(stall()).toBe(0);
});
