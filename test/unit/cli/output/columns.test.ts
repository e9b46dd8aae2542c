import { expect, test } from 'vitest';
import { formatColumns } from '../../../../src/cli/output/columns.ts';

test('columns are as wide as their widest cell, numbers to the right', () => {
  const rows = [
    ['orders', 12, 'durable'],
    ['a-longer-name', 3, ''],
  ];
  expect(formatColumns(['NAME', 'PARTITIONS', 'DURABILITY'], rows)).toBe(
    [
      'NAME           PARTITIONS  DURABILITY',
      'orders                 12  durable',
      'a-longer-name           3',
      '',
    ].join('\n'),
  );
});

test('no rows are a header', () => {
  expect(formatColumns(['NAME', 'PARTITIONS'], [])).toBe('NAME  PARTITIONS\n');
});

test('a dash in a column of numbers is one that is not known', () => {
  const rows = [
    [12, '-'],
    ['-', '-'],
  ];
  expect(formatColumns(['LAG', 'MEMBER'], rows)).toBe('LAG  MEMBER\n 12  -\n  -  -\n');
});

test('a name stays in its cell, whoever has chosen it', () => {
  expect(formatColumns(['GROUP', 'STATE'], [['a\nb', 'Empty']])).toBe(
    'GROUP     STATE\na\\u000ab  Empty\n',
  );
});
