import { expect, test } from 'vitest';
import { openFileLimit, writersWithin } from '../../../../src/server/storage/open-files.ts';

test('the limit is read as Linux writes it', () => {
  const text = [
    'Limit                     Soft Limit           Hard Limit           Units     ',
    'Max processes             95849                95849                processes ',
    'Max open files            1024                 4096                 files     ',
  ].join('\n');
  expect(openFileLimit(text)).toBe(1024);
  expect(openFileLimit('Max open files            unlimited')).toBeUndefined();
});

test('connections are left half of what is free', () => {
  const wanted = { openWritersMax: 2048, openSegmentsMax: 128 };
  expect(writersWithin(1_048_576, wanted)).toBe(2048);
  expect(writersWithin(1024, wanted)).toBe(192);
  expect(writersWithin(200, wanted)).toBe(16);
  expect(writersWithin(1024, { ...wanted, openWritersMax: 5 })).toBe(5);
});
