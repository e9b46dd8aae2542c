import { expect, test } from 'vitest';
import { checkRenewal } from '../../../../src/base/rpc/check-renewal.ts';
import { issue } from '../../../support/certificates.ts';

const [own, other] = [issue({ subject: ['CN=own'] }), issue({ subject: ['CN=other'] })];
const whole = {
  ca: Buffer.from(other.cert),
  cert: Buffer.from(own.cert),
  key: Buffer.from(own.key),
};

test.each([
  ['an empty authority', 'ca', ''],
  ['a second authority that is cut off', 'ca', other.cert + own.cert.slice(0, 100)],
  ['a chain that is cut off', 'cert', own.cert + other.cert.slice(0, 100)],
  ["another certificate's key", 'key', other.key],
  ['no authority any more', 'ca', undefined],
])('a renewal with %s is refused', (_, part, text) => {
  checkRenewal(whole, whole);
  const next = { ...whole, [part]: text === undefined ? text : Buffer.from(text) };
  expect(() => checkRenewal(next, whole)).toThrow(`the new \`${part}\``);
});
