import { expect, test } from 'vitest';
import { Backlog } from '../../../../src/core/replication/backlog.ts';

function backlogged() {
  const turns: (() => void)[] = [];
  const backlog = new Backlog({ nextTurn: (fn) => turns.push(fn) });
  const done: string[] = [];
  const add = (topic: string, length: number, what = topic) =>
    backlog.add(topic, Array.from({ length }), () => done.push(what));
  return { backlog, turns, done, add };
}

test('little work is done at once, and much over several turns, in order', () => {
  const { backlog, turns, done, add } = backlogged();
  add('a', 3);
  backlog.advance();
  expect([done.length, turns.length]).toEqual([3, 0]);
  add('b', 1_000);
  add('c', 1);
  backlog.advance();
  expect(done.length).toBe(503);
  while (turns.length > 0) turns.shift()!();
  expect(done.join('')).toBe(`aaa${'b'.repeat(1_000)}c`);
});

test('newer work for a name comes after all the older', () => {
  const { backlog, done, add } = backlogged();
  add('t', 600, 'o');
  backlog.advance();
  add('t', 2, 'n');
  backlog.finishAll();
  expect(done.join('')).toBe(`${'o'.repeat(600)}nn`);
});
