import { expect, test } from 'vitest';
import { MarkerSender } from '../../../../../src/core/broker/transactions/marker-sender.ts';
import { simulatedEnv } from '../../../../simulation/env/simulated-env.ts';

const ledBy = (leader) => ({
  topics: new Map([['id', { partitions: [{ leader, leaderEpoch: leader }] }]]),
});

test('a refused marker backs off, and goes to a new leader without that pause', async () => {
  const { env, scheduler } = simulatedEnv({ seed: 1 });
  let image = ledBy(1);
  const asked = [];
  const sender = new MarkerSender({
    ...env,
    background() {},
    image: () => image,
    at: (nodeId) => ({
      async writeMarkers() {
        asked.push(nodeId);
        return { markers: [{ error: { name: 'NOT_LEADER_OR_FOLLOWER' } }] };
      },
    }),
  });
  const ending = { status: 'PrepareCommit', topics: [{ topicId: 'id', partitions: [0] }] };
  void sender.send(ending, 0, new AbortController().signal);
  await scheduler.run(10_000);
  expect(asked.splice(0).length).toBeLessThan(50);
  image = ledBy(2);
  sender.follow();
  await scheduler.run(10_014);
  expect(asked).toEqual([2, 2]);
});
