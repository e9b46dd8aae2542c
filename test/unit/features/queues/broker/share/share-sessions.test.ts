import { randomBytes } from 'node:crypto';
import { expect, test } from 'vitest';
import { idText } from '../../../../../../src/api/kafka/topics.ts';
import { RecordCursor } from '../../../../../../src/core/records/record-cursor.ts';
import { splitBatches } from '../../../../../../src/core/records/validate-batch.ts';
import { apiNamed, requestFrame, responseOf } from '../../../../../support/kafka-requests.ts';
import { TransactionWorld } from '../../../../core/broker/transactions/transaction-world.ts';
import {
  ACCEPT,
  acquiredIn,
  EARLIEST,
  GAP,
  nameOf,
  REJECT,
  RELEASE,
  RENEW,
  range,
  shareWorld,
} from './share-world.ts';

const SHORT_LOCK = { ...EARLIEST, 'share.record.lock.duration.ms': '2000' };

/** Sends a request, and returns a function that tells its answer if there is one. */
async function begin({ own }, name: string, request) {
  const at = own.wire.frames.length;
  await own.send(requestFrame(apiNamed(name), 2, 1, request));
  return () => own.wire.frames[at] && responseOf(apiNamed(name), 2, own.wire.frames[at]);
}

test('members get different records, and each outcome has its effect', async () => {
  const { send, member, counts, world } = await shareWorld();
  await send(['a', 'b', 'c', 'd', 'e']);
  const [first, second] = [await member('first'), await member('second')];
  expect(await first.fetch({ maxRecords: 4 })).toEqual(['0:a#1', '1:b#1', '2:c#1', '3:d#1']);
  expect(await first.acknowledge([range(0, 3, ACCEPT, RELEASE, REJECT, GAP)])).toBe('NONE');
  expect(await second.fetch({ minBytes: 1_000 })).toEqual(['1:b#2', '4:e#1']);
  expect(await second.fetch({}, [range(1, 1, ACCEPT), range(4, 4, ACCEPT)])).toEqual([]);
  expect(await counts()).toEqual({ waiting: 0, running: 0, retrying: 0 });
  expect(world.broker.services.replicas.partition('g.dead-letters', 0).highWatermark).toBe(2);
});

test('a record keeps its key, headers and time, in a batch that ends at its last offset', async () => {
  const { send, member, createQueue } = await shareWorld();
  await createQueue({ filter: { keys: ['k'], headers: [] } });
  const headers = [{ key: 'h', value: null }];
  await send(['a'], { key: Buffer.from('k'), timestampMs: 9 });
  await send(['hidden']);
  await send(['c'], { key: Buffer.from('k'), timestampMs: 7, headers });
  const response = await (await member('m')).ask({ minBytes: 1_000 });
  expect(acquiredIn(response)).toEqual(['0:a#1', '2:c#1']);
  const [batch] = splitBatches(new Uint8Array(response.responses[0].partitions[0].records[0]));
  expect([batch.lastOffset, batch.maxTimestamp]).toEqual([2, 9]);
  const cursor = new RecordCursor(batch, { maxDecompressedBytes: 0 });
  cursor.advance();
  cursor.advance();
  expect([`${Buffer.from(cursor.key)}`, cursor.timestamp, cursor.headers]).toEqual([
    'k',
    7,
    headers,
  ]);
});

test('a fetch stops at its bytes, but always brings one record', async () => {
  const { send, member } = await shareWorld();
  await send(['a', 'b']);
  expect(await (await member('m')).fetch({ maxBytes: 0 })).toEqual(['0:a#1']);
});

test('the order of a key holds for share consumers', async () => {
  const { send, member, createQueue } = await shareWorld();
  await createQueue({ ordersKeys: true });
  await send(['a', 'b'], { key: Buffer.from('k') });
  const [first, second] = [await member('first'), await member('second')];
  expect(await first.fetch()).toEqual(['0:a#1']);
  expect(await second.fetch()).toEqual([]);
  expect(await first.fetch({}, [range(0, 0, ACCEPT)])).toEqual(['1:b#1']);
});

test('an acknowledgement is answered only when it is stored', async () => {
  const { send, member, world } = await shareWorld();
  await send(['a']);
  const m = await member('m');
  await m.fetch();
  world.stallDisk(3_000);
  const respond = await begin(m, 'ShareAcknowledge', m.acknowledgeRequest([range(0, 0, ACCEPT)]));
  await world.pass(2_000);
  expect(respond()).toBeUndefined();
  await world.pass(2_000);
  expect(respond().responses[0].partitions[0].errorCode).toBe(0);
});

