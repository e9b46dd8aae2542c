import { expect, test } from 'vitest';
import { printable } from '../../../../src/base/model/printable.ts';

test('what a terminal would obey is shown, and all else is left as it is', () => {
  expect(printable('a\u001b[2J\n\tb\u009b\u2028\u202ec')).toBe(
    'a\\u001b[2J\\u000a\\u0009b\\u009b\\u2028\\u202ec',
  );
  for (const text of ['', 'käufe 1', '注文', '👩‍👧', 'a\\nb']) expect(printable(text)).toBe(text);
});

test('marks of direction are shown, as they reorder the text around them', () => {
  expect(printable('1\u200f2\u061c3')).toBe('1\\u200f2\\u061c3');
});
