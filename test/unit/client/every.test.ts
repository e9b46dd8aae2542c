import { expect, test } from 'vitest';
import { every } from '../../../src/client/every.ts';

function manualTimers() {
  const pending = new Set<{ fn(): void; keepsProcess: boolean }>();
  const after = (_, fn) => {
    const timer = { fn, keepsProcess: true };
    pending.add(timer);
    return { cancel: () => pending.delete(timer), unref: () => (timer.keepsProcess = false) };
  };
  const fire = () => {
    for (const timer of [...pending]) if (pending.delete(timer)) timer.fn();
  };
  return { timers: { after, nextTurn() {} }, pending, fire };
}

test('a thousand callers share two timers, which end with the last of them', () => {
  const { timers, pending, fire } = manualTimers();
  let ticks = 0;
  const stops = Array.from({ length: 1000 }, () => every(timers, 5, () => ticks++));
  fire();
  fire();
  expect([ticks, pending.size]).toEqual([2000, 2]);
  for (const stop of stops) stop();
  expect(pending.size).toBe(0);
});

test('a tick can stop itself and others, and a later caller gets a new timer', () => {
  const { timers, pending, fire } = manualTimers();
  const stops = [
    every(timers, 5, () => stops.map((stop) => stop())),
    every(timers, 5, expect.unreachable),
  ];
  fire();
  expect(pending.size).toBe(0);
  every(timers, 5, () => {});
  every(timers, 5, () => {}, { keepsProcess: true });
  expect([...pending].map(({ keepsProcess }) => keepsProcess)).toEqual([false, true]);
});
