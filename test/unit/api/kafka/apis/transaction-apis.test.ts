import { expect, test } from 'vitest';
import { Speakers } from '../../../../../src/api/kafka/speakers.ts';
import { apiNamed, requestFrame } from '../../../../support/kafka-requests.ts';
import { codesIn, requestOf } from '../../../../support/kafka-rights.ts';
import {
  TransactionWorld,
  transactionalBatch,
} from '../../../core/broker/transactions/transaction-world.ts';
import { ConnectionWorld } from '../connection-world.ts';
import { TwinWire } from '../twin-wire.ts';

async function open() {
  const scene = await TransactionWorld.open();
  const { world } = scene;
  const speakers = new Speakers();
  const connect = () => new ConnectionWorld(world, new TwinWire(), { speaker: speakers.next() });
  const kafka = connect();
  const ask = (api, version, given = {}) => kafka.ask(api, version, requestOf(api, given));
  /** A producer, with all that its requests name. */
  const start = async (transactionalId = 'billing') => {
    const found = await ask('FindCoordinator', 3, { keyType: 1, key: transactionalId });
    expect(found).toMatchObject({ errorCode: 0, nodeId: 1 });
    await ask('FindCoordinator', 3, { key: 'readers' });
    const asked = { transactionalId, transactionTimeoutMs: 10_000 };
    const { producerId, producerEpoch } = await ask('InitProducerId', 4, asked);
    return {
      ...asked,
      producerId,
      producerEpoch,
      v3AndBelowTransactionalId: transactionalId,
      v3AndBelowProducerId: producerId,
      v3AndBelowProducerEpoch: producerEpoch,
      name: 'orders',
      groupId: 'readers',
      acks: -1,
      timeoutMs: 5_000,
      committedOffset: 7,
    };
  };
  const codes = async (api, version, given) => codesIn(await ask(api, version, given));
  const add = (producer, version = 3, partitions = [0]) =>
    codes('AddPartitionsToTxn', version, { ...producer, partitions });
  const send = (producer, version, value = 'a', sequence = 0) => {
    const records = [transactionalBatch(producer, sequence, value)];
    return codes('Produce', version, { ...producer, records });
  };
  const offset = async (requireStable) => {
    const asked = { groupId: 'readers', name: 'orders', partitionIndexes: [0], requireStable };
    const [{ errorCode, committedOffset }] = (await ask('OffsetFetch', 7, asked)).topics[0]
      .partitions;
    return [errorCode, committedOffset];
  };
  return { scene, world, kafka, connect, ask, start, codes, add, send, offset };
}

test.each([
  [true, ['a'], 7],
  [false, [], -1],
])('the first protocol ends records and offsets together: %s', async (committed, values, at) => {
  const { scene, world, start, codes, add, send, offset } = await open();
  const producer = await start();
  expect(await add(producer)).toEqual([]);
  expect(await send(producer, 11)).toEqual([]);
  expect(await codes('AddOffsetsToTxn', 4, producer)).toEqual([]);
  expect(await codes('TxnOffsetCommit', 4, producer)).toEqual([]);
  expect([await offset(true), await offset(false)]).toEqual([
    [88, -1],
    [0, -1],
  ]);
  expect(await codes('EndTxn', 4, { ...producer, committed })).toEqual([]);
  await world.pass(200);
  expect([await scene.values(), await offset(true)]).toEqual([values, [0, at]]);
  // The epoch has stayed.
  expect(await add(producer)).toEqual([]);
});

test('in the second protocol a write adds its partition, and the end tells the next epoch', async () => {
  const { scene, world, ask, start, codes, send, offset } = await open();
  const producer = await start();
  expect(await send(producer, 12)).toEqual([]);
  expect(await codes('TxnOffsetCommit', 5, producer)).toEqual([]);
  const next = { errorCode: 0, producerId: producer.producerId, producerEpoch: 1 };
  expect(await ask('EndTxn', 5, { ...producer, committed: true })).toMatchObject(next);
  await world.pass(200);
  expect([await scene.values(), await offset(true)]).toEqual([['a'], [0, 7]]);
});

