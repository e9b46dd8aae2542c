import { expect, test } from 'vitest';
import { Errors } from '../../../../src/base/model/errors.ts';
import { produceMethod } from '../../../../src/base/rpc/api/log-service.ts';
import { transactionMethods } from '../../../../src/base/rpc/api/services.ts';
import { openStream } from '../../../../src/base/rpc/method.ts';
import { RpcCode, RpcError } from '../../../../src/base/rpc/transport.ts';
import { BatchView } from '../../../../src/core/records/batch-view.ts';
import { hostOf } from '../../../support/server-cluster.ts';
import { numbers } from '../group/group-world.ts';
import { transactionWorld } from './transaction-world.ts';

const out = (value: unknown) => ({ topic: 'out', value });
const sending = (value: unknown) => (tx) => void tx.send(out(value));
const ALL = { isolation: 'read_uncommitted' };

test('a return commits all sends, also those that nobody awaits, and gives the result', async () => {
  const { producer, run, values } = await transactionWorld();
  const result = producer().transaction((tx) => {
    void tx.send(out(1)).then(() => tx.send(out(3)));
    void tx.sendBatch([{ topic: 'in', value: 2 }]);
    return 'done';
  });
  expect(await run(result)).toBe('done');
  expect([await values(), await values('in')]).toEqual([[1, 3], [2]]);
});

test('a throw aborts, and each transaction has a new epoch whose sequences begin at 0', async () => {
  const { producer, run, values, failure, wire, count } = await transactionWorld();
  const one = producer();
  const error = new RangeError('no');
  await run(one.transaction(sending(1)));
  const aborted = one.transaction(async (tx) => {
    await tx.send(out(2));
    await tx.send(out(3));
    throw error;
  });
  expect(await failure(aborted)).toBe(error);
  await run(one.transaction(sending(4)));
  expect([await values(), await values('out', ALL)]).toEqual([
    [1, 4],
    [1, 2, 3, 4],
  ]);
  const batches = wire.produced.map(({ partitions }) => new BatchView(partitions[0].records, 0));
  expect(batches.map((each) => `${each.producerEpoch}/${each.baseSequence}`)).toEqual([
    '0/0',
    '1/0',
    '1/1',
    '2/0',
  ]);
  expect(
    ['InitTransactions', 'FindTransactionCoordinator', 'AllocateProducerId'].map(count),
  ).toEqual([1, 1, 0]);
});

test('a transaction that writes nothing has no end at the broker', async () => {
  const { producer, run, count } = await transactionWorld();
  const nothing = (tx) => Promise.all([tx.sendBatch([]), tx.commitOffsets('g', [])]);
  await run(producer().transaction(nothing));
  expect(count('EndTransaction')).toBe(0);
});

test('nothing lingers at a commit', async () => {
  const { producer, run, sleep, values, wire } = await transactionWorld();
  const one = producer({ lingerMs: 50_000 });
  await run(one.transaction(sending(0)));
  // The second record would linger, as the first has no answer yet.
  wire.onProduce = () => ({ delayMs: 20_000 });
  let sent = 0;
  const committed = one.transaction(async (tx) => {
    void tx.send(out(1));
    await sleep(10);
    void tx.send(out(2));
    void sleep(10).then(() => (sent = wire.produced.length));
  });
  await run(committed);
  expect([sent, await values()]).toEqual([3, [0, 1, 2]]);
});

