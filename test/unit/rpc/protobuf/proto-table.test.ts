import protobuf from 'protobufjs';
import { expect, test } from 'vitest';
import { keyMethods } from '../../../../src/rpc/api/key-service.ts';
import { workMethod } from '../../../../src/rpc/api/queue-service.ts';
import { recordMethods } from '../../../../src/rpc/api/record-service.ts';
import { ProtoTables } from '../../../../src/rpc/protobuf/proto-table.ts';

// Against protobufjs, and damaged, in test/property/api-codecs.test.ts.

function codecOf(fields: string, limits = {}) {
  const { root } = protobuf.parse(
    `syntax = "proto3"; enum E { A = 0; } message Inner {} message M { ${fields} }`,
  );
  root.resolveAll();
  return new ProtoTables((name) => root.lookupType(name), {}).codec('M', limits);
}

test.each([
  'E a = 1;',
  'int32 a = 16;',
  'double a = 1;',
  'map<string, string> a = 1;',
  'oneof o { int32 a = 1; int32 b = 2; }',
])('an unsupported field is named, not encoded wrongly: %s', (fields) => {
  expect(() => codecOf(fields).encode({})).toThrow('M.a');
});

test.each([
  [{ max: { a: 2 } }, 'more than 2 entries in a'],
  [{ heapBytes: () => 400 }, 'too many parts'],
])('a list ends at the limit %o', (limits, error) => {
  const { encode, decode } = codecOf('repeated Inner a = 1;', limits);
  expect(decode(encode({ a: [{}, {}] }))).toEqual({ a: [{}, {}] });
  expect(() => decode(encode({ a: [{}, {}, {}] }))).toThrow(error);
});

test.each(['topic', 'id'])('the %s of a Send has at most 1024 bytes', (name) => {
  const { encode, decode } = recordMethods.send.request;
  const request = (length: number) => ({
    topic: '',
    id: '',
    records: [],
    [name]: 'x'.repeat(length),
  });
  expect(decode(encode(request(1024)))).toEqual(request(1024));
  expect(() => decode(encode(request(1025)))).toThrow(`${name} has more than 1024 bytes`);
});

test('an append id with malformed UTF-8 is refused, as repairing it could make two ids equal', () => {
  expect(() => keyMethods.append.request.decode(Uint8Array.of(0x0a, 3, 0x2a, 1, 0xff))).toThrow(
    'not UTF-8',
  );
});

test('numbers may be packed or unpacked, and do not leak into the next message', () => {
  const { decode } = workMethod.response;
  expect(decode(Uint8Array.of(0x10, 1, 0x12, 2, 2, 3, 0x10, 4)).confirmed).toEqual([1, 2, 3, 4]);
  expect(decode(new Uint8Array(0)).confirmed).toEqual([]);
});
