import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { RestingKeys } from '../../../../../src/features/queues/rules/resting-keys.ts';

test('a key is kept until it has recovered, and for at most about twice its wait', async () => {
  const step = fc.tuple(
    fc.nat(3_000),
    fc.oneof(fc.integer({ min: 1, max: 5_000 }), fc.constant(1e6)),
  );
  const property = fc.property(fc.array(step, { maxLength: 60, size: 'max' }), (steps) => {
    const keys = new RestingKeys();
    let nowMs = 0;
    const added = steps.map(([pauseMs, waitMs], hash) => {
      const endMs = nowMs + pauseMs;
      while (keys.sweepMs <= endMs) keys.sweep(keys.sweepMs);
      nowMs = endMs;
      keys.add(hash, nowMs + waitMs, nowMs);
      return { hash, atMs: nowMs, waitMs };
    });
    for (const { hash, atMs, waitMs } of added) {
      const recoveredMs = keys.take(hash);
      if (nowMs < atMs + waitMs) expect(recoveredMs).toBe(atMs + waitMs);
      if (nowMs > atMs + 2 * waitMs + 2_100) expect(recoveredMs).toBeUndefined();
    }
    expect(keys.size).toBe(0);
  });
  await fc.assert(property);
});
