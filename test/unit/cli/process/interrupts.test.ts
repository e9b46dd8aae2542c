import { EventEmitter } from 'node:events';
import { expect, test } from 'vitest';
import { Interrupted } from '../../../../src/cli/exit-code.ts';
import {
  watchHangups,
  watchInterrupts,
  watchParent,
} from '../../../../src/cli/process/interrupts.ts';

function watch() {
  const source = new EventEmitter();
  const ended: number[] = [];
  const time = { nowMs: 0 };
  const clock = { monotonicMs: () => time.nowMs, wallMs: () => time.nowMs };
  const signal = watchInterrupts(source, clock, (code) => ended.push(code));
  const send = (name: string, atMs: number) => {
    time.nowMs = atMs;
    source.emit(name, name);
  };
  return { signal, ended, send };
}

test.each(['SIGINT', 'SIGTERM'] as const)('the first %s asks for an end in order', (name) => {
  const { signal, ended, send } = watch();
  expect(signal.aborted).toBe(false);
  send(name, 0);
  expect(signal.reason).toEqual(new Interrupted(name));
  expect(ended).toEqual([]);
});

test('a second SIGINT does not wait', () => {
  const { ended, send } = watch();
  send('SIGTERM', 0);
  send('SIGINT', 1000);
  expect(ended).toEqual([130]);
});

test('a SIGINT that comes twice at once, as under npm, is one', () => {
  const { ended, send } = watch();
  send('SIGINT', 0);
  send('SIGINT', 20);
  expect(ended).toEqual([]);
});

test('supervisors may repeat SIGTERM', () => {
  const { ended, send } = watch();
  send('SIGTERM', 0);
  send('SIGTERM', 5000);
  expect(ended).toEqual([]);
});

test('the end of the parent is told once', () => {
  const due: (() => void)[] = [];
  const timers = {
    after: (_ms: number, fn: () => void) => {
      due.push(fn);
      return { cancel() {}, unref() {} };
    },
    nextTurn: () => {},
  };
  let parent = 10;
  let told = 0;
  watchParent(
    () => parent,
    timers,
    () => told++,
  );
  due.shift()!();
  expect(told).toBe(0);
  parent = 1;
  due.shift()!();
  expect([told, due.length]).toEqual([1, 0]);
});

test.each([
  ['of a daemon', false, false, 'reload'],
  ['that somebody sends from a terminal', true, true, 'reload'],
  ['of a terminal that is closed', true, false, 'end'],
])('a SIGHUP %s', (_, hadTerminal, hasTerminal, expected) => {
  const source = new EventEmitter();
  const told: string[] = [];
  let isTerminal = hadTerminal;
  watchHangups(source, () => isTerminal, {
    reload: () => told.push('reload'),
    end: () => told.push('end'),
  });
  isTerminal = hasTerminal;
  source.emit('SIGHUP');
  expect(told).toEqual([expected]);
});
