import { expect, test } from 'vitest';
import { ExpressionError, linearExpression } from '../../../../src/base/codec/linear-expression.ts';
import { cpuMs } from '../../../support/cpu-time.ts';

const refusal = (expression) => {
  try {
    linearExpression(expression);
  } catch (error) {
    expect(error).toBeInstanceOf(ExpressionError);
    return error.message;
  }
  return 'none';
};

test('an expression matches all of a text or nothing', () => {
  const matches = linearExpression('orders-[0-9]{1,3}|a\\.b');
  expect(['orders-12', 'orders-1234', 'my-orders-1', 'a.b', 'a-b'].map(matches)).toEqual([
    ...[true, false, false, true, false],
  ]);
});

test('an expression that makes other engines try forever is done at once', () => {
  const matches = linearExpression('(a+)+(a|aa)*b');
  const start = cpuMs();
  expect(matches('a'.repeat(100_000))).toBe(false);
  expect(cpuMs() - start).toBeLessThan(2000);
});

test.each([
  ['(', /missing closing/],
  ['(?=a)b', /invalid or unsupported/],
  ['a'.repeat(1001), /1001 characters.*at most 1000/],
  ['x{1000}'.repeat(100), /more than 2000 parts/],
  ['(((a{9}){9}){9}){9}', /more than 2000 parts/],
  [`(${'ab'.repeat(400)}){0,900}`, /more than 2000 parts/],
  ['(abc\\Q)\\Ed{3}){900}', /more than 2000 parts/],
  ['[)]{900}(a[(]b){900}', /more than 2000 parts/],
  ['(a{2,}){1000}b{2000}', /more than 2000 parts/],
])('%s is refused before it costs anything', (expression, reason) => {
  const start = cpuMs();
  expect(refusal(expression)).toMatch(reason);
  expect(cpuMs() - start).toBeLessThan(500);
});

test('repetitions as they are needed for names are accepted', () => {
  expect(refusal('[a-z]{1,249}')).toBe('none');
  expect(refusal('(team|group)-[0-9]{1,12}\\.[a-z]{2,60}(-v[0-9]{1,3})?')).toBe('none');
});
