import { expect, test } from 'vitest';
import { Alarm } from '../../../../src/base/env/alarm.ts';
import { clientWorld } from '../../../support/client-world.ts';

test('an alarm rings once, at the earliest deadline, and can be set again', async () => {
  const { env, pass } = await clientWorld();
  const firstMs = env.clock.monotonicMs();
  const rings = [];
  const alarm = new Alarm(env, () =>
    rings.push(Math.round((env.clock.monotonicMs() - firstMs) / 1_000)),
  );
  for (const ms of [Infinity, 3_000, 1_000, 2_000]) alarm.ringBy(firstMs + ms);
  await pass(5_000);
  alarm.ringBy(firstMs + 7_000);
  await pass(3_000);
  alarm.ringBy(firstMs + 9_000);
  alarm.cancel();
  await pass(3_000);
  alarm.ringBy(firstMs);
  await pass(100);
  expect(rings).toEqual([1, 7, 11]);
});
