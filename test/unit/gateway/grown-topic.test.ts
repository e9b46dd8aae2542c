import { expect, test } from 'vitest';
import { fillAndGrow } from '../../support/grown-topic.ts';
import { gatewayWorld } from './gateway-world.ts';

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
