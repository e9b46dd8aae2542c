import { expect, test } from 'vitest';
import { CorruptError } from '../../../../../src/base/codec/reader.ts';
import { hotMessages, written } from '../../../../support/hot-messages.ts';

// The limits of the generated decoders, on bytes that protobufjs has written. Round trips and damage
// are in test/property/api-codecs.test.ts and peer-frames.test.ts.

const MIB = 1024 * 1024;

function decode(name: string, fields: object) {
  const { type, codec } = hotMessages[name]!;
  return codec.decode(written(type, fields));
}

const list = (length: number, entry: unknown = {}) => new Array(length).fill(entry);

const configuration = {};
const formed = { initial: configuration, current: configuration };
const hello = (fields: object) => ({ hello: { from: {}, to: {}, ...fields } });
const introduced = (fields: object) => ({ introduction: { self: {}, ...fields } });
const position = (fields: object) => ({ positions: [{ topicId: new Uint8Array(16), ...fields }] });

type Row<T> = [message: string, field: string, limit: number, make?: (value: T) => object];

test.each<Row<object[]>>([
  ['ProduceRequest', 'partitions', 10_000],
  [
    'ProduceRequest',
    'plainRecords',
    10_000,
    (plainRecords) => ({ partitions: [{ plainRecords }] }),
  ],
  ['ProduceResponse', 'partitions', 10_000],
  ['FetchRequest', 'positions', 10_000],
  ['FetchRequest', 'stops', 10_000],
  ['FetchRequest', 'windowUpdates', 10_000],
  ['FetchResponse', 'partitions', 10_000],
  ['AppendRequest', 'appends', 10_000],
  ['AppendResponse', 'appends', 10_000],
  ['ReadKeyRequest', 'reads', 10_000],
  ['ReadKeyRequest', 'withdrawn', 10_000],
  ['ReadKeyResponse', 'reads', 10_000],
  ['WorkRequest', 'acknowledgements', 10_000],
  ['WorkResponse', 'headers', 10_000, (headers) => ({ jobs: [{ record: { headers } }] })],
  ['ScheduleRequest', 'entries', 10_000],
])(
  '%s takes in %s at most %d entries',
  (name, field, limit, make = (all) => ({ [field]: all })) => {
    expect(() => decode(name, make(list(limit)))).not.toThrow();
    expect(() => decode(name, make(list(limit + 1)))).toThrow(`has more than ${limit} `);
  },
);

test.each<Row<string>>([
  ['SendRequest', 'topic', 1024],
  ['SendRequest', 'id', 1024],
  ['SendResponse', 'nextId', 1024],
  ['ReadResponse', 'cursor', MIB],
  ['ConsumeResponse', 'cursor', MIB],
  ['TakeResponse', 'cursor', MIB],
  ['CarrierFrame', 'path', MIB],
  ['CarrierFrame', 'onBehalfOf', MIB],
  ['CarrierFrame', 'detail', MIB],
  ['CarrierFrame', 'reason', MIB],
  ['Frame', 'clusterId', 255, (clusterId) => hello({ clusterId })],
  ['Frame', 'address', 300, (address) => hello({ address })],
  ['Frame', 'processId', 255, (processId) => hello({ processId })],
  ['Frame', 'directoryId', 255, (directoryId) => hello({ to: { directoryId } })],
  ['Frame', 'key', 1000, (key) => hello({ settings: [{ key }] })],
  ['Frame', 'value', 1000, (value) => hello({ settings: [{ value }] })],
  ['ExchangeResponse', 'detail', 2000],
  ['IntroduceRequest', 'clusterId', 255, (clusterId) => introduced({ clusterId })],
  ['IntroduceRequest', 'address', 300, (address) => introduced({ address })],
  ['IntroduceRequest', 'processId', 255, (processId) => introduced({ processId })],
  ['IntroduceRequest', 'voters', 300, (address) => introduced({ voters: [{ address }] })],
  [
    'IntroduceRequest',
    'formed',
    255,
    (clusterId) => introduced({ formed: { ...formed, clusterId } }),
  ],
  [
    'IntroduceRequest',
    'leader',
    300,
    (address) => introduced({ formed: { ...formed, leader: { address } } }),
  ],
  ['IntroduceResponse', 'refusal', 2000, (refusal) => ({ ...introduced({}), refusal })],
])(
  '%s takes in %s at most %d bytes',
  (name, field, limit, make = (text) => ({ [field]: text })) => {
    expect(() => decode(name, make('x'.repeat(limit)))).not.toThrow();
    const tooLong = `é${'x'.repeat(limit - 1)}`;
    expect(() => decode(name, make(tooLong))).toThrow(`has more than ${limit} bytes`);
  },
);

test('the limit of claims spans all partitions, and one without a claim counts as one', () => {
  const claim = (...counts: number[]) => {
    const partitions = counts.map((count) => ({ lockIds: list(count, 1) }));
    return () => decode('WorkRequest', { claims: { partitions } });
  };
  expect(claim(25_000, 25_000)).not.toThrow();
  expect(claim(25_000, 25_000, 0)).toThrow('a worker claims more than 50000 jobs');
  expect(claim(50_001)).toThrow('a list has more than 50000 numbers');
});

