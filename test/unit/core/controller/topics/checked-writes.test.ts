import { expect, test } from 'vitest';
import { atLevel, upgrade } from '../../../../support/older-level.ts';
import { queueWorld } from '../../../../support/queue-world.ts';

test.each(['createEventStore', 'createTable'])(
  'a topic of %s refuses producers, unless it asks for them or is older than the upgrade',
  async (create) => {
    const world = await atLevel(8, () => queueWorld());
    const { run, admin, send } = world;
    await run(admin[create]('old'));
    await upgrade(world);
    await run(admin[create]('old'));
    await run(admin[create]('open', { configs: { 'allowed.writes': 'all' } }));
    await run(admin[create]('new'));
    for (const topic of ['old', 'open']) await send([1], { topic, key: 'a' });
    await expect(send([1], { topic: 'new', key: 'a' })).rejects.toThrow('allowed.writes=appends');
  },
);
