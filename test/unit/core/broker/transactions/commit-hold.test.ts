import { expect, test } from 'vitest';
import { CommitHold } from '../../../../../src/core/broker/transactions/commit-hold.ts';

function setUp() {
  const timeouts: (() => void)[] = [];
  const after = (_: number, fire: () => void) => {
    timeouts.push(fire);
    return { cancel() {}, unref() {} };
  };
  return { hold: new CommitHold({ after, nextTurn() {} }), timeOut: () => timeouts.at(-1)!() };
}

const turn = () => new Promise((resolve) => setImmediate(resolve));

test('a hold waits for running work, and holds new work back until its release', async () => {
  const { hold } = setUp();
  const events: string[] = [];
  const running = Promise.withResolvers<void>();
  void hold.run(() => running.promise);
  void hold.begin('a').then(() => events.push('held'));
  const later = hold.run(async () => void events.push('later'));
  await turn();
  expect(events).toEqual([]);
  running.resolve();
  await turn();
  await expect(hold.begin('b')).rejects.toThrow('another backup');
  expect([hold.release('b'), events]).toEqual([false, ['held']]);
  expect(hold.release('a')).toBe(true);
  await later;
  expect(events).toEqual(['held', 'later']);
});

test('a hold that nobody releases ends, and then does not count', async () => {
  const { hold, timeOut } = setUp();
  await hold.begin('a');
  const later = hold.run(async () => {});
  timeOut();
  await later;
  expect(hold.release('a')).toBe(false);
});

test('a hold fails if running work fails or does not end', async () => {
  const { hold, timeOut } = setUp();
  for (const fails of [true, false]) {
    const running = Promise.withResolvers<void>();
    hold.run(() => running.promise).catch(() => {});
    const beginning = hold.begin('a');
    if (fails) running.reject(new Error('deposed'));
    else timeOut();
    await expect(beginning).rejects.toThrow('still waits for a marker');
    expect(hold.over).toBeUndefined();
  }
});
