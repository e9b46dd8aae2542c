import { expect, test } from 'vitest';
import { partitionForKey } from '../../../../src/client/producer/partitioner.ts';
import { topicByName } from '../../../../src/core/metadata/image.ts';
import { fillAndGrow, KEYS, STRINGS } from '../../../support/grown-topic.ts';
import { bytes, gatewayWorld } from './gateway-world.ts';

test.each(['read', 'consume'])('%s gives each key of a grown topic in order', async (call) => {
  const world = await gatewayWorld();
  await world.run(world.admin.deleteTopic('t', { purge: true }));
  const { expectOrder } = await fillAndGrow(world, world.root, [3, 4, 6]);
  const seen = [];
  for (let cursor = '', hasMore = true; hasMore;) {
    const response = await world.ask(call, {
      cursor,
      limit: 40,
      waitMs: call === 'read' ? 0 : 3_000,
    });
    seen.push(...response.records);
    [cursor, hasMore] = [response.cursor, response.records.length > 0];
  }
  expect(seen).toHaveLength(720);
  expectOrder(seen.map(({ key, value }) => ({ key: Buffer.from(key), value: Buffer.from(value) })));
});

test.each([true, false])(
  'sends that meet a growth store each key once, in one partition (ids: %s)',
  async (hasIds) => {
    const { admin, root, env, begin, run, pass, cluster } = await gatewayWorld();
    const sleep = (ms) => new Promise((resolve) => env.timers.after(ms, resolve));
    for (const delayMs of [20, 23, 26, 29]) {
      const topic = `after-${delayMs}`;
      await run(admin.createTopic({ name: topic, partitionCount: 3 }));
      await pass(200);
      let [sent, isGrown] = [0, false];
      const senders = [1, 2, 3, 1, 2, 3].map(async (node, sender) => {
        let id = hasIds ? (await begin('send', { topic, node })).nextId : '';
        for (let round = 0; !isGrown; round++, sent += KEYS.length) {
          const records = KEYS.map((key) => ({
            key: bytes(`${key}.${sender}`),
            value: bytes(round),
          }));
          const send = () => begin('send', { topic, node, id, records });
          const { positions, nextId } = await send();
          if (hasIds) expect((await send()).positions).toEqual(positions);
          id = nextId;
        }
      });
      await run(
        sleep(delayMs).then(() => admin.createPartitions([{ name: topic, totalCount: 4 }])),
      );
      await pass(50);
      isGrown = true;
      await run(Promise.all(senders));
      const seen = await run(
        Array.fromAsync(root.consumer({ topics: [topic], until: 'end', ...STRINGS })),
      );
      expect(seen).toHaveLength(sent);
      const { image } = cluster.servers.node(1).server.broker.services.replicas;
      const [{ ends }] = topicByName(image, topic).growths;
      const misplaced = seen.filter(
        ({ key, partition, offset }) =>
          partition !== partitionForKey(key, offset < ends[partition] ? 3 : 4),
      );
      expect(misplaced).toEqual([]);
    }
  },
);
