import { expect, test } from 'vitest';
import { principalMapper, subjectOf } from '../../../src/login/certificates.ts';
import { issue, type Wanted } from '../../support/certificates.ts';

const of = (...subject: Wanted['subject']): Uint8Array => issue({ subject }).der;

test.for<[Wanted['subject'], string]>([
  [['O=Example', 'OU=Ops', 'CN=ann'], 'CN=ann,OU=Ops,O=Example'],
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
