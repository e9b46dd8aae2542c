import { getEventListeners } from 'node:events';
import { expect, test } from 'vitest';
import { VarveError } from '../../../../src/client/errors.ts';
import { Line, WaitingCalls } from '../../../../src/client/producer/waiting-calls.ts';
import { brokerWorld } from '../../../support/client-world.ts';

async function open(capacity?: number) {
  const world = await brokerWorld();
  const calls = new WaitingCalls(1_000, world.env, () => {}, capacity);
  const line = new Line({ errorOf: () => new VarveError('DELIVERY_TIMEOUT', 'late') });
  const add = (signal?: AbortSignal) => {
    const call = calls.add(line, 'item');
    call.promise(signal).catch(() => {});
    return call;
  };
  return { ...world, calls, line, add };
}

test('only so many calls may wait, and aborted ones do not count', async () => {
  const { calls, add } = await open(2);
  const abort = new AbortController();
  add();
  add(abort.signal);
  expect(() => calls.checkLimit()).toThrow('2 calls of this producer wait already');
  abort.abort();
  calls.checkLimit();
});

test('the calls of a signal share one listener, which goes with the last of them', async () => {
  const { add } = await open();
  const { signal } = new AbortController();
  const made = [add(signal), add(signal), add(signal)];
  expect(getEventListeners(signal, 'abort')).toHaveLength(1);
  for (const call of made) call.resolve(undefined);
  expect(getEventListeners(signal, 'abort')).toEqual([]);
});

test('each call ends at its own deadline, whatever has happened to earlier ones', async () => {
  const { add, pass } = await open();
  const first = add();
  await pass(400);
  const second = add();
  await pass(400);
  const third = add();
  first.resolve(undefined);
  await pass(590);
  expect(second.hasEnded).toBe(false);
  await pass(20);
  expect([second.hasEnded, third.hasEnded]).toEqual([true, false]);
  await pass(400);
  expect(third.hasEnded).toBe(true);
});

test.for(['012', '021', '102', '120', '201', '210'])(
  'a flush waits for just the earlier calls, if they end in the order %s',
  async (order) => {
    const { calls, add, pass } = await open();
    const flushed = [false, false, false];
    const made = flushed.map((_, at) => {
      const call = add();
      void calls.flush().then(() => (flushed[at] = true));
      return call;
    });
    for (const at of order) {
      made[at].resolve(undefined);
      await pass(1);
      expect(flushed).toEqual(made.map((_, n) => made.slice(0, n + 1).every((c) => c.hasEnded)));
    }
  },
);
