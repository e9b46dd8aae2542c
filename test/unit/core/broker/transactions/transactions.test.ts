import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import type { AssignedPartition } from '../../../../../src/core/broker/groups/group-member.ts';
import { failure } from '../../../../support/api-failure.ts';
import { makeBatch } from '../../log/log-world.ts';
import { type BrokerWorld, item } from '../broker-world.ts';
import { TransactionWorld, transactionalBatch } from './transaction-world.ts';

let t: TransactionWorld;
let world: BrokerWorld;
const run = <T>(promise: Promise<T>) => world.run(promise);

beforeEach(async () => {
  t = await TransactionWorld.open();
  ({ world } = t);
});

afterEach(() =>
  expect([world.failures, world.lines.filter(({ level }) => level === 'error')]).toEqual([[], []]),
);

describe('a transaction', () => {
  test('shows its records in all partitions when it commits, and none when it aborts', async () => {
    const producer = await t.producer();
    await run(Promise.all([producer.send('a'), producer.send('b', 1)]));
    expect([await t.values(0), await t.values(0, 'read_uncommitted')]).toEqual([[], ['a']]);
    await producer.finish(true);
    await run(producer.send('c'));
    await producer.finish(false);
    await run(producer.send('d'));
    await producer.finish(true);
    for (const restart of [false, true]) {
      if (restart) await world.crashAndStart();
      expect([await t.values(0), await t.values(1)]).toEqual([['a', 'd'], ['b']]);
    }
  });

  test('holds back later records of others, and wakes their readers when it ends', async () => {
    const [first, second] = [await t.producer('first'), await t.producer('second')];
    await run(first.send('a'));
    await run(second.send('b'));
    await second.finish(true);
    const request = {
      topic: 'orders',
      partition: 0,
      topicId: new Uint8Array(0),
      leaderEpoch: -1,
      offset: 0,
      maxBytes: 1e6,
    };
    const terms = {
      minBytes: 1,
      maxBytes: 1e6,
      maxWaitMs: 50_000,
      isolation: 'read_committed',
    } as const;
    let responses: Awaited<ReturnType<typeof t.api.fetchOnce>['answered']> | undefined;
    void t.api.fetchOnce([request], terms).answered.then((got) => {
      responses = got;
    });
    await world.pass(1000);
    expect(responses).toBe(undefined);
    await first.finish(false);
    expect(responses).toMatchObject([
      {
        aborts: [{ producerId: first.epoch.producerId, firstOffset: 0 }],
        offsets: { lastStableOffset: 4 },
      },
    ]);
  });

  test('keeps the order of batches that wait for the coordinator, also right after a decision', async () => {
    const producer = await t.producer();
    await run(producer.send('0'));
    await run(producer.end(true));
    expect(await run(Promise.all([...'12345'].map((value) => producer.send(value))))).toEqual(
      Array(5).fill('NONE'),
    );
    await producer.finish(true);
    expect(await t.values()).toEqual([...'012345']);
  });

  test('is aborted by its time-out, also after a restart, and its producer goes on', async () => {
    const producer = await t.producer('slow', { timeoutMs: 3000 });
    await run(producer.send('late'));
    await world.crashAndStart();
    expect(t.api.listOpenTransactions()).toMatchObject([{ topic: 'orders', firstOffset: 0 }]);
    await world.pass(3500);
    expect(t.api.listOpenTransactions()).toEqual([]);
    expect(await run(producer.send('later'))).toBe('INVALID_PRODUCER_EPOCH');
    expect(await run(failure(producer.end(true)))).toMatch(/TRANSACTION_ABORTABLE.*3000 ms/);
    await producer.finish(false);
    await run(producer.send('good'));
    await producer.finish(true);
    expect(await t.values()).toEqual(['good']);
  });

  test('is finished by the next coordinator if it was decided', async () => {
    const producer = await t.producer();
    await run(producer.send('a'));
    await run(producer.end(true));
    await world.crashAndStart();
    await world.pass(200);
    expect(await t.values()).toEqual(['a']);
    expect(await run(t.api.describeTransaction('billing'))).toMatchObject({
      state: 'CompleteCommit',
    });
  });

  test('ends although one of its topics is deleted', async () => {
    await world.createTopic('gone', 1);
    const producer = await t.producer();
    await run(Promise.all([producer.send('a'), producer.send('b', 0, 'gone')]));
    await run(t.api.deleteTopics([{ name: 'gone' }]));
    await producer.finish(true);
    expect(await run(t.api.describeTransaction('billing'))).toMatchObject({
      state: 'CompleteCommit',
    });
  });

  test('lets a deletion wait for its marker', async () => {
    const producer = await t.producer();
    await run(producer.send('a'));
    const deleted = t.api.deleteRecords('orders', 0, 1);
    await producer.finish(true);
    expect(await run(deleted)).toMatchObject({ offset: 1, detail: '' });
  });

  test('keeps its records from deletion', async () => {
    const producer = await t.producer();
    await run(producer.send('a'));
    expect((await run(t.api.deleteRecords('orders', 0, 1))).detail).toMatch(
      /open transaction from offset 0/,
    );
    expect(await run(t.api.deleteRecords('orders', 0, -1))).toMatchObject({ offset: 0 });
    expect(world.broker.deletableBelow(t.partition().log)).toBe(0);
  });
});