test('a write that was not added gets the error that its version knows', async () => {
  const { start, codes, send } = await open();
  const producer = await start();
  expect([await send(producer, 10), await send(producer, 11)]).toEqual([[48], [120]]);
  expect(await codes('TxnOffsetCommit', 3, producer)).toEqual([48]);
  expect(await codes('TxnOffsetCommit', 4, producer)).toEqual([120]);
});

test('a fenced producer gets the error that its version knows', async () => {
  const { start, codes, send } = await open();
  const fenced = await start();
  await start();
  for (const [api, since] of Object.entries({
    InitProducerId: 4,
    AddPartitionsToTxn: 2,
    AddOffsetsToTxn: 2,
    EndTxn: 2,
  })) {
    const given = api === 'AddPartitionsToTxn' ? { ...fenced, partitions: [0] } : fenced;
    const told = [await codes(api, since - 1, given), await codes(api, since, given)];
    expect(told, api).toEqual([[47], [90]]);
  }
  expect([await send(fenced, 12), await codes('TxnOffsetCommit', 5, fenced)]).toEqual([[47], [47]]);
});

test('after a time-out a producer cannot write or commit, but abort and recover', async () => {
  const { world, ask, start, codes, send } = await open();
  const producer = await start();
  await send(producer, 12);
  await world.pass(11_000);
  expect(await send(producer, 12, 'b', 1)).toEqual([47]);
  expect(await codes('TxnOffsetCommit', 5, producer)).toEqual([47]);
  for (const version of [4, 5])
    expect(await codes('EndTxn', version, { ...producer, committed: true })).toEqual([90]);
  const logged = world.lines.find(({ fields }) => fields.request === 'EndTxn');
  expect(logged.fields).toMatchObject({
    subject: 'billing',
    detail: expect.stringMatching(/time-out/),
  });
  expect(await ask('EndTxn', 5, producer)).toMatchObject({ errorCode: 0, producerEpoch: 1 });
  expect(await ask('InitProducerId', 4, producer)).toMatchObject({
    errorCode: 0,
    producerEpoch: 2,
  });
});

test.each([
  [{ producerEpoch: -1 }, 42],
  [{ transactionalId: '' }, 42],
  [{ transactionTimeoutMs: 900_001 }, 50],
])('InitProducerId refuses %j', async (wrong, code) => {
  const { start, codes } = await open();
  expect(await codes('InitProducerId', 4, { ...(await start()), ...wrong })).toEqual([code]);
});

test('a new producer may say that it is producer 0, as @platformatic/kafka does', async () => {
  const { ask, send } = await open();
  await ask('FindCoordinator', 3, { keyType: 1, key: 'id' });
  const claim = { transactionalId: 'id', producerId: 0, producerEpoch: 0 };
  const given = await ask('InitProducerId', 5, { ...claim, transactionTimeoutMs: 5_000 });
  expect(given).toMatchObject({ errorCode: 0, producerEpoch: 0 });
  const { producerId } = given;
  expect(
    await send({ ...claim, producerId, name: 'orders', acks: -1, timeoutMs: 5_000 }, 12),
  ).toEqual([]);
});

test('one unknown partition keeps all out of the transaction', async () => {
  const { start, add, send } = await open();
  const producer = await start();
  expect(await add(producer, 3, [0, 2])).toEqual([3, 55]);
  expect(await send(producer, 11)).toEqual([120]);
});

test('a member with another epoch is told so in the words of the classic protocol', async () => {
  const { ask, start, codes } = await open();
  const producer = await start();
  const member = { groupId: 'readers', memberId: 'bWVtYmVyLW9mLXRoZS13YQ' };
  const { memberEpoch } = await ask('ConsumerGroupHeartbeat', 1, {
    ...member,
    subscribedTopicNames: ['orders'],
    rebalanceTimeoutMs: 9_000,
    topicPartitions: [],
  });
  const commit = (generationId) =>
    codes('TxnOffsetCommit', 5, { ...producer, ...member, generationId });
  expect([await commit(memberEpoch + 1), await commit(memberEpoch)]).toEqual([[22], []]);
});

