import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import {
  arrivalBefore,
  MAX_ARRIVALS,
  NO_ARRIVALS,
  withArrival,
} from '../../../../src/core/log/arrivals.ts';
import { LogWorld, makeBatch, ROOT } from './log-world.ts';

const HOUR_MS = 3_600_000;

test('no record ever counts as older than an arrival that covers it', async () => {
  const arrival = fc.record({ fromOffset: fc.nat(200), timeMs: fc.nat(200) });
  const rising = fc.array(fc.nat(9), { maxLength: 200, size: 'max' });
  await fc.assert(
    fc.property(rising, fc.array(arrival), (steps, others) => {
      const all = [
        ...steps.map((step, at) => ({ fromOffset: at, timeMs: at * 9 + step })),
        ...others,
      ];
      const arrivals = all.reduce(withArrival, NO_ARRIVALS);
      expect(arrivals.length).toBeLessThanOrEqual(MAX_ARRIVALS);
      for (const field of ['fromOffset', 'timeMs'])
        expect(arrivals.every((each, at) => !(each[field] <= arrivals[at - 1]?.[field]))).toBe(
          true,
        );
      for (const { fromOffset, timeMs } of all)
        expect(arrivalBefore(arrivals, fromOffset + 1)).toBeGreaterThanOrEqual(timeMs);
    }),
  );
});

describe('a log with a retention of an hour', () => {
  async function started(settings = {}) {
    const world = new LogWorld(1);
    world.topicConfig = { ...world.topicConfig, retentionMs: HOUR_MS, ...settings };
    await world.start();
    const startAfter = async (ms) => {
      await world.settle(ms);
      const { log, env } = world;
      await world.run(log.applyRetention(env.clock.wallMs(), log.flushedOffset));
      return log.logStartOffset;
    };
    return { world, startAfter, sendOld: () => world.appendDurably(makeBatch({ timestampMs: 1 })) };
  }

  test.each([
    ['nothing', () => {}],
    ['a power cut before the next checkpoint', (world) => world.crashAndOpen('power')],
    ['a later power cut', (world) => world.settle(5000).then(() => world.crashAndOpen('power'))],
    ['a restart', (world) => world.restartCleanly()],
  ])('keeps an old record for an hour from its arrival, after %s', async (_, happen) => {
    const { world, startAfter, sendOld } = await started();
    await sendOld();
    await happen(world);
    await world.crashAndOpen('power');
    expect(await startAfter(0.99 * HOUR_MS)).toBe(0);
    await world.restartCleanly();
    expect(await startAfter(0.03 * HOUR_MS)).toBe(1);
  });

  test('notes nothing for a record that arrives in time', async () => {
    const { world } = await started();
    await world.appendDurably(makeBatch({ timestampMs: world.env.clock.wallMs() - 1000 }));
    await world.restartCleanly();
    expect(world.log.arrivals).toEqual([]);
    expect(await world.run(world.env.files.list(ROOT))).not.toContain('arrival-times');
  });

  test('goes on deleting while old records keep arriving', async () => {
    const { world, startAfter, sendOld } = await started({ segmentBytes: 1e6, segmentMs: 600_000 });
    for (let minutes = 1; minutes <= 400; minutes++) {
      await sendOld();
      const kept = minutes - (await startAfter(60_000));
      expect(kept).toBeGreaterThanOrEqual(Math.min(minutes, 59));
      expect(kept).toBeLessThan(80);
    }
    expect(world.failures).toEqual([]);
  });

  test('counts from the start if the arrival times are damaged', async () => {
    const { world, startAfter, sendOld } = await started();
    await sendOld();
    await startAfter(HOUR_MS / 2);
    await world.run(world.directory.close());
    await world.flip('../arrival-times', 20);
    await world.crashAndOpen('power');
    expect(world.reports.map(({ message }) => message).join()).toMatch('arrival times are damaged');
    expect([await startAfter(0.99 * HOUR_MS), await startAfter(0.03 * HOUR_MS)]).toEqual([0, 1]);
  });
});