describe('a partition refuses', () => {
  test('a transactional batch without a transactional id', async () => {
    const { epoch } = await t.producer();
    const [result] = await world.produce([item('orders', 0, transactionalBatch(epoch, 0, 'a'))]);
    expect(result!.error.name).toBe('INVALID_TXN_STATE');
  });

  test('the batches of a producer that another has fenced, and drops what it has stored', async () => {
    const zombie = await t.producer();
    await run(zombie.send('a'));
    await t.producer();
    expect(await run(Promise.all([zombie.send('b'), zombie.send('c', 1)]))).toEqual([
      'PRODUCER_FENCED',
      'PRODUCER_FENCED',
    ]);
    expect([await t.values(), t.partition().lastStableOffset]).toEqual([[], 2]);
  });

  test('a batch of the first protocol before its partition is added, and after its marker', async () => {
    const producer = await t.producer('old', { adds: false });
    expect(await run(producer.send('early', 1))).toBe('TRANSACTION_ABORTABLE');
    await run(
      t.api.addPartitionsToTransaction('old', producer.epoch, [{ topic: 'orders', partition: 0 }]),
    );
    expect(await run(producer.send('a'))).toBe('NONE');
    await producer.finish(true);
    expect(await run(producer.send('late'))).toBe('TRANSACTION_ABORTABLE');
    expect([await t.values(), t.api.listOpenTransactions()]).toEqual([['a'], []]);
  });

  test('the late copy of a marker inside the next transaction', async () => {
    const { service } = world.broker.services.transactions;
    const { writeMarkers } = service;
    const requests: Parameters<typeof writeMarkers>[0][] = [];
    Object.assign(service, {
      writeMarkers: (request: (typeof requests)[0]) => {
        requests.push(request);
        return writeMarkers(request);
      },
    });
    const producer = await t.producer();
    for (const value of ['a', 'b']) {
      await run(producer.send(value));
      await producer.finish(true);
    }
    await run(producer.send('c'));
    const responses = await run(Promise.all(requests.map(writeMarkers)));
    expect(responses.map(({ markers }) => markers[0]!.error?.code)).toEqual([52, undefined]);
    await producer.finish(false);
    expect(await t.values()).toEqual(['a', 'b']);
  });

  test('a batch whose transaction has ended while the answer of the coordinator was on its way', async () => {
    const producer = await t.producer('old', { adds: false });
    await run(
      t.api.addPartitionsToTransaction('old', producer.epoch, [{ topic: 'orders', partition: 0 }]),
    );
    const { service } = world.broker.services.transactions;
    const { enlist } = service;
    const held = Promise.withResolvers<void>();
    Object.assign(service, {
      enlist: (request: never) => enlist(request).finally(() => held.promise),
    });
    const sent = producer.send('late');
    await world.pass(100);
    await producer.finish(false);
    held.resolve();
    expect([await run(sent), t.api.listOpenTransactions()]).toEqual(['TRANSACTION_ABORTABLE', []]);
  });

  test('batches with the producer id of another, in a transaction or outside', async () => {
    const victim = await t.producer();
    const transaction = { transactionalId: 'other', adds: true };
    const intrude = async (sequence: number): Promise<string> => {
      const items = [item('orders', 0, transactionalBatch(victim.epoch, sequence, 'foreign'))];
      return (await t.api.produce(items, { acks: 'all', timeoutMs: 5000, transaction }))[0]!.error
        .name;
    };
    for (const sequence of [0, 1])
      expect(await run(Promise.all([intrude(sequence), victim.send(`${sequence}`)]))).toEqual([
        'INVALID_PRODUCER_ID_MAPPING',
        'NONE',
      ]);
    await victim.finish(true);
    const plain = makeBatch({
      producer: { id: victim.epoch.producerId, epoch: 32_000, baseSequence: 0 },
    });
    expect((await world.produce([item('orders', 0, plain)]))[0]!.error.name).toBe(
      'INVALID_TXN_STATE',
    );
    expect(await t.values()).toEqual(['0', '1']);
  });

  test('transactions if its topic has a key index', async () => {
    await world.createTopic('events', 1, {
      'key.index': 'events',
      'allowed.writes': 'all',
      'retention.ms': '-1',
    });
    expect(await run((await t.producer()).send('a', 0, 'events'))).toBe('INVALID_RECORD');
  });
});

