import { expect, test } from 'vitest';
import { openClient } from '../../../src/client/client.ts';
import { SurvivingNode } from '../../../src/server/storage/quorum-recovery.ts';
import { DATA_DIR, hostOf } from '../../support/server-cluster.ts';
import { written } from './one-partition.ts';

/** The coordinator is on nodes 1 and 2, and the topic on node 3. */
async function setUp() {
  const world = await written();
  const { cluster, crash, start, settle } = world;
  let { client, admin } = world;
  const open = () => client.producer({ transactionalId: 'shop', value: 'string' });
  const outcome = (promise) =>
    promise.then(
      () => 'ok',
      (error) => error.code,
    );
  const commit = (producer, value) =>
    cluster.run(outcome(producer.transaction((tx) => tx.send({ topic: 't', value }))));
  const producer = open();
  await commit(producer, 'kept');
  const topic = '__transaction_state';
  const { partitions } = await cluster.run(admin.describeTopic(topic));
  const moves = partitions.map(({ partition }) => ({ topic, partition, replicaIds: [2, 1] }));
  await cluster.run(admin.reassignPartitions({ partitions: moves }));
  await world.move(3);
  // A commit that first went to a node that has crashed would have an unknown outcome.
  await cluster.run(admin.electLeaders([]));
  return {
    ...world,
    producer,
    open,
    commit,
    /** Writes `value`. The result writes `more`, and commits. */
    async begin(who, value, more?) {
      const go = Promise.withResolvers<void>();
      const done = outcome(
        who.transaction(async (tx) => {
          await tx.send({ topic: 't', value });
          await go.promise;
          if (more) await tx.send({ topic: 't', value: more });
        }),
      );
      await settle();
      return () => {
        go.resolve();
        return cluster.run(done);
      };
    },
    async lose(rollBack) {
      await settle();
      await crash(1, 2);
      rollBack();
      await start(2);
      await cluster.run(admin.electLeaders([], { unclean: true, force: true }));
      await start(1);
    },
    async abortHanging() {
      const { transactions } = await cluster.run(admin.listOpenTransactions());
      for (const each of transactions) await cluster.run(admin.abortHangingTransaction(each));
    },
    async recover() {
      const offline = async (id, work) => {
        const result = await cluster.run(
          SurvivingNode.use(DATA_DIR, cluster.node(id).machine.restart(), work),
        );
        cluster.crash(id);
        return result;
      };
      for (const id of [4, 1, 2, 3]) cluster.crash(id);
      const clusterId = await offline(4, (node) => node.recover());
      for (const id of [1, 2, 3]) await offline(id, (node) => node.rejoin(clusterId));
      await start(4, 1, 2, 3);
      const {
        clients: { env },
        transport,
      } = cluster;
      client = await cluster.run(
        openClient({ brokers: [`${hostOf(4)}:9095`] }, { env, transport }),
      );
      admin = client.admin();
    },
    async committed() {
      await settle();
      const options = { topics: ['t'], from: 'earliest', until: 'end', value: 'string' };
      const records = await cluster.run(Array.fromAsync(client.consumer(options)));
      return records.slice(1).map(({ value }) => value);
    },
  };
}

test('a decision that comes back does not commit the next transaction', async () => {
  const world = await setUp();
  const endOne = await world.begin(world.producer, 'one');
  await world.crash(3);
  expect(await endOne()).toBe('ok');
  await world.settle();
  const rollBack = world.snapshot(2); // PrepareCommit
  await world.start(3);
  const endTwo = await world.begin(world.producer, 'debit', 'credit');
  await world.lose(rollBack);
  const two = await endTwo();
  await world.abortHanging();
  const retry = await (await world.begin(world.producer, 'debit', 'credit'))();
  expect([two, retry, ...(await world.committed())].join()).toBe(
    'TRANSACTION_ABORTED,ok,kept,one,debit,credit',
  );
});

test.for([true, false])('a new producer gets no lost epoch; recovery: %s', async (recovers) => {
  const world = await setUp();
  const rollBack = world.snapshot(2);
  await world.begin(world.open(), 'x');
  await world.lose(rollBack);
  await world.abortHanging();
  if (recovers) await world.recover();
  expect([await world.commit(world.open(), 'new'), ...(await world.committed())].join()).toBe(
    'ok,kept,new',
  );
});

test('the only producer recovers when its new id is lost, too', async () => {
  const world = await setUp();
  await world.lose(world.snapshot(2));
  const rollBack = world.snapshot(2);
  await world.commit(world.producer, 'refused');
  expect(await world.commit(world.producer, 'a')).toBe('ok');
  await world.lose(rollBack);
  await world.commit(world.producer, 'refused');
  expect(await world.commit(world.producer, 'b')).toBe('ok');
});

test('a former producer is not taken for its lost successor', async () => {
  const { producer, open, begin, commit, snapshot, lose, abortHanging, committed } = await setUp();
  const rollBack = snapshot(2);
  await begin(open(), 'x');
  await lose(rollBack);
  await abortHanging();
  expect(await commit(producer, 'refused')).toBe('TRANSACTION_ABORTED');
  await commit(producer, 'new');
  expect(await committed()).toEqual(['kept', 'new']);
});

test('a running producer recovers, and a new one still fences it', async () => {
  const { producer, open, commit, snapshot, lose, committed, crash, start } = await setUp();
  const rollBack = snapshot(2);
  await commit(producer, 'forgotten');
  await lose(rollBack);
  expect(await commit(producer, 'refused')).toBe('TRANSACTION_ABORTED');
  await commit(producer, 'again');
  // The next coordinator reads from the log that the id is current.
  for (const id of [1, 2]) await crash(id).then(() => start(id));
  await commit(producer, 'more');
  await commit(open(), 'new');
  expect(await commit(producer, 'late')).toBe('PRODUCER_FENCED');
  expect(await committed()).toEqual(['kept', 'forgotten', 'again', 'more', 'new']);
});

test('a takeover that an election has kept still fences the replaced producer', async () => {
  const { producer, open, commit, snapshot, lose, settle } = await setUp();
  await lose(snapshot(2));
  const owner = open();
  await commit(owner, 'owner');
  await settle();
  await lose(snapshot(2));
  const outcomes = [];
  for (const who of [producer, producer, owner, owner]) outcomes.push(await commit(who, 'x'));
  expect(outcomes).toEqual(['TRANSACTION_ABORTED', 'PRODUCER_FENCED', 'TRANSACTION_ABORTED', 'ok']);
});
