import { expect, test } from 'vitest';
import { inUnits, size, time } from '../../../../src/console/page/format.ts';

test('formats sizes, settings and times that no date can hold', () => {
  expect([0, 1023, 1536, null].map(size)).toEqual(['0 B', '1023 B', '1.5 KiB', '–']);
  expect(inUnits('retention.ms', '604800000')).toBe('7 d');
  expect(inUnits('segment.bytes', '1048576')).toBe('1 MiB');
  expect(inUnits('retention.ms', '-1')).toBe('');
  expect(time(9e15)).toBe('9000000000000000 ms');
});
