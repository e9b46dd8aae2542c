import { expect, test } from 'vitest';
import { PrefetchBudget } from '../../../../src/client/consumer/prefetch-budget.ts';

function budgetOf(totalBytes, credits) {
  const budget = new PrefetchBudget(totalBytes);
  const streams = credits.map((creditBytes) => ({
    creditBytes,
    grant(bytes) {
      this.creditBytes += bytes;
    },
  }));
  for (const stream of streams) budget.join(stream);
  return { budget, streams, credits: () => streams.map(({ creditBytes }) => creditBytes) };
}

test.each([
  ['streams share alike', 1000, [0, 0], [500, 500]],
  ['an idle stream that has all the credit starves no other', 1000, [1000, 0], [1000, 500]],
  ['an overdraft is covered', 1000, [-9000, 500], [500, 500]],
  ['a tiny budget serves every stream', 1, [1, 1, 0], [1, 1, 1]],
])('%s', (_, totalBytes, before, after) => {
  const { budget, credits } = budgetOf(totalBytes, before);
  budget.grantAll();
  expect(credits()).toEqual(after);
});

test('streams take turns at what a full buffer frees', () => {
  const { budget, streams, credits } = budgetOf(1000, [0, 0]);
  budget.grantAll();
  for (const stream of streams) stream.creditBytes = 0;
  budget.withhold(1000);
  budget.grantAll();
  expect([credits(), budget.isExhausted]).toEqual([[0, 0], true]);
  budget.withhold(700);
  expect(credits()).toEqual([300, 0]);
  streams[0].creditBytes = 0;
  budget.grantAll();
  expect(credits()).toEqual([0, 300]);
});

test('the share of a stream that has left goes to the others', () => {
  const { budget, streams, credits } = budgetOf(1000, [500, 500]);
  budget.leave(streams[0]);
  budget.grantAll();
  expect(credits()).toEqual([500, 1000]);
});
