import { expect, test } from 'vitest';
import { silentLogger } from '../../../../../src/base/telemetry/logger.ts';
import { RetentionChecks } from '../../../../../src/core/log/write/retention-checks.ts';
import { Scheduler } from '../../../../simulation/env/scheduler.ts';
import { SimulatedRandom } from '../../../../simulation/env/simulated-random.ts';

/**
 * Each check takes 2 s, and the interval is 300 s. `begun` has the second of each, negative if it
 * distrusts the clock.
 */
function started() {
  const scheduler = new Scheduler(new SimulatedRandom(1));
  const wall = { aheadMs: 0 };
  const begun = [];
  const checks = new RetentionChecks(300_000, {
    clock: { monotonicMs: () => scheduler.nowMs, wallMs: () => scheduler.nowMs + wall.aheadMs },
    timers: scheduler,
    reporter: silentLogger,
    check(nowMs) {
      begun.push(scheduler.nowMs / (nowMs === null ? -1000 : 1000));
      return new Promise((resolve) => scheduler.after(2_000, () => resolve(true)));
    },
  });
  checks.start();
  return { checks, wall, begun, until: (seconds) => scheduler.run(seconds * 1000) };
}

test.for([
  ['never', [], [300]],
  ['once', [10], [40, 342]],
  ['shortly before a check', [10, 39], [40, 72, 374]],
  ['during a check', [301], [300, 332]],
])('a broker begins to lead %s', async ([, leadsAt, expected]) => {
  const { checks, begun, until } = started();
  for (const second of leadsAt) await until(second).then(() => checks.hasten());
  await until(400);
  expect(begun).toEqual(expected);
});

test('a new leadership does not shorten the pause after a jump of the clock', async () => {
  const { checks, wall, begun, until } = started();
  wall.aheadMs = 86_400_000;
  for (const second of [299, 301, 310]) await until(second).then(() => checks.hasten());
  await until(610);
  expect(begun).toEqual([-300, 602]);
});

test.for([100, 301])('no check begins after a stop at %d s', async (second) => {
  const { checks, begun, until } = started();
  await until(second);
  checks.stop();
  checks.hasten();
  await until(1_000);
  expect(begun.filter((each) => each > second)).toEqual([]);
});
