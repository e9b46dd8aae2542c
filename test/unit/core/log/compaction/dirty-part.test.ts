import { beforeEach, expect, test } from 'vitest';
import { offset } from '../../../../../src/base/model/ids.ts';
import { keyedBatch, LogWorld } from '../log-world.ts';

let world: LogWorld;

/** Segments of one record each at the times 1000, 2000, 3000 and 4000; the last one is active. */
beforeEach(async () => {
  world = new LogWorld(3);
  world.topicConfig = { ...world.topicConfig, cleanupPolicy: ['compact'] };
  await world.start();
  for (let at = 0; at < 4; at++) {
    if (at > 0) world.log.roll();
    await world.appendDurably(keyedBatch([['a', 'x']], { timestampMs: (at + 1) * 1000 }));
  }
  await world.settle(200);
});

function found(nowMs: number, highWatermark = 4) {
  world.log.commitTo(offset(highWatermark));
  return world.run(world.log.dirtyPart(nowMs));
}

function set(settings: object): void {
  world.topicConfig = { ...world.topicConfig, ...settings };
}

test('all closed segments below the high watermark are dirty at first', async () => {
  const all = { firstDirtyOffset: 0, endOffset: 3, dirtyRatio: 1, isDue: true };
  expect(await found(0, 0)).toBe(null);
  expect(await found(0, 2)).toEqual({ ...all, endOffset: 2 });
  expect(await found(0)).toEqual(all);
});

test('records that are too young are left out, with all that follow', async () => {
  set({ minCompactionLagMs: 500 });
  expect(await found(2600)).toMatchObject({ endOffset: 2 });
  expect(await found(1400)).toBe(null);
});

test('a log is due when enough of it is dirty, or when it was dirty for long', async () => {
  set({ minCleanableDirtyRatio: 1 });
  expect(await found(1e9)).toMatchObject({ isDue: false });
  set({ minCleanableDirtyRatio: 1, maxCompactionLagMs: 5000 });
  expect(await found(6000)).toMatchObject({ isDue: false });
  expect(await found(6001)).toMatchObject({ isDue: true });
});

test('the active segment is closed when its records must not wait any longer', async () => {
  set({ maxCompactionLagMs: 5000 });
  await found(9000);
  expect(world.log.segmentCount).toBe(4);
  await found(9001);
  await world.settle(200);
  expect(await found(9001)).toMatchObject({ endOffset: 4 });
});

test('a topic that is not compacted has no dirty part', async () => {
  set({ cleanupPolicy: ['delete'] });
  expect(await found(0)).toBe(null);
});

test('compaction alone deletes nothing by age or size', async () => {
  set({ retentionMs: 1, retentionBytes: 0 });
  await world.run(world.log.applyRetention(1e13, offset(4)));
  expect(world.log.logStartOffset).toBe(0);
  set({ retentionMs: 1, retentionBytes: 0, cleanupPolicy: ['compact', 'delete'] });
  await world.run(world.log.applyRetention(1e13, offset(4)));
  expect(world.log.logStartOffset).toBe(4);
});

test('a large active segment is closed when it makes the log too dirty', async () => {
  set({ segmentBytes: 2 ** 30, minCleanableDirtyRatio: 1 });
  for (let at = 0; at < 4; at++) {
    await world.appendDurably(keyedBatch([['a', 'x'.repeat(300_000)]], { timestampMs: 4000 }));
  }
  const dirtyEnd = async () => {
    await found(5000, 8);
    await world.settle(1000);
    return (await found(5000, 8)).endOffset;
  };
  expect(await dirtyEnd()).toBe(3);
  set({ minCleanableDirtyRatio: 0.5, minCompactionLagMs: 1 });
  expect(await dirtyEnd()).toBe(3);
  set({ minCompactionLagMs: 0 });
  expect(await dirtyEnd()).toBe(8);
});
