import { expect, test } from 'vitest';
import { CorruptError } from '../../../../src/base/codec/reader.ts';
import { topicId } from '../../../../src/base/model/ids.ts';
import { noPartitions } from '../../../../src/core/group/modern-assignment.ts';
import {
  decodeModernRecord,
  encodeModernRecord,
} from '../../../../src/core/group/modern-record-codec.ts';

const id = topicId('AAECAwQFBgcICQoLDA0ODw');
const idHex = '000102030405060708090a0b0c0d0e0f';
const bytes = (...parts) => Buffer.from(parts.join('').replaceAll(' ', ''), 'hex');

// The bytes are worked out from the schemas in Kafka's `group-coordinator/src/main/resources`.
const examples = [
  [
    { type: 'modern-group', value: { epoch: 5, metadataHash: 0n, changedMs: 0 } },
    ...['0003 0001 67', '0000 00000005 00'],
  ],
  [
    { type: 'modern-group', value: { epoch: 5, metadataHash: -2n, changedMs: 0 } },
    ...['0003 0001 67', '0000 00000005 01 00 08 fffffffffffffffe'],
  ],
  [
    {
      type: 'modern-member',
      memberId: 'm',
      value: {
        instanceId: 'i',
        rackId: null,
        clientId: 'c',
        clientHost: '/h',
        subscribedTopicNames: ['a'],
        subscribedTopicRegex: null,
        rebalanceTimeoutMs: 60_000,
        serverAssignor: 'range',
      },
    },
    '0005 0001 67 0001 6d',
    '0000 02 69 00 02 63 03 2f68 02 02 61 00 0000ea60 06 72616e6765 00',
  ],
  [
    {
      type: 'modern-member',
      memberId: 'm',
      value: {
        instanceId: null,
        rackId: null,
        clientId: 'c',
        clientHost: 'h',
        serverAssignor: null,
        subscribedTopicNames: [],
        subscribedTopicRegex: null,
        rebalanceTimeoutMs: 9,
        classic: { sessionTimeoutMs: 7, protocols: [{ name: 'r', metadata: Uint8Array.of(5) }] },
      },
    },
    '0005 0001 67 0001 6d',
    // Written by the classes of Kafka 4.3.
    '00000000026302680100000000090001000c010000000702027202050000',
  ],
  [{ type: 'target-epoch', value: 5 }, '0006 0001 67', '0000 00000005 00'],
  [
    { type: 'member-target', memberId: 'm', value: new Map([[id, [0, 2]]]) },
    ...['0007 0001 67 0001 6d', `0000 02 ${idHex} 03 00000000 00000002 00 00`],
  ],
  [
    {
      type: 'member-assignment',
      memberId: 'm',
      value: {
        memberEpoch: 5,
        previousMemberEpoch: 4,
        state: 'unrevoked',
        assigned: noPartitions,
        pendingRevocation: new Map([[id, [1]]]),
      },
    },
    '0008 0001 67 0001 6d',
    `0000 00000005 00000004 01 01 02 ${idHex} 02 00000001 00 00`,
  ],
  [
    {
      type: 'subscription-expression',
      expression: 'a.',
      value: { topics: ['ab'], version: 7, timestamp: 1000 },
    },
    '0010 0001 67 0002 612e',
    '0000 02 03 6162 0000000000000007 00000000000003e8 00',
  ],
];

test.each(examples)('%o is written as Kafka writes it', (example, key, value) => {
  const record = { groupId: 'g', ...example };
  const encoded = encodeModernRecord(record);
  expect(Buffer.from(encoded.key)).toEqual(bytes(key));
  expect(Buffer.from(encoded.value)).toEqual(bytes(value));
  expect(decodeModernRecord(encoded)).toEqual(record);

  const tombstone = { ...record, value: null };
  const deleted = encodeModernRecord(tombstone);
  expect(deleted).toEqual({ key: encoded.key, value: null });
  expect(decodeModernRecord(deleted)).toEqual(tombstone);
});

test('tagged fields of other programs are skipped', () => {
  const key = bytes('0003 0001 67');
  // The hash, and the time when the group was made.
  const value = bytes('0000 00000005 02 00 08 0000000000000009 01 08 0000000000000001');
  expect(decodeModernRecord({ key, value }).value).toEqual({
    epoch: 5,
    metadataHash: 9n,
    changedMs: 0,
  });
  const member = bytes('0005 0001 67 0001 6d');
  const tagged = bytes('0000 00 00 02 63 02 68 01 00 00000001 00 01 07 02 ffff');
  expect(decodeModernRecord({ key: member, value: tagged }).value).toMatchObject({
    clientId: 'c',
  });
});

test.each([
  ['an offset', '0001 0001 67 0001 61 00000000'],
  ['a classic group', '0002 0001 67'],
  ['what old brokers wrote of the topics of a group', '0004 0001 67'],
  ['a share group', '000b 0001 67'],
])('%s is a record of another kind', (_, key) => {
  expect(decodeModernRecord({ key: bytes(key), value: bytes('0000 01 00') })).toBeUndefined();
});

test.each([
  ['0003 0001 67', '0001 00000005 00', /"modern-group" has version 1.*only knows 0/],
  ['0008 0001 67 0001 6d', '0000 00000005 00000004 03 01 01 00', /state 3/],
  ['0007 0001 67 0001 6d', '0000 ff01 00 00', /elements are claimed/],
  ['0003 0005 67', '0000 00000005 00', /bytes are claimed/],
  ['00', '0000', /bytes are claimed/],
])('the wrong record %s → %s is refused', (key, value, reason) => {
  const decode = () => decodeModernRecord({ key: bytes(key), value: bytes(value) });
  expect(decode).toThrow(CorruptError);
  expect(decode).toThrow(reason);
});

test('when a group has changed is kept where Kafka passes over it', () => {
  const record = {
    type: 'modern-group',
    groupId: 'g',
    value: { epoch: 5, metadataHash: 0n, changedMs: 7 },
  };
  const { key, value } = encodeModernRecord(record);
  expect(Buffer.from(value)).toEqual(bytes('0000 00000005 01 904e 08 0000000000000007'));
  expect(decodeModernRecord({ key, value })).toEqual(record);
});

test('the session of a member is kept in the same way', () => {
  const [, , [member]] = examples;
  const value = { ...member.value, sessionTimeoutMs: 6_000 };
  const record = { groupId: 'g', ...member, value };
  const written = encodeModernRecord(record);
  expect(Buffer.from(written.value).subarray(-12)).toEqual(bytes('01 904e 08 0000000000001770'));
  expect(decodeModernRecord(written)).toEqual(record);
});
