import { expect, test } from 'vitest';
import { offset } from '../../src/base/model/ids.ts';
import { SimulatedRandom } from '../simulation/env/simulated-random.ts';
import { effort, isFull } from '../support/effort.ts';
import { firstSeed } from '../support/property-seed.ts';
import { keyedBatch, LogWorld, recordsIn } from '../unit/core/log/log-world.ts';
import { CompactionRun } from './compaction-run.ts';

const SEEDS = effort(60);

test('compaction changes nothing for who reads all of a log, through restarts and crashes', async () => {
  const did = new Map<string, number>();
  for (let seed = firstSeed; seed < firstSeed + SEEDS; seed++) {
    const run = new CompactionRun(seed);
    // The run compares the log with its model, and throws at the first difference.
    await expect(run.go(), `seed ${seed}`).resolves.toBeUndefined();
    for (const [what, count] of run.did) did.set(what, (did.get(what) ?? 0) + count);
  }
  // Rare events need all seeds.
  if (!isFull) return;
  for (const deed of [
    ...['removed', 'tombstones dropped', 'clean', 'power', 'process', 'crash in a pass'],
  ]) {
    expect(did.get(deed) ?? 0, deed).toBeGreaterThan(SEEDS / 4);
  }
});

test('a reader of large ranges that pauses during a compaction gets only what the files have then', async () => {
  const megabyte = 1 << 20;
  const random = new SimulatedRandom(firstSeed);
  const world = new LogWorld(firstSeed);
  const sizes = { segmentBytes: 8 * megabyte, maxMessageBytes: megabyte };
  world.topicConfig = { ...world.topicConfig, ...sizes, cleanupPolicy: ['compact'] };
  await world.start();
  for (let at = 0; at < 40; at++) {
    await world.appendDurably(keyedBatch([[`k${random.below(5)}`, 'x'.repeat(100_000)]]));
  }
  world.log.roll();
  await world.appendDurably(keyedBatch([['end', 'x']]));
  const { log } = world;
  const first = await world.run(Promise.resolve(log.read(offset(0), megabyte, log.logEndOffset)));
  if (!first.ok) throw new Error(first.detail);
  log.commitTo(log.flushedOffset);
  await world.settle(3 * world.config.cleanerBackoffMs);

  const rest = async () =>
    recordsIn(await world.readAll(first.nextOffset, megabyte)).map((text) => text.split('=')[0]);
  const served = await rest();
  await world.restartCleanly();
  expect(served).toEqual(await rest());
  expect(served.length).toBeLessThanOrEqual(6);
});