test('a late EndTxn on a connection that its client has given up does not end the next transaction', async () => {
  const { world, kafka, connect, start, add } = await open();
  const producer = await start();
  await add(producer);
  const abort = requestOf('EndTxn', producer);
  const newer = connect();
  await newer.ask('EndTxn', 3, abort);
  await newer.ask('AddOffsetsToTxn', 3, requestOf('AddOffsetsToTxn', producer));
  await kafka.send(requestFrame(apiNamed('EndTxn'), 3, 1, abort));
  await world.pass(200);
  expect((await world.run(world.useCases.describeTransaction('billing'))).state).toBe('Ongoing');
  expect(kafka.refused).toEqual(['a newer connection speaks for the transaction']);
});

test('a request that is refused closes no connection of the producer', async () => {
  const { connect, start, add } = await open();
  const producer = await start();
  const stranger = { ...producer, transactionalId: 'other', name: 'none', partitions: [0] };
  for (const api of ['AddPartitionsToTxn', 'AddOffsetsToTxn', 'EndTxn'])
    expect(codesIn(await connect().ask(api, 3, requestOf(api, stranger)))).not.toEqual([]);
  expect(await add(producer)).toEqual([]);
});

test('an operator can abort only a hanging transaction in a partition, and not commit it', async () => {
  const { world, scene, start, codes, send } = await open();
  const producer = await start();
  await send(producer, 12);
  const write = (more) =>
    codes('WriteTxnMarkers', 1, { ...producer, partitionIndexes: [0], ...more });
  expect(await write({ transactionResult: true })).toEqual([42]);
  expect(await write({ producerEpoch: 1 })).toEqual([47]);
  expect(await write({ name: 'none' })).toEqual([3]);
  expect(await write({})).toEqual([44]);
  expect(scene.partition().readableEnd('read_committed')).toBe(0);
  await world.run(world.useCases.deleteTopics([{ name: '__transaction_state' }], true, true));
  expect([await write({}), await write({})]).toEqual([[], []]);
  expect([scene.partition().readableEnd('read_committed'), await scene.values()]).toEqual([2, []]);
});

test('transactions are described, and listed by each filter', async () => {
  const { world, ask, start, add } = await open();
  const [old, young] = [await start('old'), await start('young')];
  await add(old, 3, [0, 1]);
  await world.pass(5_000);
  await add(young);
  await start(`${'a'.repeat(200)}!`);
  const transactionalIds = ['old', 'none', 'old'];
  expect(
    (await ask('DescribeTransactions', 0, { transactionalIds })).transactionStates,
  ).toMatchObject([
    {
      errorCode: 0,
      transactionState: 'Ongoing',
      transactionTimeoutMs: 10_000,
      producerId: old.producerId,
      topics: [{ topic: 'orders', partitions: [0, 1] }],
    },
    { errorCode: 105, transactionalId: 'none' },
  ]);
  const list = async (filters) => {
    const { transactionStates } = await ask('ListTransactions', 2, filters);
    return transactionStates.map(({ transactionalId }) => transactionalId.slice(0, 5)).sort();
  };
  expect(await list({ transactionalIdPattern: '' })).toEqual(['aaaaa', 'old', 'young']);
  expect(await list({ stateFilters: ['Empty'] })).toEqual(['aaaaa']);
  expect(await list({ producerIdFilters: [young.producerId] })).toEqual(['young']);
  expect(await list({ stateFilters: ['Ongoing'], durationFilter: 4_000 })).toEqual(['old']);
  // An engine that goes back would never end.
  expect(await list({ transactionalIdPattern: '(a+)+|o.*' })).toEqual(['old']);
  expect(await ask('ListTransactions', 2, { stateFilters: ['Dead', 'open'] })).toMatchObject({
    errorCode: 0,
    unknownStateFilters: ['open'],
    transactionStates: [],
  });
  expect((await ask('ListTransactions', 2, { transactionalIdPattern: '(' })).errorCode).toBe(128);
});

test('transaction.version can be set only to the level that it has', async () => {
  const { ask } = await open();
  const update = (maxVersionLevel) =>
    ask('UpdateFeatures', 2, { feature: 'transaction.version', maxVersionLevel });
  expect((await update(2)).errorCode).toBe(0);
  expect((await update(1)).errorMessage).toContain('transaction.version is 2');
});
