import { expect, test } from 'vitest';
import { codecFiles } from '../../../../../.ci/codecs/codec-files.mjs';

const generate = (fields: string, rules: object = {}) =>
  codecFiles(
    { 'm.proto': { folder: 'src/generated', roots: ['M'], fields: rules } },
    () => `syntax = "proto3"; package p; message Inner {} message M { ${fields} }`,
  );

test.each([
  'double a = 1;',
  'sint32 a = 1;',
  'repeated sint32 a = 1;',
  'repeated bytes a = 1;',
  'map<string, string> a = 1;',
])('an unsupported field is named, not encoded wrongly: %s', (fields) => {
  expect(() => generate(fields)).toThrow('.p.M.a is of a type that is not supported');
});

test.each([
  ['string b = 1;', { M: { a: { max: 1 } } }, 'M.a has a rule, but is no field of m.proto'],
  ['string a = 1;', { N: { a: { max: 1 } } }, 'N.a has a rule, but is no field of m.proto'],
  ['bytes a = 1;', { M: { a: { max: 1 } } }, 'the rule max does not apply to .p.M.a'],
  ['optional string a = 1;', { M: { a: { max: 1 } } }, 'the rule max does not apply'],
  ['repeated Inner a = 1;', { M: { a: { most: 1 } } }, 'the rule most does not apply'],
])('a limit is not lost in silence: %s %j', (fields, rules, error) => {
  expect(() => generate(fields, rules)).toThrow(error);
});

test('a message cannot be both whole and inner, as they are framed differently', () => {
  expect(() => generate('M a = 1;')).toThrow('.p.M.a holds a root');
});