test.each([
  ['SERIALIZATION_FAILED', (tx) => tx.send(out(1n))],
  ['UNKNOWN_TOPIC_OR_PARTITION', (tx) => tx.send({ topic: 'none', value: 1 })],
  ['MESSAGE_TOO_LARGE', (tx) => tx.send(out('x'.repeat(2_000_000)))],
  ['INVALID_ARGUMENT', (tx) => tx.send({ ...out(1), delayMs: 5 })],
  ['INVALID_ARGUMENT', (tx) => tx.schedule({ ...out(1), delayMs: 5 })],
  ['INVALID_ARGUMENT', (tx) => tx.sendBatch(out(1))],
  ['INVALID_ARGUMENT', (tx) => tx.commitOffsets('g', [{ topic: 'in', partition: 0, offset: 1 }])],
  [
    'UNKNOWN_TOPIC_OR_PARTITION',
    (tx) => tx.commitOffsets('g', [{ topic: 'none', partition: 0, nextOffset: 1 }]),
  ],
])(
  'a write that fails with %s aborts, even if the program catches it (%#)',
  async (code, write) => {
    const { producer, run, values, failure } = await transactionWorld();
    const one = producer();
    const failed = one.transaction(async (tx) => {
      await tx.send(out(1));
      await write(tx).catch(() => {});
      void tx.send(out(2));
    });
    expect((await failure(failed)).code).toBe(code);
    await run(one.transaction(sending(3)));
    expect(await values()).toEqual([3]);
  },
);

test('offsets move with the commit, and not with an abort', async () => {
  const { producer, run, failure, offsets, pass } = await transactionWorld();
  const one = producer();
  const to = (nextOffset) => [{ topic: 'in', partition: 0, nextOffset }];
  await run(
    one.transaction((tx) => void [tx.commitOffsets('g', to(3)), tx.commitOffsets('g', to(5))]),
  );
  await failure(
    one.transaction((tx) => tx.commitOffsets('g', to(9)).then(() => Promise.reject(new Error()))),
  );
  await pass(100);
  expect(await offsets()).toEqual([5]);
});

test('misuse is refused in clear words', async () => {
  const { producer, client, run, failure, values } = await transactionWorld();
  const one = producer();
  expect((await failure(one.send(out(1)))).message).toContain('producer.transaction(');
  expect((await failure(client.producer().transaction(() => {}))).message).toContain(
    'transactionalId',
  );
  expect((await failure(one.transaction())).message).toContain('with a function');
  expect((await failure(one.transaction(() => one.transaction(sending(1))))).message).toContain(
    'nested',
  );
  expect(() => producer({ acks: 'leader' })).toThrow("acks: 'all'");
  expect(() => producer({ idempotent: false })).toThrow('idempotent');
  expect(() => producer({ transactionalId: 7 })).toThrow('not 7');
  expect(() => client.producer({ transactionTimeoutMs: 5 })).toThrow('a transactional id');
  const tooLong = producer({ transactionTimeoutMs: 1e9 }).transaction(sending(1));
  expect((await failure(tooLong)).message).toContain('transaction.max.timeout.ms');
  const old = await run(one.transaction((tx) => tx));
  await run(
    one.transaction(async (tx) => void [old.send(out(1)).catch(() => {}), tx.send(out(2))]),
  );
  expect((await failure(old.send(out(1)))).message).toContain('is over');
  expect(await values()).toEqual([2]);
});

test('transactions that overlap take turns, and one that the running one awaits fails in the end', async () => {
  const { producer, run, sleep, values, failure } = await transactionWorld();
  const one = producer();
  const pair = (n) =>
    one.transaction(async (tx) => {
      void tx.send(out(2 * n));
      await sleep(50 - 10 * n);
      void tx.send(out(2 * n + 1));
    });
  await run(Promise.all(numbers(0, 4).map(pair)));
  expect(await values()).toEqual(numbers(0, 8));
  const first = one.transaction(() => second);
  const second = one.transaction(sending(9));
  expect((await failure(first)).code).toBe('REQUEST_TIMED_OUT');
});

test('close waits for the transactions that were asked for, but not for its caller', async () => {
  const { producer, client, run, sleep, values, failure, connect } = await transactionWorld();
  const one = producer();
  for (const value of [1, 2])
    void one.transaction((tx) => sleep(100).then(() => sending(value)(tx)));
  await run(one.close());
  expect(await values()).toEqual([1, 2]);
  expect((await failure(one.transaction(sending(3)))).code).toBe('CLOSED');
  const closed = Promise.withResolvers();
  const closing = producer().transaction(async (tx) => {
    await tx.send(out(4));
    closed.resolve(await client.close());
  });
  expect((await failure(closing)).code).toBe('CLOSED');
  await run(closed.promise);
  expect((await run((await connect()).admin().describeTransaction('billing'))).state).toContain(
    'Abort',
  );
});

