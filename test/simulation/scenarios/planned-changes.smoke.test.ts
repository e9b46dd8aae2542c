import { expect, test } from 'vitest';
import { PARTITION, REPLICAS, written } from './one-partition.ts';

/** Producers that are not idempotent show each stored batch that is refused: it comes twice, or fails. */
async function whileProducing(change) {
  const world = await written();
  const { cluster, client } = world;
  for (const id of REPLICAS) {
    const slow = { operation: 'sync', path: /\.log$|commit-journal/, delayMs: 30, times: Infinity };
    cluster.node(id).machine.disk.plan(slow);
  }
  const acknowledged = [];
  let isOver = false;
  const loops = ['a', 'b', 'c', 'd'].map(async (name) => {
    const producer = client.producer({ value: 'string', idempotent: false });
    for (let count = 0; !isOver; count++) {
      await producer.send({ topic: 't', value: `<${name}${count}>` });
      acknowledged.push(`${name}${count}`);
    }
  });
  const done = Promise.allSettled(loops);
  await cluster.pass(200);
  await change(world);
  await cluster.pass(500);
  isOver = true;
  expect((await cluster.run(done)).filter(({ reason }) => reason)).toEqual([]);
  expect(world.cluster.node(1).server && world.replica(1)?.isLed).toBeFalsy();
  expect((await world.values()).toSorted()).toEqual([...acknowledged, 'first'].sort());
  return world;
}

test('an election of the preferred leader refuses no batch that stays', async () => {
  await whileProducing(async ({ cluster, admin, move }) => {
    await move(2, 3, 1);
    await cluster.run(admin.electLeaders([PARTITION]));
  });
});

test('nor does a move away from the leader, whose replica then goes', async () => {
  const { replica } = await whileProducing(({ move }) => move(2, 3));
  expect(replica(1)).toBeUndefined();
});

test('nor does a graceful stop', async () => {
  await whileProducing(({ cluster }) => cluster.stop(1));
});
