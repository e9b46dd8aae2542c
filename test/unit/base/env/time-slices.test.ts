import { expect, test } from 'vitest';
import { TimeSlices } from '../../../../src/base/env/time-slices.ts';

function sliced() {
  let nowMs = 0;
  const turns: (() => void)[] = [];
  const slices = new TimeSlices({ monotonicMs: () => nowMs }, { nextTurn: (fn) => turns.push(fn) });
  const done: number[] = [];
  const run = (id: number, ms: number) =>
    slices.run(() => {
      nowMs += ms;
      done.push(id);
      return id;
    });
  return { slices, run, done, turns };
}

test('tasks run at once until a turn is used up, and the others later in order', async () => {
  const { run, done, turns } = sliced();
  const results = [1, 2, 3, 4, 5].map((id) => run(id, 6));
  expect(done).toEqual([1, 2]);
  turns.shift()!();
  results.push(run(6, 0));
  expect(done).toEqual([1, 2, 3, 4]);
  turns.shift()!();
  expect(await Promise.all(results)).toEqual([1, 2, 3, 4, 5, 6]);
  turns.shift()!();
  expect(turns).toEqual([]);
});

test('a task that throws fails alone', async () => {
  const { slices, run, turns } = sliced();
  await run(1, 20);
  const failed = slices.run(() => JSON.parse('{'));
  const next = run(2, 0);
  turns.shift()!();
  await expect(failed).rejects.toThrow(SyntaxError);
  expect(await next).toBe(2);
});
