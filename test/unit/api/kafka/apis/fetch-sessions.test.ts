import { expect, test, vi } from 'vitest';
import { Errors } from '../../../../../src/base/model/errors.ts';
import { accessWorld } from '../../../../support/access-world.ts';
import { KafkaFetcher } from '../../../../support/kafka-fetcher.ts';
import { item } from '../../../core/broker/broker-world.ts';
import { makeBatch } from '../../../core/log/log-world.ts';
import { ConnectionWorld } from '../connection-world.ts';

const NOT_FOUND = Errors.FETCH_SESSION_ID_NOT_FOUND.code;
const WRONG_EPOCH = Errors.INVALID_FETCH_SESSION_EPOCH.code;
const READ = { user: '*', consumer: '*' };
const CACHE = 'max.incremental.fetch.session.cache';
const at = (...partitions: number[]) => partitions.map((partition) => ({ topic: 't', partition }));
const errorOf = async (fetcher: KafkaFetcher, ...args) => (await fetcher.fetch(...args)).errorCode;

async function open(settings = {}) {
  const access = await accessWorld({ 'log.retention.ms': '-1', ...settings });
  const { world } = access;
  await world.createTopic('t', 3);
  await access.grant(READ);
  const connect = (user = 'ann', version = 12) => {
    const broker = { ...world.broker.api, as: () => access.as(user) };
    const connection = new ConnectionWorld(world, undefined, { broker });
    return new KafkaFetcher(connection.ask.bind(connection), version);
  };
  return {
    ...access,
    connect,
    replicas: world.broker.services.replicas,
    write: (partition: number) => world.produce([item('t', partition, makeBatch())]),
    async session(user = 'ann', positions = at(0, 1, 2)) {
      const fetcher = connect(user);
      expect((await fetcher.fetch(positions)).partitions).toHaveLength(positions.length);
      return fetcher;
    },
    /** Begins the next fetch of Ann's session. The list gets its response. */
    async waitIn(fetcher: KafkaFetcher, minBytes = 1) {
      const responses = [];
      const request = {
        id: fetcher.sessionId,
        epoch: fetcher.sessionEpoch++,
        usesIds: false,
        positions: [],
        forgotten: [],
      };
      const terms = { minBytes, maxBytes: 1e6, maxWaitMs: 0, isolation: 'read_uncommitted' };
      const ann = access.as('ann');
      // The first request of a new caller reads all partitions, and finds them idle.
      await world.run(ann.fetchInSession(request, terms).response);
      void ann
        .fetchInSession(
          { ...request, epoch: fetcher.sessionEpoch++ },
          { ...terms, maxWaitMs: 600_000 },
        )
        .response.then((each) => responses.push(each));
      await world.pass(10);
      expect(responses).toEqual([]);
      return responses;
    },
  };
}

test('idle partitions are neither looked up nor sent', async () => {
  const { session, write, replicas } = await open();
  const ann = await session();
  await write(1);
  const lookups = vi.spyOn(replicas, 'findById');
  expect((await ann.fetch()).partitions).toMatchObject([{ partition: 1, highWatermark: 1 }]);
  expect(lookups).toHaveBeenCalledTimes(1);
});

test('a wrong epoch, a change to topic ids and another user leave the session as it is', async () => {
  const { session, connect } = await open();
  const ann = await session();
  const next = { sessionId: ann.sessionId, sessionEpoch: 1 };
  for (const sessionEpoch of [2, -2])
    expect(await errorOf(ann, [], { sessionEpoch })).toBe(WRONG_EPOCH);
  expect(await errorOf(connect('ann', 13), [], next)).toBe(106);
  expect(await errorOf(connect('bob'), [], next)).toBe(NOT_FOUND);
  await connect('bob').fetch([], { ...next, sessionEpoch: -1 });
  expect(await errorOf(connect(), [], next)).toBe(0);
  expect(await errorOf(connect(), [], next)).toBe(WRONG_EPOCH);
});

test('a full fetch, or forgetting all partitions, closes the session', async () => {
  const { session } = await open();
  for (const args of [
    [[], { sessionEpoch: -1 }],
    [at(0), { sessionEpoch: 0 }],
    [[], {}, at(0, 1, 2)],
  ]) {
    const ann = await session();
    const { sessionId } = ann;
    expect(await errorOf(ann, ...args)).toBe(0);
    expect(ann.sessionId).not.toBe(sessionId);
    expect(await errorOf(ann, [], { sessionId, sessionEpoch: 1 })).toBe(NOT_FOUND);
  }
});

test('forgotten partitions and evicted sessions leave no watcher behind', async () => {
  const { session, waitIn, replicas } = await open({ [`${CACHE}.partitions`]: '2' });
  const watchers = new Set();
  for (const partition of [0, 1])
    vi.spyOn(replicas.partition('t', partition), 'whenChanged').mockImplementation((listener) => {
      watchers.add(listener);
      return () => watchers.delete(listener);
    });
  const ann = await session('ann', at(0, 1));
  await ann.fetch(at(2), {}, at(1));
  await waitIn(ann);
  expect(watchers.size).toBe(1);
  await session('bob', at(2));
  expect(watchers.size).toBe(0);
});

