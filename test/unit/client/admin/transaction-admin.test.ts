import { expect, test } from 'vitest';
import { failedCall, transactionWorld } from '../transaction/transaction-world.ts';

test('the admin lists, describes and aborts transactions', async () => {
  const { admin, run, producer, leaveOpen, failure, values, sleep } = await transactionWorld(1, {
    nodes: 2,
  });
  await run(producer().transaction((tx) => tx.send({ topic: 'out', value: 1 })));
  // A committed transaction stays open until its markers are written.
  await run(sleep(100));
  const end = await leaveOpen(2);
  const ids = async (options = {}) =>
    (await run(admin.listTransactions(options))).transactions.map((each) => each.transactionalId);
  expect([await ids(), await ids({ onlyOpen: true })]).toEqual([['billing', 'slow'], ['slow']]);
  const described = await run(admin.describeTransaction('slow'));
  expect(described).toMatchObject({
    state: 'Ongoing',
    partitions: [{ topic: 'out', partition: 0 }],
  });
  expect(await run(admin.listOpenTransactions())).toMatchObject({
    transactions: [{ topic: 'out', firstOffset: 2, leaderId: 1, producerId: described.producerId }],
    errors: [],
  });
  expect([
    await run(admin.abortTransaction('slow')),
    await run(admin.abortTransaction('slow')),
  ]).toEqual([true, false]);
  expect([await end(true), await values()]).toEqual(['TRANSACTION_ABORTED', [1]]);
  expect((await failure(admin.describeTransaction('none'))).code).toBe(
    'TRANSACTIONAL_ID_NOT_FOUND',
  );
  expect((await failure(admin.abortTransaction(''))).code).toBe('INVALID_ARGUMENT');
});

test('a list names the brokers that did not answer', async () => {
  const { admin, run, wire, leaveOpen } = await transactionWorld(1, { nodes: 2 });
  await leaveOpen(1);
  wire.onCall = (method, nodeId) => {
    if (method === 'ListOpenTransactions' && nodeId === 2) throw failedCall();
  };
  const { transactions, errors } = await run(admin.listOpenTransactions());
  expect([transactions.length, errors.map(({ code }) => code)]).toEqual([1, ['NETWORK_EXCEPTION']]);
});

test('a hanging transaction is aborted at its leader, also if the answer is lost', async () => {
  const { admin, run, leaveOpen, send, values, lose, failure, cluster } = await transactionWorld(
    1,
    { nodes: 2 },
  );
  await cluster.move('out', 0, 2);
  await leaveOpen(1);
  await send([2], 'out');
  const [open] = (await run(admin.listOpenTransactions())).transactions;
  await cluster.removeTopic('__transaction_state');
  lose('AbortHangingTransaction', 'answer');
  await run(admin.abortHangingTransaction(open));
  expect(await values()).toEqual([2]);
  const codeOf = async (more) =>
    (await failure(admin.abortHangingTransaction({ ...open, ...more }))).code;
  expect([
    await codeOf({}),
    await codeOf({ partition: 7 }),
    await codeOf({ topic: 'none' }),
  ]).toEqual([...['INVALID_TXN_STATE', 'INVALID_ARGUMENT', 'UNKNOWN_TOPIC_OR_PARTITION']]);
});

test('a deletion of all records takes those that were just committed', async () => {
  for (const leaderId of [1, 2]) {
    const { admin, run, producer, values, sleep, cluster } = await transactionWorld(1, {
      nodes: 2,
    });
    await cluster.move('out', 0, leaderId);
    await run(producer().transaction((tx) => tx.send({ topic: 'out', value: 1 })));
    const [deleted] = await run(
      admin.deleteRecords([{ topic: 'out', partition: 0, beforeOffset: -1 }]),
    );
    await run(sleep(100));
    expect([deleted!.error, await values()]).toEqual([undefined, []]);
  }
});

test.each([1, 2])(
  'a live transaction is not aborted in one partition, on node %i',
  async (node) => {
    const { admin, run, leaveOpen, values, failure, cluster } = await transactionWorld(1, {
      nodes: 2,
    });
    await cluster.move('out', 0, node);
    const end = await leaveOpen(1);
    const [open] = (await run(admin.listOpenTransactions())).transactions;
    expect(await failure(admin.abortHangingTransaction(open))).toMatchObject({
      code: 'POLICY_VIOLATION',
      message: expect.stringContaining('would tear it'),
    });
    expect(await end(true)).toBe('committed');
    expect(await values()).toEqual([1]);
  },
);