test('the signal of close ends a transaction that hangs', async () => {
  const { producer, run, pass } = await transactionWorld();
  const one = producer();
  const failed = one.transaction(() => new Promise(() => {})).catch(({ code }) => code);
  await pass(500);
  await run(one.close({ signal: AbortSignal.abort() }));
  expect(await run(failed)).toBe('CLOSED');
});

test.each([
  'drop before',
  'drop after',
  { error: Errors.NOT_ENOUGH_REPLICAS },
  { storeThenError: Errors.NOT_LEADER_OR_FOLLOWER },
])('batches that meet %j are repeated in order, and stored once', async (action) => {
  const { producer, run, values, wire } = await transactionWorld();
  wire.onProduce = () => (wire.produced.length % 7 === 1 ? action : 'answer');
  const records = numbers(0, 2_000).map(out);
  await run(producer({ batchBytes: 1024 }).transaction((tx) => tx.sendBatch(records)));
  expect(await values('out', ALL)).toEqual(numbers(0, 2_000));
});

test('a send without an answer is aborted, which keeps its late batch out', async () => {
  const { producer, run, values, wire, failure, cluster } = await transactionWorld();
  const one = producer({ deliveryTimeoutMs: 2_000 });
  wire.onProduce = () => 'ignore';
  expect((await failure(one.transaction(sending(1)))).code).toBe('DELIVERY_TIMEOUT');
  wire.onProduce = () => 'answer';
  const response = Promise.withResolvers();
  const channel = cluster.servers.transport.connect(cluster.addresses[0], { maxMessageBytes: 1e6 });
  const stream = openStream(channel, produceMethod, {
    onMessage: ({ partitions }) =>
      partitions.length > 0 && response.resolve(partitions[0].error?.name),
    onDrain() {},
    onEnd() {},
    onClose() {},
  });
  stream.send(wire.produced[0]);
  expect(await run(response.promise)).toBe('INVALID_PRODUCER_EPOCH');
  await run(one.transaction(sending(2)));
  expect(await values('out', ALL)).toEqual([2]);
});

test.each(['request', 'answer'] as const)('a commit whose %s is lost is repeated', async (what) => {
  const { producer, run, values, lose } = await transactionWorld();
  const one = producer();
  lose('EndTransaction', what, 3);
  for (const value of [1, 2]) await run(one.transaction(sending(value)));
  expect(await values()).toEqual([1, 2]);
});

test.each([
  ['request', [2]],
  ['answer', [1, 2]],
] as const)(
  'with each %s lost the outcome is unknown, and the producer goes on',
  async (what, all) => {
    const { producer, run, values, lose, failure } = await transactionWorld();
    const one = producer({ deliveryTimeoutMs: 3_000 });
    lose('EndTransaction', what, Number.POSITIVE_INFINITY);
    expect((await failure(one.transaction(sending(1)))).code).toBe('OUTCOME_UNKNOWN');
    lose('InitTransactions', 'answer');
    await run(one.transaction(sending(2)));
    expect(await values()).toEqual(all);
  },
);

test('an abort without an answer does not let the next transaction commit its records', async () => {
  const { producer, run, values, lose, failure } = await transactionWorld();
  const one = producer({ requestTimeoutMs: 1_000 });
  lose('EndTransaction', 'request', Number.POSITIVE_INFINITY);
  await failure(
    one.transaction((tx) =>
      tx.send({ topic: 'in', value: 1 }).then(() => Promise.reject(new Error())),
    ),
  );
  lose('', 'request');
  await run(one.transaction(sending(2)));
  expect([await values('in'), await values()]).toEqual([[], [2]]);
});