test('one that is not stored in time, or whose partition is reset meanwhile, is not confirmed', async () => {
  const { send, member, world } = await shareWorld();
  await send(['a', 'b']);
  const m = await member('m');
  await m.fetch();
  world.machine.disk.plan({
    operation: 'sync',
    path: /__queue_state.*\.log$|commit-journal/,
    delayMs: 20_000,
    times: 1,
  });
  expect(await m.acknowledge([range(0, 0, ACCEPT)])).toBe('REQUEST_TIMED_OUT');
  const respond = await begin(m, 'ShareAcknowledge', m.acknowledgeRequest([range(1, 1, ACCEPT)]));
  const starts = [{ topic: 't', partition: 0, offset: 0 }];
  await world.run(world.useCases.resetQueue({ name: 'g', starts, validateOnly: false }));
  await world.pass(10);
  expect(nameOf(respond().responses[0].partitions[0].errorCode)).toBe('NOT_LEADER_OR_FOLLOWER');
});

test('a lock does not outlast the state that it was taken from', async () => {
  const { send, member, world } = await shareWorld();
  await send(['a']);
  const m = await member('m');
  await m.fetch();
  const starts = [{ topic: 't', partition: 0, offset: 0 }];
  await world.run(world.useCases.resetQueue({ name: 'g', starts, validateOnly: false }));
  expect(await m.acknowledge([range(0, 0, ACCEPT)])).toBe('INVALID_RECORD_STATE');
  expect(await m.fetch()).toEqual(['0:a#1']);
  expect(await m.acknowledge([range(0, 0, ACCEPT)])).toBe('NONE');
});

test('a lock expires unless it is renewed, and then its holder has no say', async () => {
  const { send, member, world } = await shareWorld(SHORT_LOCK);
  await send(['a', 'b']);
  const [first, second] = [await member('first'), await member('second')];
  expect(await first.ask()).toMatchObject({ acquisitionLockTimeoutMs: 2_000 });
  await world.pass(1_500);
  expect(await second.fetch()).toEqual([]);
  expect(await first.acknowledge([range(0, 0, RENEW)])).toBe('NONE');
  await world.pass(1_200);
  expect(await second.fetch()).toEqual(['1:b#2']);
  // The refusal of one offset takes the others with it.
  expect(await first.acknowledge([range(0, 1, ACCEPT)])).toBe('INVALID_RECORD_STATE');
  expect(await first.acknowledge([range(0, 0, ACCEPT)])).toBe('NONE');
});

test('a shorter lock applies to later records, and a group can forbid renewing', async () => {
  const { send, member, world, configure } = await shareWorld({
    ...EARLIEST,
    'share.record.lock.duration.ms': '1h',
  });
  await send(['a']);
  const m = await member('m');
  await m.fetch();
  await configure({ ...SHORT_LOCK, 'share.renew.acknowledge.enable': 'false' });
  expect(await m.acknowledge([range(0, 0, RENEW)])).toBe('INVALID_RECORD_STATE');
  await send(['b']);
  expect(await m.fetch()).toEqual(['1:b#1']);
  await world.pass(3_000);
  expect(await m.fetch()).toEqual(['1:b#2']);
});

test('the end of a session or its connection gives the records back, and the delivery counts', async () => {
  const { send, member, world } = await shareWorld();
  await send(['a', 'b']);
  const [first, second, third] = [await member('1'), await member('2'), await member('3')];
  await first.fetch();
  expect(await first.acknowledge([range(0, 0, ACCEPT)], { shareSessionEpoch: -1 })).toBe('NONE');
  expect(await first.acknowledge([])).toBe('SHARE_SESSION_NOT_FOUND');
  expect(await second.fetch()).toEqual(['1:b#2']);
  second.own.connection.closed();
  await world.pass(10);
  expect(await third.fetch()).toEqual(['1:b#3']);
});

test('records that a waiting fetch has gathered return without a delivery', async () => {
  const { send, member, world, counts } = await shareWorld();
  await send(['a']);
  const [first, second] = [await member('first'), await member('second')];
  await begin(first, 'ShareFetch', first.fetchRequest({ minBytes: 1_000, maxWaitMs: 9_000 }));
  await world.pass(1_000);
  expect((await counts()).running).toBe(1);
  first.own.connection.closed();
  expect(await second.fetch()).toEqual(['0:a#1']);
});

