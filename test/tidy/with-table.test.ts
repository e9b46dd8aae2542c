import { expect, test } from 'vitest';
import { withTable } from './with-table.ts';

test('the table replaces what stands between its marks and nothing else', () => {
  const before = '# Title\n<!-- a -->\nold\n<!-- /a -->\nrest\n<!-- b -->\nold\n<!-- /b -->\n';
  expect(withTable(before, 'b', 'new')).toBe(
    '# Title\n<!-- a -->\nold\n<!-- /a -->\nrest\n<!-- b -->\nnew\n<!-- /b -->\n',
  );
});

test('a text without the marks has no place for the table', () => {
  expect(withTable('# Title\n', 'a', 'new')).toBeUndefined();
  expect(withTable('<!-- /a --><!-- a -->', 'a', 'new')).toBeUndefined();
});
