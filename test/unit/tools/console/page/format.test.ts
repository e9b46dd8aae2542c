import { expect, test } from 'vitest';
import { age, inUnits, size, time, visible } from '../../../../../src/tools/console/page/format.ts';

test('formats sizes, settings and times that no date can hold', () => {
  expect([0, 1023, 1536, null].map(size)).toEqual(['0 B', '1023 B', '1.5 KiB', '–']);
  expect(inUnits('retention.ms', '604800000')).toBe('7 d');
  expect(inUnits('segment.bytes', '1048576')).toBe('1 MiB');
  expect(inUnits('retention.ms', '-1')).toBe('');
  expect(time(9e15)).toBe('9000000000000000 ms');
});

test('an age is in the largest unit of which it has two, and is never negative', () => {
  const ages = [-5_000, 119_999, 120_000, 47 * 3_600_000, 49 * 3_600_000].map(age);
  expect(ages).toEqual(['0 s', '119 s', '2 min', '47 h', '2 d']);
});

test('a time names its zone', () => {
  const [, local, offset] = /^(.*) UTC(.*)$/.exec(time(1e12));
  expect(Date.parse(`${local.replace(' ', 'T')}${offset || 'Z'}`)).toBe(1e12);
});

test('characters that turn text around are shown, and those that only shape it stay', () => {
  expect(visible('a\u202eb\u2067\u200f\u0007')).toBe('a\\u202eb\\u2067\\u200f\\u0007');
  expect(visible('שלום\n\t👩\u200d💻')).toBe('שלום\n\t👩\u200d💻');
});