test('records that were lost twice go out one at a time, and their holder does not wait long', async () => {
  const { send, member, world } = await shareWorld();
  await send(['a', 'b']);
  for (const id of ['1', '2']) {
    const lost = await member(id);
    expect(await lost.fetch()).toHaveLength(2);
    lost.own.connection.closed();
  }
  const m = await member('m');
  expect(await m.fetch()).toEqual(['0:a#3']);
  const respond = await begin(m, 'ShareFetch', m.fetchRequest({ maxWaitMs: 9_000 }));
  await world.pass(1_000);
  expect(acquiredIn(respond())).toEqual([]);
  expect(await m.fetch({}, [range(0, 0, ACCEPT)])).toEqual(['1:b#3']);
});

test('a member gets only its topics, however many records of others are at hand', async () => {
  const { send, member, world, idOf } = await shareWorld();
  await world.createTopic('wide', 20);
  const partitions = Array.from({ length: 20 }, (_, partitionIndex) => ({
    partitionIndex,
    acknowledgementBatches: [],
  }));
  for (const { partitionIndex: partition } of partitions)
    await send(['w', 'w'], { topic: 'wide', partition });
  const [wide, m] = [await member('wide', 'wide'), await member('m')];
  await world.pass(100);
  await wide.fetch({ maxRecords: 1, topics: [{ topicId: idOf('wide'), partitions }] });
  await world.pass(100);
  await send(['a']);
  expect(await m.fetch()).toEqual(['0:a#1']);
});

test('a session remembers its partitions until it forgets them, and keeps its locks if it begins anew', async () => {
  const { send, member, idOf } = await shareWorld();
  const m = await member('m');
  await m.fetch();
  await send(['a', 'b']);
  expect(await m.fetch({ topics: [], maxRecords: 1 })).toEqual(['0:a#1']);
  const forgottenTopicsData = [{ topicId: idOf('t'), partitions: [0] }];
  expect(await m.fetch({ topics: [], forgottenTopicsData })).toEqual([]);
  expect(await m.fetch({ shareSessionEpoch: 0 })).toEqual(['1:b#1']);
  expect(await m.acknowledge([range(0, 1, ACCEPT)], { shareSessionEpoch: 1 })).toBe('NONE');
});

test('requests that break the protocol are refused, and change nothing', async () => {
  const { send, member, counts } = await shareWorld();
  await send(['a', 'b']);
  const m = await member('m');
  await m.fetch();
  const wrong = [
    [range(1, 0, ACCEPT)],
    [range(-1, 0, ACCEPT)],
    [range(1, 1, ACCEPT), range(0, 0, ACCEPT)],
    [range(0, 1)],
    [range(0, 1, ACCEPT, ACCEPT, ACCEPT)],
    [range(0, 1, 5)],
    [range(0, 1, RENEW)],
  ];
  for (const ranges of wrong)
    expect(await m.acknowledge(ranges, { isRenewAck: false })).toBe('INVALID_REQUEST');
  expect(await m.acknowledge([range(0, 2 ** 50, ACCEPT)])).toBe('INVALID_RECORD_STATE');
  const accept = [range(0, 1, ACCEPT)];
  for (const shareSessionEpoch of [0, 1, 99])
    expect(await m.acknowledge(accept, { shareSessionEpoch })).toBe('INVALID_SHARE_SESSION_EPOCH');
  for (const more of [
    { shareSessionEpoch: 0 },
    { memberId: null },
    { groupId: null },
    { isRenewAck: true },
  ])
    await expect(m.fetch(more, accept)).rejects.toThrow('INVALID_REQUEST');
  await expect(m.fetch({ groupId: 'other', shareSessionEpoch: 0 })).rejects.toThrow(
    'SHARE_SESSION_NOT_FOUND',
  );
  expect((await counts()).running).toBe(2);
});