describe('an offset in a transaction', () => {
  test('counts when it commits, also after a restart', async () => {
    const producer = await t.producer();
    expect(await run(producer.commitOffset(5))).toBe('NONE');
    await world.crashAndStart();
    expect([await t.offset(), await run(t.api.fetchOffsets('readers'))]).toEqual(['pending', []]);
    expect((await run(t.api.deleteGroup('readers'))).name).toBe('NON_EMPTY_GROUP');
    await producer.finish(true);
    await run(producer.commitOffset(9));
    await producer.finish(false);
    expect(await t.offset()).toBe(5);
    await world.crashAndStart();
    expect(await t.offset()).toBe(5);
  });

  test('loses against a later record, although its marker comes last', async () => {
    const [first, second] = [await t.producer('first'), await t.producer('second')];
    await run(first.commitOffset(1));
    await run(second.commitOffset(2));
    await second.finish(true);
    await first.finish(true);
    expect(await t.offset()).toBe(2);
  });

  test('is refused from a member that the group does not have', async () => {
    const producer = await t.producer();
    expect(await run(producer.commitOffset(1, { memberId: 'gone', generation: 3 }))).toBe(
      'ILLEGAL_GENERATION',
    );
  });

  test('keeps its partition from a new member until it counts', async () => {
    const producer = await t.producer();
    await run(producer.commitOffset(5));
    const shown = (assignment: readonly AssignedPartition[] | null) =>
      assignment?.map((each) => `${each.partition}@${each.committedOffset}`);
    const news: unknown[] = [];
    const membership = {
      groupId: 'readers',
      memberId: '',
      memberEpoch: 0,
      instanceId: null,
      rackId: null,
      clientId: 'c',
      clientHost: 'h',
      subscribedTopicNames: ['orders'],
      subscribedTopicRegex: null,
      ownedPartitions: [],
      rebalanceTimeoutMs: 1000,
      sessionTimeoutMs: undefined,
    };
    const member = await run(
      t.api.openMember(membership, {
        changed: ({ assignment }) => news.push(shown(assignment)),
        failed: (error) => news.push(error),
      }),
    );
    expect(shown((await run(member.join())).assignment)).toEqual(['1@-1']);
    await producer.finish(true);
    expect(news).toEqual([['0@5', '1@-1']]);
  });
});

