import { expect, test } from 'vitest';
import { RunningWrites } from '../../../src/gateway/running-writes.ts';

test('a client id, a user and all callers each have their share, which they get back', async () => {
  const writes = new RunningWrites(800);
  const stored = Promise.withResolvers<void>();
  const running: Promise<unknown>[] = [];
  /** How many writes of this size begin. */
  const fill = (principal, clientId, bytes) => {
    let count = 0;
    for (let i = 0; i < 20; i++) {
      const write = () => {
        count++;
        return stored.promise;
      };
      running.push(writes.run({ principal, clientId }, bytes, write).catch(() => {}));
    }
    return count;
  };
  expect(['a', 'b', 'c', 'd'].map((id) => fill('ann', id, 20))).toEqual([10, 5, 0, 0]);
  expect(['a', 'b', 'c', 'd'].map((id) => fill('User:ANONYMOUS', id, 20))).toEqual([3, 1, 1, 0]);
  stored.reject(new Error('the leader is away'));
  await Promise.all(running);
  expect([fill('eve', 'a', 601), fill('eve', 'a', 600)]).toEqual([0, 1]);
});