test('a partition that is unknown, foreign or forbidden has its own error', async () => {
  const { send, member, world, idOf } = await shareWorld();
  await world.createTopic('foreign');
  await send(['a']);
  const m = await member('m');
  const of = (topicId, partitionIndex) => ({
    topicId,
    partitions: [{ partitionIndex, acknowledgementBatches: [] }],
  });
  const topics = [of(idOf('t'), 0), of(new Uint8Array(16), 0), of(idOf('foreign'), 0)];
  await expect((await member('n')).ask({ topics: [topics[0], topics[0]] })).resolves.toMatchObject({
    errorMessage: 'a request must name each partition once',
  });
  const errorsIn = ({ responses }) =>
    responses.map(({ partitions }) => nameOf(partitions[0].errorCode));
  expect(errorsIn(await m.ask({ topics }))).toEqual([
    'NONE',
    'UNKNOWN_TOPIC_ID',
    'UNKNOWN_TOPIC_OR_PARTITION',
  ]);
  await send(['b']);
  world.authorizer = (_, { name }) => name !== 't';
  const denied = await m.ask({ topics: [] });
  expect([errorsIn(denied)[0], acquiredIn(denied)]).toEqual(['TOPIC_AUTHORIZATION_FAILED', []]);
});

test('a broker limits its sessions and their partitions, and a closed session makes room', async () => {
  const { beat, world, idOf } = await shareWorld(undefined, { 'state.heap.bytes': '3000000' });
  await beat('m', 0, ['t']);
  const topicId = idText(idOf('t'));
  const fetch = { maxWaitMs: 0, minBytes: 0, maxBytes: 0, maxRecords: 0, forgotten: [] };
  const step = (memberId, epoch, partitions = []) =>
    world.useCases.continueShareSession({ groupId: 'g', memberId, epoch, partitions, fetch });
  const many = Array.from({ length: 10_001 }, (_, partition) => ({
    topicId,
    partition,
    ranges: [],
  }));
  await world.run(step('0', 0, many.slice(1)));
  await expect(world.run(step('0', 1, many.slice(0, 1)))).rejects.toThrow(
    'at most 10000 partitions',
  );
  await world.run(step('0', 0, many.slice(1)));
  await world.run(Promise.allSettled(Array.from({ length: 500 }, (_, n) => step(`m${n}`, 0))));
  await expect(world.run(step('more', 0))).rejects.toThrow('no memory for this share session');
  await world.run(step('0', 1, many.slice(1)));
  await expect(world.run(step('m0', 1, many.slice(1)))).rejects.toThrow('no memory');
  await expect(world.run(step('0', 2, many.slice(0, 1)))).rejects.toThrow('no memory');
  await world.run(step('more', 0));
});

test('redriven jobs reach the members that subscribe to their topic, and the queue says so', async () => {
  const { send, member, world } = await shareWorld();
  await (await member('m')).fetch();
  const origin = { topic: 't', partition: '0', offset: '77' };
  const headers = Object.entries(origin).map(([name, value]) => ({
    key: `__dlq.errors.${name}`,
    value: Buffer.from(value),
  }));
  await send(['again'], { topic: '__redrive.g', headers });
  const { partitions } = await world.run(world.useCases.describeQueue({ name: 'g' }));
  expect(partitions.map(({ obstacle }) => obstacle).join('')).toContain('subscribe to __redrive.g');
  const m = await member('redriven', '__redrive.g');
  expect(await m.fetch()).toEqual(['0:again#1']);
  expect(await m.acknowledge([range(0, 0, ACCEPT)])).toBe('NONE');
});

test.each(['read_committed', 'read_uncommitted'])(
  'members get only committed records with %s',
  async (level) => {
    const { member, world } = await shareWorld({ ...EARLIEST, 'share.isolation.level': level });
    const producer = await new TransactionWorld(world).producer();
    const first = await member('first');
    await world.run(producer.send('aborted', 0, 't'));
    await producer.finish(false);
    await world.run(producer.send('kept', 0, 't'));
    expect(await first.fetch()).toEqual([]);
    await producer.finish(true);
    expect(await first.fetch()).toEqual(['2:kept#1']);
  },
);

test('a fetch brings all that is there, up to its limits', async () => {
  const { member, send } = await shareWorld();
  const a = await member('a');
  for (let count = 0; count < 30; count++) {
    const headers = [{ key: 'h', value: randomBytes(50_000) }];
    await send(['x'], { headers });
  }
  expect(await a.fetch({ maxRecords: 500 })).toHaveLength(20);
  expect(await a.fetch({ maxRecords: 500, maxWaitMs: 60_000 })).toHaveLength(10);
});
