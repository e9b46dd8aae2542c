import { expect, test } from 'vitest';
import { fieldMatcher } from '../../../../../src/tools/console/records/json-field.ts';

const value = Buffer.from(
  '{"a":{"b":[7,"7x",null]},"s":"7","id":12345678901234567891,"eq":"x=y","t":true}',
);

test.each([
  'a.b.0=7',
  'a.b.0=7.0',
  'a.b.1=7x',
  'a.b.2=null',
  's=7',
  's="7"',
  ' t = true',
  'eq=x=y',
  'id=12345678901234567891',
])('%s matches', (condition) => {
  expect(fieldMatcher(condition)(value)).toBe(true);
});

test.each([
  'a.b.0="7"',
  'a.b.0=70',
  'no=null',
  'no=',
  'a.b.2.c=null',
  'a.constructor.name=Object',
  's.length=1',
  'id=12345678901234567892',
])('%s does not', (condition) => {
  expect(fieldMatcher(condition)(value)).toBe(false);
});

test('a value that is no JSON matches nothing', () => {
  expect(fieldMatcher('a=1')(Buffer.from('{"a":1'))).toBe(false);
});
