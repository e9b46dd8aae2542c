import { expect, test } from 'vitest';
import { CorruptError } from '../../../../../src/base/codec/reader.ts';
import { offset } from '../../../../../src/base/model/ids.ts';
import { noMetrics } from '../../../../../src/base/telemetry/no-metrics.ts';
import { LogCleaner } from '../../../../../src/core/log/compaction/log-cleaner.ts';
import { simulatedEnv } from '../../../../simulation/env/simulated-env.ts';

/** Logs that only have a dirty ratio, which a pass takes to 0. */
function world(ratios: Record<string, number>, settings: object = {}) {
  const { env, scheduler } = simulatedEnv({ seed: 1 });
  const passes: string[] = [];
  const errors: string[] = [];
  const logs = Object.keys(ratios).map((topic) => ({
    topicPartition: { topic, partition: 0 },
    dirtyPart: async () => ({
      firstDirtyOffset: offset(0),
      endOffset: offset(9),
      dirtyRatio: ratios[topic]!,
      isDue: ratios[topic]! > 0.5,
    }),
    compact: async (_: unknown, { pace, isStopped }) => {
      if (topic === 'broken') throw new CorruptError('rotten');
      for (let chunk = 0; chunk < 4 && !isStopped(); chunk++) await pace(1000);
      passes.push(topic);
      ratios[topic] = 0;
      return { isDone: true, readBytes: 4000, writtenBytes: 0 };
    },
  }));
  const config = {
    cleanerBackoffMs: 100,
    cleanerBytesPerSecond: 1000,
    cleanerDedupeBufferBytes: 1000,
    ...settings,
  };
  const reporter = {
    debug: () => {},
    info: () => {},
    warn: () => {},
    error: (_: object, message: string) => errors.push(message),
  };
  const cleaner = new LogCleaner(
    config,
    { ...env, metrics: noMetrics, confirmedMs: () => env.clock.wallMs() },
    reporter,
    () => logs,
  );
  cleaner.start();
  return { cleaner, scheduler, ratios, names: () => passes, errors };
}

test('the dirtiest log comes first, and one below its ratio not at all', async () => {
  const { scheduler, names } = world({ little: 0.4, some: 0.6, most: 0.9 });
  await scheduler.run(60_000);
  expect(names()).toEqual(['most', 'some']);
});

test('it reads and writes no faster than it may', async () => {
  const { scheduler, names } = world({ log: 0.9 });
  await scheduler.run(4000);
  expect(names()).toEqual([]);
  await scheduler.run(5000);
  expect(names()).toEqual(['log']);
});

test('a log that cannot be read is reported once and keeps none of the others waiting', async () => {
  const { scheduler, names, errors } = world({ broken: 1, sound: 0.9 });
  await scheduler.run(60_000);
  expect(names()).toEqual(['sound']);
  expect(errors).toEqual(['a log cannot be compacted, all of it stays']);
});

test('a stop ends the pass that is under way, and no other begins', async () => {
  const { cleaner, scheduler, names, ratios } = world({ one: 0.9, two: 0.8 });
  await scheduler.run(500);
  await scheduler.complete(cleaner.stop());
  expect(scheduler.nowMs).toBeLessThan(1000);
  ratios.two = 1;
  await scheduler.run(60_000);
  expect(names()).toEqual(['one']);
});
