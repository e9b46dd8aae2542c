import { expect, test } from 'vitest';
import { CorruptError } from '../../../../src/base/codec/reader.ts';
import { topicId } from '../../../../src/base/model/ids.ts';
import {
  decodeGroupRecord,
  encodeGroupRecord,
} from '../../../../src/core/group/group-record-codec.ts';

const hex = (bytes) => (bytes === null ? null : Buffer.from(bytes).toString('hex'));
const bytesOf = (text) => Uint8Array.from(Buffer.from(text.replaceAll(' ', ''), 'hex'));

const partition = { topic: 'tö', partition: 3 };
const id = topicId('AAAAAAAAAAAAAAAAAAAAAQ');
const committed = {
  offset: 2 ** 40,
  leaderEpoch: 5,
  metadata: 'm',
  committedMs: 7,
  topicId: id,
};
const offset = { type: 'offset', groupId: 'g', partition, committed };

test('an offset has the bytes that Kafka writes', () => {
  const { key, value } = encodeGroupRecord(offset);
  expect(hex(key)).toBe('0001' + '000167' + '000374c3b6' + '00000003');
  const tagged = `01 00 10 ${'00'.repeat(15)}01`.replaceAll(' ', '');
  expect(hex(value)).toBe(`000400000100000000000000000502${'6d'}0000000000000007${tagged}`);
});

test.for([{}, { isOfKafka: true }, { hasOwnEpoch: true }])(
  'an offset keeps its origin, which an old one lacks: %j',
  (origin) => {
    const stored = encodeGroupRecord({ ...offset, committed: { ...committed, ...origin } });
    expect(decodeGroupRecord(stored).committed).toEqual({ ...committed, ...origin });
  },
);

test('offsets of older versions are read, without what they lack', () => {
  const { key } = encodeGroupRecord(offset);
  const read = (text) => decodeGroupRecord({ key, value: bytesOf(text) }).committed;
  const old = { offset: 9, leaderEpoch: -1, metadata: 'm', committedMs: 7, topicId: null };
  expect(read('0000 0000000000000009 0001 6d 0000000000000007')).toEqual(old);
  expect(read('0001 0000000000000009 0001 6d 0000000000000007 0000000000000008')).toEqual({
    ...old,
    expiresMs: 8,
  });
  expect(read('0003 0000000000000009 00000002 0001 6d 0000000000000007')).toEqual({
    ...old,
    leaderEpoch: 2,
  });
  expect(() => read('0005 0000000000000009')).toThrow('has version 5, known are 0 to 4');
});

const member = {
  memberId: 'm-1',
  instanceId: null,
  clientId: 'c',
  clientHost: '/1.2.3.4',
  rebalanceTimeoutMs: 60_000,
  sessionTimeoutMs: 10_000,
  subscription: Uint8Array.of(1, 2),
  assignment: Uint8Array.of(),
};

test.each([
  ['an offset', offset],
  ['an offset without a topic id', { ...offset, committed: { ...committed, topicId: null } }],
  ['a deleted offset', { ...offset, committed: null }],
  ['a deleted group', { type: 'classic-group', groupId: 'g', group: null }],
  [
    'a group',
    {
      type: 'classic-group',
      groupId: 'große',
      group: {
        protocolType: 'consumer',
        generation: 4,
        protocol: 'range',
        leaderId: 'm-1',
        changedMs: 99,
        members: [member, { ...member, instanceId: 'static' }],
      },
    },
  ],
])('%s is read as it was written', (_, record) => {
  expect(decodeGroupRecord(encodeGroupRecord(record))).toEqual(record);
});

test('groups that other versions of Kafka have stored are read', () => {
  const { key } = encodeGroupRecord({ type: 'classic-group', groupId: 'g', group: null });
  const read = (text) => decodeGroupRecord({ key, value: bytesOf(text) }).group;
  const old = read(
    '0001 0001 63 00000005 0001 72 0001 6d  00000001' +
      '0001 6d 0001 63 0001 68 00000009 00000007 00000001 aa 00000001 bb',
  );
  const expected = {
    protocolType: 'c',
    generation: 5,
    protocol: 'r',
    leaderId: 'm',
    changedMs: -1,
    members: [
      {
        memberId: 'm',
        instanceId: null,
        clientId: 'c',
        clientHost: 'h',
        rebalanceTimeoutMs: 9,
        sessionTimeoutMs: 7,
        subscription: Uint8Array.of(0xaa),
        assignment: Uint8Array.of(0xbb),
      },
    ],
  };
  expect(old).toEqual(expected);
  const newer = read(
    '0004 02 63 00000005 02 72 02 6d 0000000000000003 02' +
      '02 6d 00 02 63 02 68 00000009 00000007 02 aa 02 bb 00 00',
  );
  expect(newer).toEqual({ ...expected, changedMs: 3 });
});

test('a kind of record from the future is passed over, broken bytes are not', () => {
  expect(decodeGroupRecord({ key: bytesOf('0063 000167'), value: null })).toBeUndefined();
  expect(() => decodeGroupRecord({ key: bytesOf('0001 0009 67'), value: null })).toThrow(
    CorruptError,
  );
  const { key, value } = encodeGroupRecord(offset);
  expect(() => decodeGroupRecord({ key, value: value.subarray(0, 12) })).toThrow(CorruptError);
});

test('the time at which an offset expires is stored with it', () => {
  const committed = {
    offset: 9,
    leaderEpoch: 1,
    metadata: '',
    committedMs: 7,
    expiresMs: 8,
    topicId: null,
  };
  const record = {
    type: 'offset',
    groupId: 'g',
    partition: { topic: 't', partition: 0 },
    committed,
  };
  expect(decodeGroupRecord(encodeGroupRecord(record))).toEqual(record);
});
