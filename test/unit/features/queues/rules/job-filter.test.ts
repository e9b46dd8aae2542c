import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { matcherOf } from '../../../../../src/features/queues/rules/job-filter.ts';

const takes = (keys: string[], key: string | null) =>
  matcherOf({ keys, headers: [] })({ key: key === null ? null : Buffer.from(key), headers: [] });

test('a pattern matches as its regular expression does', async () => {
  const tokens = { a: 'a', é: 'é', '.': '\\.', '*': '.*', '\\*': '\\*', '\\\\': '\\\\' };
  const pattern = fc.array(fc.constantFrom(...Object.keys(tokens), 'a', '*'), { maxLength: 5 });
  const key = fc.array(fc.constantFrom(...'aaaé.*\\\n'), { maxLength: 5 });
  const property = fc.property(pattern, key, (parts, letters) => {
    const expression = new RegExp(`^${parts.map((part) => tokens[part]).join('')}$`, 's');
    expect(takes([parts.join('')], letters.join(''))).toBe(expression.test(letters.join('')));
  });
  await fc.assert(property, { seed: 1, numRuns: 5_000 });
});

test('one pattern is enough, and none matches a missing key', () => {
  expect([takes(['a', 'b*'], 'bc'), takes(['*'], ''), takes(['*'], null)]).toEqual([
    true,
    true,
    false,
  ]);
});

test('each header must have one of its values, taken as text', () => {
  const headers = [
    { name: 'kind', values: ['a', '*'] },
    { name: 'land', values: [''] },
  ];
  const matcher = matcherOf({ keys: [], headers });
  const has = (...pairs) =>
    matcher({
      key: null,
      headers: pairs.map(([key, text]) => ({
        key,
        value: text === null ? null : Buffer.from(text),
      })),
    });
  expect(has(['kind', 'b'], ['kind', '*'], ['land', ''])).toBe(true);
  expect(has(['kind', 'b'], ['land', ''])).toBe(false);
  expect(has(['kind', 'a'], ['land', null])).toBe(false);
  expect(has(['kind', 'a'])).toBe(false);
});