test('a commit that is fenced after an attempt without an answer has an unknown outcome', async () => {
  const { producer, values, wire, failure, lose } = await transactionWorld();
  const one = producer();
  wire.aroundCall = async (method, send) => {
    if (method !== 'EndTransaction') return await send();
    lose('', 'request');
    await send();
    await producer().transaction(() => {});
    throw new RpcError({ code: RpcCode.UNAVAILABLE, message: 'lost' });
  };
  expect((await failure(one.transaction(sending(1)))).code).toBe('OUTCOME_UNKNOWN');
  expect((await failure(one.transaction(sending(2)))).code).toBe('PRODUCER_FENCED');
  expect(await values()).toEqual([1]);
});

test('a signal ends a transaction at once: while it waits, begins, writes or commits', async () => {
  const { producer, run, pass, values, failure, wire, sleep } = await transactionWorld();
  const one = producer();
  const reason = new RangeError('too late');
  const abortedAfter = async (ms: number, work) => {
    const abort = new AbortController();
    const failed = one.transaction(work, { signal: abort.signal }).catch((error) => error);
    await pass(ms);
    abort.abort(reason);
    const [outcome] = await Promise.all([Promise.race([failed, sleep(1)]), pass(2)]);
    return outcome;
  };
  const slow = (name: string) => {
    wire.aroundCall = (method, send) => (method === name ? sleep(1_000).then(send) : send());
  };
  slow('InitTransactions');
  expect(await abortedAfter(100, sending('begins'))).toBe(reason);
  expect(await abortedAfter(100, sending('waits'))).toBe(reason);
  await pass(2_000);
  const writing = (tx) => tx.send(out('writes')).then(() => new Promise(() => {}));
  expect(await abortedAfter(500, writing)).toBe(reason);
  await pass(2_000);
  slow('EndTransaction');
  expect((await abortedAfter(500, sending('commits'))).code).toBe('OUTCOME_UNKNOWN');
  const signal = AbortSignal.abort(reason);
  expect(await failure(one.transaction(sending('never'), { signal }))).toBe(reason);
  await run(one.transaction(sending('next')));
  expect([await values(), await values('out', ALL)]).toEqual([
    ['commits', 'next'],
    ['writes', 'commits', 'next'],
  ]);
});

const afterPause = [
  ['a send', (tx) => tx.send(out(2))],
  ['a send elsewhere', (tx) => tx.send({ topic: 'in', value: 2 })],
  ['offsets', (tx) => tx.commitOffsets('g', [{ topic: 'in', partition: 0, nextOffset: 1 }])],
  ['the commit', () => {}],
] as const;

test.each(afterPause)(
  '%s after the time-out says why, and the producer goes on',
  async (_, next) => {
    const { producer, run, values, sleep, failure, count } = await transactionWorld();
    const one = producer({ transactionTimeoutMs: 1_000 });
    const late = one.transaction((tx) =>
      tx
        .send(out(1))
        .then(() => sleep(2_000))
        .then(() => next(tx)),
    );
    expect(await failure(late)).toMatchObject({
      code: 'TRANSACTION_ABORTED',
      retriable: true,
      message: expect.stringContaining('1000 ms'),
    });
    await run(one.transaction(sending(3)));
    expect([await values(), await values('in'), count('InitTransactions')]).toEqual([[3], [], 1]);
  },
);

test.each(afterPause)('%s after a takeover fences the producer for good', async (_, next) => {
  const { producer, run, values, failure, pass } = await transactionWorld();
  const [old, young] = [producer(), producer()];
  const takeOver = Promise.withResolvers();
  const fenced = old.transaction((tx) =>
    tx
      .send(out(1))
      .then(() => takeOver.promise)
      .then(() => next(tx)),
  );
  await pass(1_000);
  takeOver.resolve(young.transaction(sending(3)));
  expect((await failure(fenced)).code).toBe('PRODUCER_FENCED');
  expect((await failure(old.transaction(sending(4)))).code).toBe('PRODUCER_FENCED');
  await run(young.transaction(sending(5)));
  expect(await values()).toEqual([3, 5]);
});

