import { expect, test } from 'vitest';
import { adminMethods } from '../../../../src/base/rpc/api/services.ts';
import type { OffsetAnswer } from '../../../../src/base/rpc/generated/varve/v1/admin.ts';
import { BrokerChannels } from '../../../../src/client/cluster/broker-channels.ts';
import { ClusterMetadata } from '../../../../src/client/cluster/cluster-metadata.ts';
import { LeaderCalls } from '../../../../src/client/cluster/leader-calls.ts';
import { brokerWorld } from '../../../support/client-world.ts';

const three = [2, 0, 1].map((partition) => ({ topic: 'orders', partition }));

/** Three nodes, of which each leads one partition of `orders`; asks for the ends of all. */
async function setUp() {
  const world = await brokerWorld({ nodes: 3 });
  const { cluster, env, wire } = world;
  await cluster.addTopic('orders', 3);
  for (const { partition } of three) await cluster.fill('orders', partition, partition);
  const settings = { bootstrap: cluster.addresses, tls: undefined };
  const channels = new BrokerChannels(settings, env, wire);
  const metadata = new ClusterMetadata({ requestTimeoutMs: 2000, maxAgeMs: 60_000 }, env, channels);
  const leaders = new LeaderCalls(env, channels, metadata);
  const asked: number[] = [];
  wire.onCall = (method, nodeId) => {
    if (method === 'ListOffsets') asked.push(nodeId);
  };
  const ends = async (timeoutMs = 20_000, items = three): Promise<number[]> => {
    const responses = await leaders.call(items, {
      method: adminMethods.listOffsets,
      requestOf: (some) => ({
        partitions: some.map((each) => ({ ...each, latest: true })),
        readCommitted: false,
      }),
      isFinal: ({ error }: OffsetAnswer, { isLate }) => isLate || error === undefined,
      timeoutMs,
    });
    return responses.map(({ error, offset }) => (error === undefined ? offset : -7));
  };
  return { ...world, metadata, asked, ends };
}

test('each leader is asked for its own, and answers come in the order of the partitions', async () => {
  const { metadata, asked, run, ends } = await setUp();
  await run(metadata.refresh('orders'));
  expect(await run(ends())).toEqual([2, 0, 1]);
  expect(asked.toSorted()).toEqual([1, 2, 3]);
});

test('many partitions are asked for in parts that a broker takes', async () => {
  const { metadata, asked, run, ends } = await setUp();
  await run(metadata.refresh('orders'));
  const wide = Array(2_001).fill(three).flat();
  expect(await run(ends(20_000, wide))).toEqual(wide.map(({ partition }) => partition));
  expect(asked.toSorted()).toEqual([1, 1, 1, 2, 2, 2, 3, 3, 3]);
});

test('leaders that are not known are learned from the first answer', async () => {
  const { asked, run, ends } = await setUp();
  expect(await run(ends())).toEqual([2, 0, 1]);
  expect(asked.slice(1).toSorted()).toEqual([2, 3]);
});

test('who leads no more is not asked again', async () => {
  const { cluster, metadata, run, ends } = await setUp();
  await run(metadata.refresh('orders'));
  await cluster.move('orders', 0, 3);
  expect(await run(ends())).toEqual([2, 0, 1]);
});

test('a leader that is gone is waited for, or for its successor', async () => {
  const { cluster, metadata, run, ends } = await setUp();
  await cluster.move('orders', 1, 2, 1, 3);
  await run(metadata.refresh('orders'));
  await cluster.killNode(2);
  expect(await run(ends())).toEqual([2, 0, 1]);
});

test('when the time is up the last answer counts', async () => {
  const { cluster, metadata, run, ends, pass } = await setUp();
  await cluster.killNode(2);
  await pass(2000);
  await run(metadata.refresh('orders'));
  expect(await run(ends(1000))).toEqual([2, 0, -7]);
});
