import { expect, test } from 'vitest';
import { coordinatorFields } from '../../../../src/api/kafka/transaction-errors.ts';
import { Errors } from '../../../../src/base/model/errors.ts';

test('a retriable error gets a code after which every client repeats its request', () => {
  const codes = Object.values(Errors)
    .filter(({ retriable }) => retriable)
    .map((error) => coordinatorFields({ error, detail: '' }, 0, {}).errorCode);
  expect(new Set(codes)).toEqual(new Set([3, 14, 15, 16, 51]));
});