test('an id that has expired begins anew', async () => {
  const settings = { 'transactional.id.expiration.ms': '1000' };
  const { producer, run, values, failure, pass } = await transactionWorld(1, { settings });
  const one = producer();
  await run(one.transaction(sending(1)));
  await pass(5_000);
  expect((await failure(one.transaction(sending(2)))).code).toBe('TRANSACTION_ABORTED');
  await run(one.transaction(sending(3)));
  // After a long rest the producer asks first.
  await pass(70_000);
  await run(one.transaction(sending(4)));
  expect(await values()).toEqual([1, 3, 4]);
});

test('the producer takes the id that the end of a transaction gives', async () => {
  const { producer, run, wire, cluster, admin } = await transactionWorld();
  const { initTransactions, endTransaction } = transactionMethods;
  const one = producer();
  await run(one.transaction(sending(1)));
  const { producerId } = await run(admin.describeTransaction('billing'));
  // Going through all epochs takes too long. An id of another name has a fresh producer id, too.
  const request = { transactionalId: 'other', timeoutMs: 1_000 };
  const other = await cluster.servers.call(1, initTransactions, request);
  wire.aroundCall = (method, send) =>
    send().then((response) =>
      method === 'EndTransaction' ? endTransaction.response.encode(other) : response,
    );
  await run(one.transaction(sending(2)));
  await run(one.transaction(sending(3)).catch(() => {}));
  const ids = wire.produced.map(
    ({ partitions }) => new BatchView(partitions[0].records, 0).producerId,
  );
  expect(ids).toEqual([producerId, producerId, other.producer.producerId]);
});

/** Three nodes, of which node 2 coordinates all transactional ids. Topics are on node 1. */
async function withCoordinatorOn2() {
  const world = await transactionWorld(1, { nodes: 3 });
  const { run, admin } = world;
  const one = world.producer();
  await run(one.transaction(sending(0)));
  const partitions = [{ topic: '__transaction_state', partition: 0, replicaIds: [2, 3, 1] }];
  await run(admin.reassignPartitions({ partitions }));
  await world.pass(500);
  await run(admin.electLeaders());
  await world.pass(500);
  expect((await run(admin.describeTransaction('billing'))).coordinatorId).toBe(2);
  return { ...world, one };
}

test.each(['before', 'within'])(
  'a transaction outlasts the death of its coordinator %s it',
  async (when) => {
    const { one, run, cluster, values } = await withCoordinatorOn2();
    const committed = one.transaction(async (tx) => {
      if (when === 'within') await tx.send(out(1));
      cluster.servers.crash(2);
      if (when === 'before') await tx.send(out(1));
      void tx.send({ topic: 'in', value: 2 });
    });
    await run(committed);
    expect([await values(), await values('in')]).toEqual([[0, 1], [2]]);
  },
);

test('a coordinator that is cut off does not fence the epoch that its successor has given', async () => {
  const { one, run, cluster, admin } = await withCoordinatorOn2();
  for (const id of [1, 3]) cluster.servers.wires.cut(hostOf(2), hostOf(id));
  await run(one.transaction(sending(1)));
  const producer = await run(admin.describeTransaction('billing'));
  const request = { transactionalId: 'billing', producer, commit: true };
  const refusal = await cluster.servers
    .call(2, transactionMethods.endTransaction, request, 60_000)
    .catch((error) => error);
  expect(refusal.status.errorCode).toBe(Errors.NOT_COORDINATOR.code);
});

test('a function that never returns holds up neither the next transaction nor `close`', async () => {
  const { producer, failure, run, values } = await transactionWorld();
  const own = producer({ transactionTimeoutMs: 1_000 });
  const never = new Promise(() => {});
  const stuck = own.transaction((tx) => tx.send({ topic: 'out', value: 1 }).then(() => never));
  expect((await failure(stuck)).message).toContain('has not returned within 1000 ms');
  await run(own.transaction((tx) => tx.send({ topic: 'out', value: 2 })));
  const idle = own.transaction(() => never).catch((error) => error.code);
  await run(own.close());
  expect([await idle, await values()]).toEqual(['TRANSACTION_ABORTED', [2]]);
});
