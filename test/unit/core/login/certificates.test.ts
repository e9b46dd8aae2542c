import { expect, test } from 'vitest';
import { principalMapper, subjectOf } from '../../../../src/core/login/certificates.ts';
import { issue, type Wanted } from '../../../support/certificates.ts';

const of = (...subject: Wanted['subject']): Uint8Array => issue({ subject }).der;

test.for<[Wanted['subject'], string]>([
  [['O=Example', 'OU=Ops', 'CN=ann'], 'CN=ann,OU=Ops,O=Example'],
  [['CN=billing', 'serialNumber:13023432'], 'serialNumber=42,CN=billing'],
  [['CN=zoë'], 'CN=zoë'],
  [['CN=ann,O=Example'], 'CN=ann\\,O=Example'],
  [['CN=ann + OU=Ops'], 'CN=ann \\+ OU=Ops'],
  [['CN=a"b\\c<d>e;f'], 'CN=a\\"b\\\\c\\<d\\>e\\;f'],
  [['CN=#ann '], 'CN=\\#ann\\ '],
  [['CN=ann\nO=Example'], 'CN=ann\\0AO=Example'],
  [['CN=ann\0.evil'], 'CN=ann\\00.evil'],
  [['O=Example', ['CN=ann', 'OU=Ops']], 'CN=ann+OU=Ops,O=Example'],
])('the subject %j is %s, and passes for no other', ([subject, text]) => {
  expect(subjectOf(of(...subject))).toBe(text);
});

// The texts are what `X500Principal.getName()` of Java 25 gives.
test.for<[Wanted['subject'], string]>([
  [
    ['C:13024445', 'ST=b', 'L=c', 'STREET=d', 'O=e', 'OU=f', 'DC:160167', 'UID=h', 'CN=zoë'],
    'CN=zoë,UID=h,DC=g,OU=f,O=e,STREET=d,L=c,ST=b,C=DE',
  ],
  [['CN=billing', 'serialNumber:13023432'], '2.5.4.5=#13023432,CN=billing'],
  [['CN=ann', 'emailAddress:16056140622e63'], '1.2.840.113549.1.9.1=#16056140622e63,CN=ann'],
  [['title=Dr', 'unknown=x'], '2.999.1180591620717411303423=#0c0178,2.5.4.12=#0c024472'],
  [['CN=a,b=c+d<e>f#g;h"i\\j'], 'CN=a\\,b\\=c\\+d\\<e\\>f\\#g\\;h\\"i\\\\j'],
  [['CN=  a b  '], 'CN=\\ \\ a b\\ \\ '],
  [['CN=a\u0000b'], 'CN=a\\00b'],
  [['O=x', ['CN=ann', 'OU=Ops']], 'CN=ann+OU=Ops,O=x'],
  [[['OU=Ops', 'CN=ann']], 'OU=Ops+CN=ann'],
  [['CN:1e04006100eb'], 'CN=aë'],
  [['CN:140261eb'], 'CN=aë'],
  [['CN:1c0400000061'], 'CN=#1c0400000061'],
  [['CN:120131'], 'CN=#120131'],
  [['O=', 'CN=a'], 'CN=a,O='],
])('Kafka spells %j as %s', ([subject, text]) => {
  expect(principalMapper('DEFAULT', 'kafka')(of(...subject))).toBe(`User:${text}`);
});

test('a certificate without a subject goes by its first other name, and is refused without one', () => {
  const principalOf = principalMapper('DEFAULT');
  const spiffe = issue({ subject: [], names: ['spiffe://example/billing'] });
  expect(principalOf(spiffe.der)).toBe('User:spiffe://example/billing');
  expect(() => principalOf(of())).toThrow('which no user may have');
});

const RULES = 'RULE:^CN=([^,]+),OU=Ops$/$1@ops/U, RULE:^CN=([^,]+),O=Example$/$1/L';

test('the first rule that matches the whole subject counts', () => {
  expect(principalMapper(RULES)(of('OU=Ops', 'CN=Ann'))).toBe('User:ANN@OPS');
  expect(principalMapper(RULES)(of('O=Example', 'CN=Ann'))).toBe('User:ann');
  expect(principalMapper(`${RULES},DEFAULT`)(of('CN=Ann'))).toBe('User:CN=Ann');
});

test.for<[string, Wanted['subject'], string]>([
  [RULES, ['O=Other', 'CN=ann'], 'no rule of ssl.principal.mapping.rules matches'],
  ['RULE:CN=(ann)/$1/', ['O=Other', 'CN=ann'], 'no rule'],
  ['RULE:CN=(.*)/$1/', ['CN=*'], 'which no user may have'],
  ['RULE:CN=(.*)/$1/U', ['CN=anonymous'], 'which no user may have'],
  ['RULE:CN=ann(.*)/$1/', ['CN=ann'], 'which no user may have'],
])('%s refuses %j', ([rules, subject, reason]) => {
  expect(() => principalMapper(rules)(of(...subject))).toThrow(reason);
});

test.for([
  '',
  'default',
  'RULE:a/b',
  'RULE:a/b/X',
  'RULE:(/b/',
  'RULE:(?=a)/b/',
  'DEFAULT DEFAULT',
])('the rules %j are refused', (rules) =>
  expect(() => principalMapper(rules)).toThrow(/^ssl.principal.mapping.rules: /),
);
