import { expect, test } from 'vitest';
import { ReplicaWorld } from './replica-world.ts';

/** Replicas 1 and 2 have two records of epoch 1 that are not safe yet. */
async function unsafeRecords() {
  const world = await ReplicaWorld.open();
  world.crash(3);
  world.elect(1, 1);
  world.append(1, 2);
  await world.replicated(1, [1, 2]);
  return world;
}

test.for([1, 2])('earlier records become safe only when replica %i has the marker', async (id) => {
  const world = await unsafeRecords();
  const { disk } = world.replica(id).logs.machine;
  disk.plan({ operation: 'sync', path: /durable-marks/, delayMs: 5_000 });
  world.elect(1, 3, { isr: [1, 2] });
  await world.pass(4_000);
  expect(world.replica(1).partition.highWatermark).toBe(0);
  await world.pass(2_000);
  expect(world.replica(1).partition.highWatermark).toBe(2);
  world.crash(id);
  await world.start(id);
  expect(world.replica(id).partition.log.markerEpoch).toBe(3);
});

test('a truncation leaves the marker for which a removed record has stood in', async () => {
  const world = await unsafeRecords();
  world.elect(1, 3, { isr: [1, 2] });
  world.append(1);
  await world.replicated(1, [1, 2]);
  world.crash(1);
  const { log } = world.replica(2).partition;
  expect(log.markerEpoch).toBeUndefined();
  await world.scheduler.complete(log.truncateTo(2));
  world.crash(2);
  await world.start(2);
  expect(world.replica(2).partition.log.markerEpoch).toBe(3);
});
