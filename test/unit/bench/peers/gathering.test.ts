import { expect, test } from 'vitest';
import { gathering, MAX_GATHERED } from '../../../../bench/peers/gathering.ts';

test('what comes during a call shares the next one, in order and up to the limit', async () => {
  const calls: (readonly number[])[] = [];
  const first = Promise.withResolvers<void>();
  const send = gathering<number>((items) => {
    calls.push([...items]);
    return first.promise;
  });
  const many = new Array<number>(MAX_GATHERED).fill(4);
  void send([1]);
  await new Promise(setImmediate);
  const later = [send([2]), send([3]), send(many)];
  await new Promise(setImmediate);
  expect(calls).toEqual([[1]]);
  first.resolve();
  await Promise.all(later);
  expect(calls).toEqual([[1], [2, 3], many]);
});
