import { expect, test } from 'vitest';
import { LogWorld, makeBatch, orders } from '../log-world.ts';

const lossy = (world) => [...world.directory.lossyTopics];

/** A log with a record that counts and is not fsynced. */
async function unsynced() {
  const world = new LogWorld(1);
  world.topicConfig = { ...world.topicConfig, durability: 'replicated' };
  await world.start();
  await world.appendDurably(makeBatch());
  return world;
}

test('after a crash a topic may lack records if they counted before they were fsynced, however young it is', async () => {
  const world = await unsynced();
  await world.crashAndOpen('power');
  expect(lossy(world)).toEqual([orders]);
});

test('a topic that is fsynced lacks nothing after a crash, nor does one that was closed in order', async () => {
  const durable = new LogWorld(1);
  await durable.start();
  await durable.appendDurably(makeBatch());
  await durable.crashAndOpen('power');
  expect(lossy(durable)).toEqual([]);
  const closed = await unsynced();
  await closed.restartCleanly();
  expect(lossy(closed)).toEqual([]);
});

test('a topic that becomes durable may lack records until all that it has is fsynced', async () => {
  const world = await unsynced();
  const { topicConfig } = world;
  world.topicConfig = { ...topicConfig, durability: 'durable' };
  world.machine.disk.plan({ operation: 'sync', path: /\.log$/, delayMs: 5_000 });
  world.log.updateConfig(world.topicConfig);
  await world.settle(4_000);
  await world.crashAndOpen('power');
  expect(lossy(world)).toEqual([orders]);

  const synced = await unsynced();
  synced.log.updateConfig({ ...topicConfig, durability: 'durable' });
  await synced.settle(4_000);
  await synced.crashAndOpen('power');
  expect(lossy(synced)).toEqual([]);
});

test('what a crash may have taken is told at each start until it is known', async () => {
  const world = await unsynced();
  await world.crashAndOpen('power');
  await world.restartCleanly();
  expect(lossy(world)).toEqual([orders]);
  world.directory.markLossReported();
  await world.restartCleanly();
  expect(lossy(world)).toEqual([]);
});
