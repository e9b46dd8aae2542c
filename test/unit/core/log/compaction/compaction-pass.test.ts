import { beforeEach, describe, expect, test } from 'vitest';
import { leaderEpoch } from '../../../../../src/base/model/ids.ts';
import { BatchView } from '../../../../../src/core/records/batch-view.ts';
import { keyedBatch, LogWorld, recordsIn } from '../log-world.ts';

let world: LogWorld;

beforeEach(async () => {
  world = new LogWorld(7);
  world.topicConfig = { ...world.topicConfig, cleanupPolicy: ['compact'], segmentBytes: 1 << 20 };
  world.config = { ...world.config, tailCacheBytes: 1 << 20 };
  await world.start();
});

/** Lets the cleaner look again and do what is due. */
async function clean(): Promise<void> {
  world.log.commitTo(world.log.flushedOffset);
  await world.settle(world.config.cleanerBackoffMs * 2 + 1000);
}

/** Closes a segment, of which the last record is no part of what is compacted. */
async function close(): Promise<void> {
  world.log.roll();
  await world.appendDurably(keyedBatch([['end', 'x']]), world.log.leaderEpochs.latestEpoch);
}

const contiguous = (batches: readonly Uint8Array[]): boolean => {
  const views = batches.map((bytes) => new BatchView(bytes, 0));
  return views.every((view, at) => at === 0 || view.baseOffset === views[at - 1]!.nextOffset);
};

describe('compaction', () => {
  test('leaves the newest record of each key at its offset', async () => {
    await world.appendDurably(
      keyedBatch([
        ['a', '1'],
        ['b', '1'],
        ['a', '2'],
      ]),
    );
    await world.appendDurably(
      keyedBatch([
        ['c', '1'],
        ['b', '2'],
      ]),
    );
    await world.appendDurably(keyedBatch([['c', '2']]));
    await close();
    await clean();
    const batches = await world.readAll();
    expect(recordsIn(batches)).toEqual(['2:a=2', '4:b=2', '5:c=2', '6:end=x']);
    expect(contiguous(batches)).toBe(true);
    expect(world.failures).toEqual([]);
  });

  test('fills the place of removed batches with one empty batch for each leader epoch', async () => {
    for (let at = 0; at < 30; at++) {
      await world.appendDurably(keyedBatch([['a', `${at}`]]), leaderEpoch(at < 10 ? 0 : 1));
    }
    await close();
    await clean();
    const views = (await world.readAll()).map((bytes) => new BatchView(bytes, 0));
    expect(
      views.map(({ baseOffset, lastOffset, leaderEpoch: epoch, recordCount }) => [
        baseOffset,
        lastOffset,
        epoch,
        recordCount,
      ]),
    ).toEqual([
      [0, 9, 0, 0],
      [10, 28, 1, 0],
      [29, 29, 1, 1],
      [30, 30, 1, 1],
    ]);
  });
});