describe('an operator', () => {
  test('aborts a transaction at its coordinator', async () => {
    const producer = await t.producer();
    await run(producer.send('a'));
    expect(await run(t.api.listTransactions(true))).toMatchObject([
      { transactionalId: 'billing', state: 'Ongoing' },
    ]);
    expect([
      await run(t.api.abortTransaction('billing')),
      await run(t.api.abortTransaction('billing')),
    ]).toEqual([true, false]);
    await world.pass(200);
    expect([await t.values(), t.partition().lastStableOffset]).toEqual([[], 2]);
  });

  test('aborts a transaction that no coordinator knows', async () => {
    const { epoch } = await t.producer();
    t.partition().append(transactionalBatch(epoch, 0, 'a'), 'transaction');
    const place = { topic: 'orders', partition: 0 };
    expect(
      await run(failure(t.api.abortHangingTransaction(place, { ...epoch, producerEpoch: 9 }))),
    ).toMatch(/has epoch 0, not 9/);
    await run(t.api.abortHangingTransaction(place, epoch));
    expect([await t.values(), t.partition().lastStableOffset]).toEqual([[], 2]);
  });
});

test('an id expires, and its producer is told', async () => {
  t = await TransactionWorld.open({ 'transactional.id.expiration.ms': '2000' });
  ({ world } = t);
  const producer = await t.producer();
  await world.pass(5000);
  expect(await run(t.api.listTransactions(false))).toEqual([]);
  expect(await run(producer.send('a'))).toBe('INVALID_PRODUCER_ID_MAPPING');
});

test('of two producers that wait for an abort, the later one gets the id', async () => {
  const producer = await t.producer();
  await run(producer.send('a'));
  const init = () => t.api.initTransactions('billing', null, 60_000);
  const [earlier, later] = await run(Promise.allSettled([init(), init()]));
  expect(earlier.reason?.error.name).toBe('CONCURRENT_TRANSACTIONS');
  producer.epoch = later.value;
  await run(producer.send('b'));
  await producer.finish(true);
  expect(await t.values()).toEqual(['b']);
});

test('a coordinator that may be deposed does not take a commit for a repeat', async () => {
  const writer = await t.producer();
  await run(writer.send('a'));
  const commit = { ...writer.epoch, commits: true, raisesEpoch: true };
  await writer.finish(true);
  await run(t.api.endTransaction('billing', commit));
  t.partition(0, '__transaction_state').isCurrent = async () => false;
  await expect(run(t.api.endTransaction('billing', commit))).rejects.toThrow('cannot confirm');
});

test('a group coordinator that may be deposed gives no stable offset', async () => {
  const writer = await t.producer();
  await run(writer.commitOffset(5));
  await writer.finish(true);
  expect(await t.offset()).toBe(5);
  t.partition(0, '__consumer_offsets').isCurrent = async () => false;
  await expect(t.offset()).rejects.toMatchObject({ error: { name: 'NOT_COORDINATOR' } });
});

test('a transaction is complete only when its markers are safe', async () => {
  const writer = await t.producer();
  await run(writer.send('a'));
  const waits = [];
  t.partition().whenSafe = (_, wait) => waits.push(wait);
  await writer.finish(true);
  let isNextStored = false;
  const next = writer.send('b', 1).finally(() => {
    isNextStored = true;
  });
  await world.pass(100);
  expect(isNextStored).toBe(false);
  for (const { settle } of waits) settle(null);
  expect(await run(next)).toBe('NONE');
});

test.each([
  [-2, 0],
  [3, -2],
])('a producer that claims id %d with epoch %d is refused', async (producerId, producerEpoch) => {
  await t.producer();
  const init = t.api.initTransactions('odd', { producerId, producerEpoch }, 60_000);
  await expect(run(init)).rejects.toMatchObject({
    error: { name: 'INVALID_REQUEST' },
    message: expect.stringContaining('neither can be negative'),
  });
});
