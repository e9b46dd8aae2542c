import { expect, test } from 'vitest';
import { Pacer } from '../../../../src/client/consumer/pacer.ts';

function makePacer() {
  const time = { nowMs: 0, reads: 0 };
  const turns = [];
  const monotonicMs = () => {
    time.reads++;
    return time.nowMs;
  };
  const pacer = new Pacer({ clock: { monotonicMs }, timers: { nextTurn: (fn) => turns.push(fn) } });
  return { pacer, time, turns };
}

test.each([0.001, 0.5, 3, 30])(
  'records of %s ms wait for the event loop after a slice',
  async (costMs) => {
    const { pacer, time, turns } = makePacer();
    while (pacer.pause() === undefined) time.nowMs += costMs;
    expect(time.nowMs).toBeGreaterThanOrEqual(10);
    expect(time.nowMs).toBeLessThanOrEqual(10.01 + costMs);
    const turn = pacer.pause();
    turns.shift()();
    await turn;
    expect(pacer.pause()).toBeUndefined();
  },
);

test('a fast loop seldom reads the clock', () => {
  const { pacer, time } = makePacer();
  let records = 0;
  for (; pacer.pause() === undefined; records++) time.nowMs += 0.0004;
  expect(time.reads).toBeLessThan(records / 11);
});

test('a fast loop that gets slow pauses within 12 records, whenever that happens', () => {
  for (let fastRecords = 0; fastRecords < 200; fastRecords++) {
    const { pacer, time } = makePacer();
    for (let i = 0; i < fastRecords; i++) expect(pacer.pause()).toBeUndefined();
    let slowRecords = 0;
    for (; pacer.pause() === undefined; slowRecords++) time.nowMs += 100;
    expect(slowRecords).toBeLessThanOrEqual(12);
  }
});
