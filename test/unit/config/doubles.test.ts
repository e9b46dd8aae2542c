import fc from 'fast-check';
import { expect, test } from 'vitest';
import { formatAsJava, formatDecimal, parseDouble } from '../../../src/config/doubles.ts';

test('a fraction is read in the spellings of Java', () => {
  const texts = ['.5', '1.', '+0.5', '1.0E-4', '1e-7', '0.5d', '5e-1F'];
  expect(texts.map(parseDouble)).toEqual([0.5, 1, 0.5, 0.0001, 1e-7, 0.5, 0.5]);
  for (const text of ['', '.', 'e1', '1e', 'NaN', '0,5']) expect(parseDouble(text)).toBeUndefined();
});

test('every fraction is written exactly, and as released nodes read it', () => {
  const check = fc.property(fc.double({ min: 0, max: 1, noNaN: true }), (value) => {
    const text = formatDecimal(value);
    expect(text).toMatch(/^\d+(\.\d+)?$/);
    expect(Number(text)).toBe(value);
  });
  fc.assert(check);
});

test('Kafka clients are told a fraction as Java writes it', () => {
  const texts = [0, 1, 0.5, 0.001, 0.0001, 1.25e-7].map(formatAsJava);
  expect(texts).toEqual(['0.0', '1.0', '0.5', '0.001', '1.0E-4', '1.25E-7']);
});
