import { expect, test } from 'vitest';
import { EventLoopYielder } from '../../../../src/client/consumer/event-loop-yielder.ts';

function makeYielder() {
  const time = { nowMs: 0, reads: 0 };
  const turns = [];
  const monotonicMs = () => {
    time.reads++;
    return time.nowMs;
  };
  const yielder = new EventLoopYielder({
    clock: { monotonicMs },
    timers: { nextTurn: (fn) => turns.push(fn) },
  });
  return { yielder, time, turns };
}

test.each([0.001, 0.5, 3, 30])(
  'records of %s ms wait for the event loop after a slice',
  async (costMs) => {
    const { yielder, time, turns } = makeYielder();
    while (yielder.pause() === undefined) time.nowMs += costMs;
    expect(time.nowMs).toBeGreaterThanOrEqual(10);
    expect(time.nowMs).toBeLessThanOrEqual(10.01 + costMs);
    const turn = yielder.pause();
    turns.shift()();
    await turn;
    expect(yielder.pause()).toBeUndefined();
  },
);

test('a fast loop seldom reads the clock', () => {
  const { yielder, time } = makeYielder();
  let records = 0;
  for (; yielder.pause() === undefined; records++) time.nowMs += 0.0004;
  expect(time.reads).toBeLessThan(records / 11);
});

test('a fast loop that gets slow pauses within 12 records, whenever that happens', () => {
  for (let fastRecords = 0; fastRecords < 200; fastRecords++) {
    const { yielder, time } = makeYielder();
    for (let i = 0; i < fastRecords; i++) expect(yielder.pause()).toBeUndefined();
    let slowRecords = 0;
    for (; yielder.pause() === undefined; slowRecords++) time.nowMs += 100;
    expect(slowRecords).toBeLessThanOrEqual(12);
  }
});
