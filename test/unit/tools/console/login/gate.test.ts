import { expect, test } from 'vitest';
import { memoryEnv } from '../../../../../src/base/env/memory-env.ts';
import { ApiError, Errors } from '../../../../../src/base/model/errors.ts';
import { NO_LOGIN } from '../../../../../src/core/login/logins.ts';
import { type AccessView, Gate, type Visit } from '../../../../../src/tools/console/login/gate.ts';

function started() {
  const state: { nowMs: number; stale?: ApiError | undefined } = { nowMs: 0 };
  const clock = { monotonicMs: () => state.nowMs, wallMs: () => state.nowMs };
  const access = { logins: { whyEnded: () => state.stale }, mode: 'enforce', nodeName: 'n' };
  const gate = new Gate(
    { loginIdleMs: 10, loginLifetimeMs: 25 },
    { env: { ...memoryEnv(), clock }, access: () => access as unknown as AccessView },
  );
  function logIn(principal: string): Visit {
    const visit = {
      host: '::1',
      isEncrypted: false,
      isPrivate: true,
      needsLogin: false,
      headers: {},
    };
    const [cookie] = gate.enter(visit, { ...NO_LOGIN, principal }).split(';');
    return { ...visit, headers: { cookie } };
  }
  return { gate, state, logIn };
}

test('a login ends when it is idle, and at the end of its life however much it is used', () => {
  const { gate, state, logIn } = started();
  const [busy, idle] = [logIn('User:a'), logIn('User:a')];
  for (state.nowMs of [9, 18]) gate.visitorOf(busy);
  expect(() => gate.visitorOf(idle)).toThrow('has ended');
  state.nowMs = 25;
  expect(() => gate.visitorOf(busy)).toThrow('has ended');
});

test('a cookie does not count from another machine without TLS', () => {
  const { gate, logIn } = started();
  expect(() => gate.visitorOf({ ...logIn('User:a'), isPrivate: false })).toThrow('needs TLS');
});

test('a node with stale metadata admits nobody, and keeps the logins', () => {
  const { gate, state, logIn } = started();
  const visit = logIn('User:a');
  state.stale = new ApiError(Errors.STALE_METADATA);
  expect(() => gate.visitorOf(visit)).toThrow(expect.objectContaining({ status: 503 }));
  state.stale = undefined;
  expect(gate.visitorOf(visit).login.principal).toBe('User:a');
});

test('a user who logs in a thousand times pushes out only their own logins', () => {
  const { gate, logIn } = started();
  const [other, first] = [logIn('User:a'), logIn('User:b')];
  for (let count = 0; count < 1_000; count++) logIn('User:b');
  expect(gate.visitorOf(other).login.principal).toBe('User:a');
  expect(() => gate.visitorOf(first)).toThrow('has ended');
});
