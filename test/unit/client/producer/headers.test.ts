import { expect, test } from 'vitest';
import { headersOf } from '../../../../src/client/producer/record-encoder.ts';

test.each([
  ['an object', { kind: 'a' }],
  ['a Map', new Map([['kind', 'a']])],
  ['the Headers of a request', new Headers({ kind: 'a' })],
  ['a list of pairs', [['kind', 'a']]],
  ['a list of headers', [{ key: 'kind', value: 'a' }]],
])('headers may be %s', (_, given) => {
  expect(headersOf(given)).toEqual([{ key: 'kind', value: Buffer.from('a') }]);
});

test.each([false, '', 0, null])('%s is no headers', (given) => {
  expect(headersOf(given)).toEqual([]);
});

test.each(['kind', 7])('%s is refused as headers', (given) => {
  expect(() => headersOf(given)).toThrow('must be an object, a Map or a list');
});