test('partitions take turns under maxBytes', async () => {
  const { session, write } = await open();
  const ann = await session();
  for (const partition of [0, 1, 2]) await write(partition);
  for (const partition of [0, 1, 2, 0]) {
    const { partitions } = await ann.fetch([], { maxBytes: 1 });
    expect(partitions.filter(({ records }) => records)).toMatchObject([{ partition }]);
  }
});

test('minBytes counts over idle partitions, and a waiting session does not expire', async () => {
  const { world, session, write, waitIn } = await open();
  const unused = await session();
  const responses = await waitIn(await session(), makeBatch().length + 1);
  await write(0);
  await world.pass(151_000);
  expect(responses).toEqual([]);
  await write(2);
  await world.pass(10);
  expect(responses).toMatchObject([{ results: at(0, 2) }]);
  expect(await errorOf(unused)).toBe(NOT_FOUND);
});

test('a right that is revoked during the wait ends all partitions', async () => {
  const { world, session, write, waitIn, revoke } = await open();
  const responses = await waitIn(await session());
  await revoke(READ);
  await write(0);
  await world.pass(10);
  const denied = { result: { error: Errors.TOPIC_AUTHORIZATION_FAILED, bytes: 0 } };
  expect(responses).toMatchObject([{ results: [denied, denied, denied] }]);
});

test('a leader that resigns ends the wait', async () => {
  const { world, session, waitIn, replicas } = await open();
  const responses = await waitIn(await session());
  const error = Errors.NOT_LEADER_OR_FOLLOWER;
  replicas.partition('t', 1).resign(error);
  await world.pass(10);
  expect(responses).toMatchObject([{ results: [{ partition: 1, result: { error } }] }]);
});

test('a redirect to a follower is repeated until the client follows it', async () => {
  const { session, replicas } = await open();
  const ann = await session('ann', at(0));
  vi.spyOn(replicas, 'nearbyReplica').mockReturnValue(2);
  for (const _ of [1, 2])
    expect((await ann.fetch([], { rackId: 'b' })).partitions).toMatchObject([
      { preferredReadReplica: 2 },
    ]);
});

test('a request that is overtaken fails, and the newer one gets its records', async () => {
  const { session, waitIn, write } = await open();
  const ann = await session();
  const responses = await waitIn(ann, 1e6);
  await write(0);
  expect((await ann.fetch()).partitions).toMatchObject(at(0));
  expect(responses).toMatchObject([{ error: { code: WRONG_EPOCH }, results: [] }]);
});

test('a throttled response has its records, and the session goes on', async () => {
  const { session, write, setQuota } = await open();
  const ann = await session();
  await setQuota({ user: 'ANONYMOUS' }, 'consumer_byte_rate', 10);
  for (const partition of [0, 1, 2]) await write(partition);
  const { throttleTimeMs, partitions } = await ann.fetch();
  expect(throttleTimeMs).toBeGreaterThan(0);
  expect(partitions.filter(({ records }) => records)).toHaveLength(3);
  expect(await errorOf(ann)).toBe(0);
});

test.each([
  ['slots', '4'],
  ['partitions', '12'],
])('the limit of %s falls on the largest user', async (limit, value) => {
  const { session } = await open({ [`${CACHE}.${limit}`]: value });
  const all = [];
  for (const user of ['bob', 'ann', 'ann', 'ann']) all.push(await session(user));
  expect((await session('ann')).sessionId).toBe(0);
  await all[1].fetch();
  all.push(await session('carol'));
  const errors = [];
  for (const each of all) errors.push(each.sessionId === 0 || (await errorOf(each)));
  expect(errors).toEqual([0, 0, NOT_FOUND, 0, 0]);
});

test('no session keeps memory beyond the limit: by growth, long names or a waiting fetch', async () => {
  const { session, waitIn } = await open({ [`${CACHE}.partitions`]: '3' });
  const long = [{ topic: 'x'.repeat(256), partition: 0 }];
  expect(await errorOf(await session(), at(3))).toBe(NOT_FOUND);
  expect(await errorOf(await session('ann', at(0)), long)).toBe(NOT_FOUND);
  expect((await session('ann', long)).sessionId).toBe(0);
  const responses = await waitIn(await session());
  await session('bob', at(0));
  expect(responses).toMatchObject([{ error: Errors.NONE, results: [] }]);
});

test('a zstd topic needs version 10, with or without a session', async () => {
  const { world, connect } = await open();
  await world.createTopic('z', 1, { 'compression.type': 'zstd' });
  const both = [{ topic: 'z', partition: 0 }, ...at(0)];
  const codes = async (fetcher: KafkaFetcher, ...args) =>
    (await fetcher.fetch(...args)).partitions.map(({ errorCode }) => errorCode);
  const { code } = Errors.UNSUPPORTED_COMPRESSION_TYPE;
  for (const version of [4, 9])
    expect(await codes(connect('ann', version), both)).toEqual([code, 0]);
  const ann = connect('ann', 10);
  expect(await codes(ann, both)).toEqual([0, 0]);
  ann.version = 9;
  expect(await codes(ann)).toEqual([code]);
});

test('sessions that were never used give way, also to the same user', async () => {
  const { world, session } = await open({ [`${CACHE}.slots`]: '2' });
  const used = await session();
  await used.fetch();
  const abandoned = await session();
  await world.pass(1_000);
  expect((await session()).sessionId).not.toBe(0);
  expect([await errorOf(used), await errorOf(abandoned)]).toEqual([0, NOT_FOUND]);
});
