import { expect, test } from 'vitest';
import { formatAsJava, parseDouble } from '../../../../src/base/config/doubles.ts';

test('a fraction is read in the spellings of Java', () => {
  const texts = ['.5', '1.', '+0.5', '1.0E-4', '1e-7', '0.5d', '5e-1F'];
  expect(texts.map(parseDouble)).toEqual([0.5, 1, 0.5, 0.0001, 1e-7, 0.5, 0.5]);
  for (const text of ['', '.', 'e1', '1e', 'NaN', '0,5']) expect(parseDouble(text)).toBeUndefined();
});

test('Kafka clients are told a fraction as Java writes it', () => {
  const texts = [0, 1, 0.5, 0.001, 0.0001, 1.25e-7].map(formatAsJava);
  expect(texts).toEqual(['0.0', '1.0', '0.5', '0.001', '1.0E-4', '1.25E-7']);
});
