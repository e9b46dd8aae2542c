import { expect, test } from 'vitest';
import { MemoryPool } from '../../../../src/model/memory-pool.ts';
import { evictUnread } from '../../../../src/rpc/grpc/unsent-messages.ts';

function world() {
  const unread = new MemoryPool(100);
  const ended: string[] = [];
  const add = (name: string, bytes: number) => {
    const response = { destroy: () => ended.push(name) };
    unread.reserve(response, [name[0]], bytes);
    evictUnread(unread);
    return response;
  };
  return { unread, ended, add };
}

test('the owner of most loses its oldest, also for the answer of another', () => {
  const { unread, ended, add } = world();
  add('a1', 20);
  const [first] = ['b1', 'b2', 'b3', 'b4', 'b5', 'b6'].map((name) => add(name, 20));
  unread.release(first);
  unread.release(add('c1', 20));
  add('c2', 20);
  expect(ended).toEqual(['b1', 'b2']);
});

test('one answer may be larger than the limit', () => {
  const { ended, add } = world();
  add('a1', 500);
  add('b1', 20);
  expect(ended).toEqual([]);
});
