import { expect, test } from 'vitest';
import { clientWorld, NO_RETENTION } from '../../../support/client-world.ts';
import { atLevel } from '../../../support/older-level.ts';

const STRINGS = { key: 'string', value: 'string' };

test('a replay of a topic that has grown unrecorded ends with the newest value of each key', async () => {
  const { client, run, pass } = await atLevel(8, () => clientWorld(NO_RETENTION));
  const admin = client.admin();
  await run(admin.createTopic({ name: 'prices', partitionCount: 3 }));
  const producer = client.producer(STRINGS);
  const keys = Array.from({ length: 30 }, (_, at) => `k${at}`);
  const send = (value) =>
    run(producer.sendBatch(keys.map((key) => ({ topic: 'prices', key, value }))));
  for (let round = 0; round < 20; round++) await send('old');
  await run(admin.createPartitions([{ name: 'prices', totalCount: 6 }]));
  await pass(1_000);
  await send('new');
  const replay = client.replay('prices', STRINGS);
  void replay.caughtUp.then(() => replay.stop());
  const cache = new Map((await run(Array.fromAsync(replay))).map(({ key, value }) => [key, value]));
  expect([...cache.values()]).toEqual(keys.map(() => 'new'));
});
