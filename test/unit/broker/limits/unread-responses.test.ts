import { expect, test } from 'vitest';
import { UnreadResponses } from '../../../../src/broker/limits/unread-responses.ts';

function world() {
  const unread = new UnreadResponses(100);
  const destroy: string[] = [];
  const add = (name: string, bytes: number) => {
    const response = { owner: name[0], bytes, destroy: () => destroy.push(name) };
    unread.add(response);
    return response;
  };
  return { unread, destroy, add };
}

test('the owner of most loses its oldest, also for the answer of another', () => {
  const { unread, destroy, add } = world();
  add('a1', 20);
  const [first] = ['b1', 'b2', 'b3', 'b4', 'b5', 'b6'].map((name) => add(name, 20));
  unread.delete(first);
  unread.delete(add('c1', 20));
  add('c2', 20);
  expect(destroy).toEqual(['b1', 'b2']);
});

test('one answer may be larger than the limit', () => {
  const { destroy, add } = world();
  add('a1', 500);
  add('b1', 20);
  expect(destroy).toEqual([]);
});
