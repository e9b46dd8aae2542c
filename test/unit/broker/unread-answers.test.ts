import { expect, test } from 'vitest';
import { UnreadAnswers } from '../../../src/broker/unread-answers.ts';

function world() {
  const unread = new UnreadAnswers(100);
  const cut: string[] = [];
  const add = (name: string, bytes: number) => {
    const answer = { owner: name[0], bytes, cut: () => cut.push(name) };
    unread.add(answer);
    return answer;
  };
  return { unread, cut, add };
}

test('the owner of most loses its oldest, also for the answer of another', () => {
  const { unread, cut, add } = world();
  add('a1', 20);
  const [first] = ['b1', 'b2', 'b3', 'b4', 'b5', 'b6'].map((name) => add(name, 20));
  unread.delete(first);
  unread.delete(add('c1', 20));
  add('c2', 20);
  expect(cut).toEqual(['b1', 'b2']);
});

test('one answer may be larger than the limit', () => {
  const { cut, add } = world();
  add('a1', 500);
  add('b1', 20);
  expect(cut).toEqual([]);
});