test('a request for schedules has at most 5 MiB', () => {
  const request = (bytes: number) => ({ entries: [{ value: new Uint8Array(bytes - 10) }] });
  expect(() => decode('ScheduleRequest', request(5 * MIB))).not.toThrow();
  expect(() => decode('ScheduleRequest', request(5 * MIB + 1))).toThrow('5242880 allowed');
});

const byte = Uint8Array.of(1);
const named = { topic: 'a' };

test.each<[message: string, most: number, make: (count: number) => object]>([
  [
    'ProduceRequest',
    6_636,
    (n) => ({ partitions: list(n, { topic: 'a', records: byte, plainRecords: [{}] }) }),
  ],
  ['FetchRequest', 9_599, (n) => ({ stops: list(n, named), windowUpdates: list(10_000, named) })],
  ['AppendRequest', 65_535, (n) => ({ appends: [{ records: list(n) }] })],
  ['WorkRequest', 11_649, (n) => ({ claims: { partitions: list(n, { partition: 1 }) } })],
  ['ScheduleRequest', 10_381, (n) => ({ entries: [{ headers: list(n, { key: 'a' }) }] })],
  ['SendRequest', 91_920, (n) => ({ records: list(n) })],
  ['ReplicateRequest', 23_301, (n) => ({ progress: list(n) })],
  ['Frame', 139_807, (n) => hello({ entries: list(n) })],
  ['IntroduceRequest', 23_299, (n) => introduced({ seen: list(n) })],
  ['IntroduceResponse', 23_299, (n) => introduced({ seen: list(n) })],
])('the memory for a %s ends after %d small entries', (name, most, make) => {
  expect(() => decode(name, make(most))).not.toThrow();
  expect(() => decode(name, make(most + 1))).toThrow('too many parts');
});

test.each<[message: string, missing: string, fields: object]>([
  ['Frame', 'from', { hello: { to: {} } }],
  ['Frame', 'to', { hello: { from: {} } }],
  ['Frame', 'last', { vote: {} }],
  ['Frame', 'prev', { append: {} }],
  ['Frame', 'hint', { appendRefusal: {} }],
  ['Frame', 'snapshot', { snapshotChunk: {} }],
  ['Frame', 'last', { snapshotChunk: { snapshot: { configuration } } }],
  ['Frame', 'configuration', { snapshotChunk: { snapshot: { last: {} } } }],
  ['IntroduceRequest', 'introduction', {}],
  ['IntroduceResponse', 'introduction', {}],
  ['IntroduceRequest', 'self', { introduction: {} }],
  ['IntroduceRequest', 'initial', introduced({ formed: { current: configuration } })],
  ['IntroduceRequest', 'current', introduced({ formed: { initial: configuration } })],
])('%s without %s is refused', (name, missing, fields) => {
  expect(() => decode(name, fields)).toThrow(new CorruptError(`${missing} is missing`));
});

test.each<[message: string, fields: object]>([
  ['ReplicateRequest', { subscriber: { nodeId: -1 } }],
  ['ReplicateRequest', { subscriber: { brokerEpoch: -2 } }],
  ['ReplicateRequest', position({ nextOffset: -1 })],
  ['ReplicateRequest', position({ lastEpochPlusOne: -1 })],
  ['ReplicateRequest', { progress: [{ flushedOffset: -1 }] }],
  ['ReplicateResponse', { pushes: [{ highWatermark: -1 }] }],
  ['ReplicateResponse', { pushes: [{ divergence: { epochPlusOne: -1 } }] }],
  ['Frame', { heartbeat: { epoch: -2 } }],
  ['IntroduceRequest', introduced({ seen: [{ id: -1 }] })],
  ['IntroduceResponse', introduced({ voters: [{ id: -1 }] })],
])('an id out of range is corrupt: %s %j', (name, fields) => {
  expect(() => decode(name, fields)).toThrow(CorruptError);
});

test.each<[message: string, make: (topicId: Uint8Array) => object]>([
  ['ProduceRequest', (topicId) => ({ partitions: [{ topicId }] })],
  ['FetchRequest', (topicId) => ({ positions: [{ topicId }] })],
  ['ScheduleRequest', (topicId) => ({ topicId })],
])('%s refuses a topic id of 15 bytes', (name, make) => {
  expect(() => decode(name, make(new Uint8Array(15)))).toThrow('are not an id');
});

test('an append id with malformed UTF-8 is refused, as repairing it could make two ids equal', () => {
  const { codec } = hotMessages['AppendRequest']!;
  expect(() => codec.decode(Uint8Array.of(0x0a, 3, 0x2a, 1, 0xff))).toThrow('not UTF-8');
});

test('numbers may be packed or unpacked, and do not leak into the next message', () => {
  const { decode } = hotMessages['WorkResponse']!.codec;
  expect(decode(Uint8Array.of(0x10, 1, 0x12, 2, 2, 3, 0x10, 4)).confirmed).toEqual([1, 2, 3, 4]);
  expect(decode(new Uint8Array(0)).confirmed).toEqual([]);
});

test('a job without a record has an empty one', () => {
  const [job] = decode('WorkResponse', { jobs: [{}] }).jobs;
  expect(job.record).toEqual({ headers: [], timestampMs: 0, offset: 0 });
});
