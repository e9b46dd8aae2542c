import { expect, test } from 'vitest';
import {
  boundedStack,
  MAX_STACK_BYTES,
  stackTraceOf,
} from '../../../../src/base/model/stack-trace.ts';
import { warningLogger } from '../../../../src/client/warnings.ts';

test('a stack trace has the frames of each cause, however long the messages are', () => {
  const inner = () => new Error('ü'.repeat(9_000));
  const outer = () => new Error('x'.repeat(9_000), { cause: new AggregateError([inner()]) });
  const stack = stackTraceOf(outer());
  expect(stack).toMatch(/at outer .*Caused by: AggregateError.*Caused by: Error: ü.*at inner /s);
  expect(Buffer.byteLength(stack)).toBeLessThanOrEqual(MAX_STACK_BYTES);
});

test('anything may be thrown', () => {
  const cycle = new Error('again');
  cycle.cause = cycle;
  expect(stackTraceOf(cycle)).toBe(cycle.stack);
  const { proxy, revoke } = Proxy.revocable({}, {});
  revoke();
  for (const each of [null, undefined, 'text', { stack: 1 }, proxy])
    expect(stackTraceOf(each)).toBe('');
});

test('a long stack trace keeps both ends, and whole characters', () => {
  const stack = boundedStack(`first${'😀'.repeat(5_000)}last`);
  expect(stack).toMatch(/^first😀+\n…\n😀+last$/u);
  expect(Buffer.byteLength(stack)).toBeLessThanOrEqual(MAX_STACK_BYTES);
});

test('a warning is one line, with the escaped stack trace as its detail', () => {
  const written = [];
  warningLogger((...args) => written.push(...args)).warn(
    { err: new Error('a\n\u001b[2J') },
    'failed',
  );
  expect(written[0]).toBe('failed: a\\u000a\\u001b[2J');
  expect(written[1]).toMatch(/^ {2}Error: a\n {2}\\u001b\[2J\n +at .*stack-trace\.test/);
});
