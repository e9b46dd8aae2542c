import { expect, test } from 'vitest';
import { onlyKnown } from '../../../src/client/options.ts';

test('a name that nobody reads is refused, with what there is instead', () => {
  const names = { brokers: true, tls: true };
  onlyKnown('`connect`', { brokers: [], other: undefined }, names);
  expect(() => onlyKnown('`connect`', { sasl: {} }, names)).toThrow(
    '`connect` has no `sasl`; give `auth: { username, password }`',
  );
  expect(() => onlyKnown('`connect`', { toString: 1 }, names)).toThrow(
    '`connect` has no `toString`; it has brokers, tls',
  );
});
