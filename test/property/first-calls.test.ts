import * as fc from 'fast-check';
import protobuf from 'protobufjs';
import { expect, test } from 'vitest';
import { CorruptError } from '../../src/base/codec/reader.ts';
import { type AdminMethods, adminMethods } from '../../src/base/rpc/api/services.ts';
import type { Method } from '../../src/base/rpc/method.ts';
import { ADMIN_BUDGET, reflectedMethods } from '../../src/base/rpc/protobuf/proto-codec.ts';
import { MAX_SUBMESSAGES } from '../../src/base/rpc/protobuf/protobuf.ts';
import { topicName } from '../../src/client/options.ts';
import { effort } from '../support/effort.ts';
import { loadProto } from '../support/load-proto.ts';

/** The generated codecs of the calls before a first send, against those by reflection. */
const root = loadProto('varve/v1/admin.proto');
const reflected = reflectedMethods<AdminMethods>('varve/v1/admin.proto');

const scalars: Record<string, fc.Arbitrary<unknown>> = {
  bool: fc.boolean(),
  int32: fc.integer(),
  int64: fc.maxSafeInteger(),
  string: fc.string({ unit: 'binary' }),
};

function messageOf(type: protobuf.Type): fc.Arbitrary<object> {
  const fields = type.fieldsArray.map((field) => {
    const inner = field.resolve().resolvedType;
    const one = inner instanceof protobuf.Type ? messageOf(inner) : scalars[field.type]!;
    return [field.name, field.repeated ? fc.array(one, { maxLength: 3 }) : one];
  });
  return fc.record(Object.fromEntries(fields), { requiredKeys: [] });
}

test.each([
  ['getCapabilities', 'GetCapabilities'],
  ['describeTopics', 'DescribeTopics'],
  ['allocateProducerId', 'AllocateProducerId'],
] as const)('each side of %s understands one that uses reflection', async (name, call) => {
  const own: Method<object, object> = adminMethods[name];
  const other: Method<object, object> = reflected[name];
  for (const [side, type] of [
    ['request', `${call}Request`],
    ['response', `${call}Response`],
  ] as const) {
    const agrees = (message: object): void => {
      const expected = other[side].decode(other[side].encode(message));
      expect(own[side].decode(other[side].encode(message))).toStrictEqual(expected);
      expect(other[side].decode(own[side].encode(message))).toStrictEqual(expected);
    };
    const messages = messageOf(root.lookupType(type));
    await fc.assert(fc.property(messages, agrees), { numRuns: effort(500) });
  }
});

test('a description may have more partitions than a request may have parts', () => {
  const { response }: Method<object, object> = adminMethods.describeTopics;
  const partitions = Array.from({ length: MAX_SUBMESSAGES + 1 }, () => ({}));
  const bytes = response.encode({ topics: [{ partitions }] });
  const { topics } = adminMethods.describeTopics.response.decode(bytes);
  expect(topics[0]!.partitions.length).toBe(partitions.length);
});

test('a request for descriptions is held to the budget of administration', () => {
  const { request } = adminMethods.describeTopics;
  const names = Array.from({ length: ADMIN_BUDGET.maxFields + 1 }, () => 'orders');
  expect(() => request.decode(request.encode({ names }))).toThrow(CorruptError);
});

test('a topic with half a surrogate pair is refused, as the response would name another', () => {
  expect(() => topicName('orders\ud800')).toThrow('is not valid Unicode');
});
