import { expect, test } from 'vitest';
import { FileTable } from '../../../../src/features/backup/file-table.ts';

test('it tells similar names apart, while it grows and after deletions', () => {
  const table = new FileTable();
  const numbers = Array.from({ length: 200_000 }, (_, n) => n);
  const nameOf = (n: number) => `data/t/${n % 7}/${n}-${n + 1}.log`;
  for (const n of numbers) if (n % 3 > 0) table.set(nameOf(n), { bytes: n });
  expect(numbers.filter((n) => n % 3 < 2 && table.delete(nameOf(n)) !== (n % 3 === 1))).toEqual([]);
  const sizeOf = (n: number) => (n % 3 === 2 ? n : undefined);
  expect(numbers.filter((n) => table.get(nameOf(n))?.bytes !== sizeOf(n))).toEqual([]);
});

test('a name may be known before its state', () => {
  const table = new FileTable();
  table.set('a');
  expect([table.has('a'), table.get('a'), table.has('b')]).toEqual([true, undefined, false]);
  table.set('a', { bytes: 0, isTemporary: true });
  expect(table.get('a')).toEqual({ bytes: 0, isArchived: false, isTemporary: true });
});
