import { expect, test } from 'vitest';
import { Pacer } from '../../../../src/client/consumer/pacer.ts';

test.each([0.001, 0.5, 3, 30])(
  'records of %s ms wait for the event loop after a slice',
  async (costMs) => {
    let nowMs = 0;
    const turns = [];
    const pacer = new Pacer({
      clock: { monotonicMs: () => nowMs },
      timers: { nextTurn: (fn) => turns.push(fn) },
    });
    while (pacer.pause() === undefined) nowMs += costMs;
    expect(nowMs).toBeGreaterThanOrEqual(10);
    expect(nowMs).toBeLessThanOrEqual(10.01 + costMs);
    const turn = pacer.pause();
    turns.shift()();
    await turn;
    expect(pacer.pause()).toBeUndefined();
  },
);
