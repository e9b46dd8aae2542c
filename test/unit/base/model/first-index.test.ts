import { expect, it } from 'vitest';
import { firstIndex } from '../../../../src/base/model/first-index.ts';

it('finds the first index that passes, or the length', () => {
  for (let length = 0; length < 9; length++)
    for (let first = 0; first <= length; first++)
      expect(firstIndex(length, (at) => at >= first)).toBe(first);
});
