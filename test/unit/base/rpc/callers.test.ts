import { expect, test } from 'vitest';
import { onBehalfOf } from '../../../../src/base/rpc/callers.ts';

test('a caller has the same text as in 0.5.0, whose nodes hash it, too', () => {
  const caller = { principal: "User:Ann O'Neil", clientId: 'jobs (2)~', host: '::1' };
  expect(onBehalfOf({ ...caller, isPolling: true })).toBe(
    'principal=User%3AAnn+O%27Neil&clientId=jobs+%282%29%7E&host=%3A%3A1&polling',
  );
});
