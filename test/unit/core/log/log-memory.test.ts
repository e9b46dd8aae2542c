import { describe, expect, it, vi } from 'vitest';
import { offset } from '../../../../src/base/model/ids.ts';
import { offsetOf } from '../../../../src/core/log/derived/keys/entries.ts';
import { DerivedProducers } from '../../../../src/core/log/derived/producers/derived-producers.ts';
import { verifyFolder } from '../../../../src/core/log/recovery/inspect.ts';
import { BatchView } from '../../../../src/core/records/batch-view.ts';
import {
  epoch0,
  FOLDER,
  keyedBatch,
  LogWorld,
  makeBatch,
  orders,
  smallTopic,
} from './log-world.ts';

const usedBy = ({ budget }: LogWorld, kind: string): number =>
  budget.offHeap.bytesByKind().get(kind) ?? 0;

describe('the indexes of segments', () => {
  /** Rising, with peaks that later batches stay below. */
  const timeOf = (at: number): number => 1000 + at + (at % 7 === 3 ? 30 : 0);

  async function worldWith(offHeapBytes: number): Promise<LogWorld> {
    const world = new LogWorld(3);
    world.topicConfig = { ...smallTopic, segmentBytes: 1e6, indexIntervalBytes: 0 };
    world.config = { ...world.config, producerSnapshotBytes: 10_000, checkpointIntervalMs: 5 };
    world.limits = { offHeapBytes };
    await world.start();
    for (let at = 0; at < 1000; at++) {
      world.append(makeBatch({ timestampMs: timeOf(at) }));
      if (at % 50 === 49) await world.settle(100);
    }
    return world;
  }

  async function expectSmallAndRight(world: LogWorld): Promise<void> {
    const { log } = world;
    const times = Array.from({ length: log.logEndOffset }, (_, at) => timeOf(at));
    for (let at = 0; at < times.length; at += 37) {
      const read = await world.run(Promise.resolve(log.read(offset(at), 1, log.logEndOffset)));
      expect(new BatchView(read.batches[0], 0).baseOffset).toBe(at);
      const found = await world.run(log.offsetForTime(timeOf(at), log.logEndOffset));
      expect(found?.offset).toBe(times.findIndex((ms) => ms >= timeOf(at)));
    }
    const largest = await world.run(log.offsetForTime(Math.max(...times), log.logEndOffset));
    expect(largest?.timestampMs).toBe(Math.max(...times));
    await world.settle(100);
    expect(usedBy(world, 'segment-indexes')).toBeGreaterThan(0);
    expect(usedBy(world, 'segment-indexes')).toBeLessThanOrEqual(2000);
    expect(world.reports.filter(({ level }) => level === 'warn' || level === 'error')).toEqual([]);
  }

  it('stay within the budget while the segment grows, and their files stay sound', async () => {
    const world = await worldWith(2000);
    await expectSmallAndRight(world);
    await world.restartCleanly();
    await expectSmallAndRight(world);
    await world.crashAndOpen('process');
    await expectSmallAndRight(world);
    expect(await world.run(Array.fromAsync(verifyFolder(world.env.files, FOLDER)))).toEqual([]);
  });

  it('stay within the budget when many closed segments are read at once', async () => {
    const world = new LogWorld(3);
    world.topicConfig = { ...smallTopic, segmentBytes: 1e6, indexIntervalBytes: 0 };
    await world.start();
    for (let at = 0; at < 4000; at++) {
      world.append(makeBatch({ timestampMs: timeOf(at) }));
      if (at % 200 === 199) world.log.roll();
    }
    world.config = { ...world.config, openSegmentsMax: 20 };
    world.limits = { offHeapBytes: 10_000 };
    await world.restartCleanly();
    let mostBytes = 0;
    const reads = Array.from({ length: 20 }, async (_, segment) => {
      await world.log.read(offset(200 * segment + 100), 1, world.log.logEndOffset);
      mostBytes = Math.max(mostBytes, usedBy(world, 'segment-indexes'));
    });
    await world.run(Promise.all(reads));
    expect(mostBytes).toBeLessThan(12_000);
  });

  it.each(['active', 'closed'])(
    'fit less memory after a restart, and can be truncated: %s',
    async (kind) => {
      const world = await worldWith(1e6);
      expect(usedBy(world, 'segment-indexes')).toBeGreaterThan(8000);
      if (kind === 'closed') world.log.roll();
      world.limits = { offHeapBytes: 2000 };
      await world.restartCleanly();
      await expectSmallAndRight(world);
      for (let end = 700; end > 670; end--) {
        const { log } = world;
        await world.run(log.truncateTo(offset(end)));
        const peak = end - 1 - ((end - 4) % 7);
        expect((await world.run(log.offsetForTime(timeOf(peak), offset(end))))?.offset).toBe(peak);
      }
      await world.restartCleanly();
      await expectSmallAndRight(world);
    },
  );
});

it('key indexes share one budget, find every key, and give all back', async () => {
  const world = new LogWorld(3);
  world.topicConfig = { ...smallTopic, segmentBytes: 1e7, keyIndex: 'lookup' };
  world.limits = { offHeapBytes: 16_000 };
  await world.start();
  const logs = [0, 1, 2, 3].map((partition) =>
    world.directory.openLog({ topic: 'orders', partition }, orders, world.topicConfig),
  );
  for (let from = 0; from < 5000; from += 250) {
    for (const log of logs) {
      log.append(
        keyedBatch(Array.from({ length: 250 }, (_, at) => [`k${from + at}`, 'v'])),
        epoch0,
        'client',
      );
      log.commitTo(log.logEndOffset);
    }
    await world.settle(1000);
    expect(world.budget.offHeap.freeBytes).toBeGreaterThanOrEqual(0);
  }
  expect(usedBy(world, 'key-filters')).toBeGreaterThan(4000);
  const wanted = Array.from({ length: 100 }, (_, at) => at * 50);
  for (const { keyIndex } of logs) {
    const tables = keyIndex!.current!;
    const hashes = wanted.map((at) => tables.hashOfKey(Buffer.from(`k${at}`)));
    expect((await world.run(tables.lookUp(hashes)))()?.map(offsetOf)).toEqual(wanted);
  }
  await world.run(world.directory.close());
  expect([...world.budget.offHeap.bytesByKind(), ...world.budget.heap.bytesByKind()]).toEqual([]);
});

it('only a few logs rebuild their producers at a time when all are truncated', async () => {
  const world = new LogWorld(3);
  await world.start();
  const { directory } = world;
  const logs = Array.from({ length: 20 }, (_, partition) =>
    directory.openLog({ topic: 'orders', partition }, orders, world.topicConfig),
  );
  for (const log of [...logs, ...logs]) log.append(makeBatch({}), epoch0, 'client');
  await world.settle(100);
  const { truncate } = DerivedProducers.prototype;
  let [running, most] = [0, 0];
  using _ = vi
    .spyOn(DerivedProducers.prototype, 'truncate')
    .mockImplementation(async function (rest) {
      most = Math.max(most, ++running);
      await new Promise((resolve) => world.env.timers.after(1_000, resolve));
      await truncate.call(this, rest).finally(() => running--);
    });
  await world.run(Promise.all(logs.map((log) => log.truncateTo(offset(1)))));
  expect([most, ...new Set(logs.map(({ logEndOffset }) => logEndOffset))]).toEqual([4, 1]);
});
