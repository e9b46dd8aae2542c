import { expect, test } from 'vitest';
import { written } from './one-partition.ts';

/** An unclean election makes the coordinator of `shop` lose what `lost` does. The topic keeps it. */
async function afterLoss(lost) {
  const world = await written();
  const { cluster, client, admin, crash, start, settle } = world;
  const open = () => client.producer({ transactionalId: 'shop', value: 'string' });
  const commit = (producer, value) =>
    cluster.run(producer.transaction((each) => each.send({ topic: 't', value })));
  const producer = open();
  await commit(producer, 'kept');
  const topic = '__transaction_state';
  const { partitions } = await cluster.run(admin.describeTopic(topic));
  const moves = partitions.map(({ partition }) => ({ topic, partition, replicaIds: [1, 2] }));
  await cluster.run(admin.reassignPartitions({ partitions: moves }));
  await world.move(3);
  const rollBack = world.snapshot(2);
  await lost({ producer, open, commit });
  await settle();
  await crash(1, 2);
  rollBack();
  await start(2);
  await cluster.run(admin.electLeaders([], { unclean: true }));
  await start(1);
  async function committed() {
    await settle();
    const options = { topics: ['t'], from: 'earliest', until: 'end', value: 'string' };
    const records = await cluster.run(Array.fromAsync(client.consumer(options)));
    return records.slice(1).map(({ value }) => value);
  }
  return { ...world, producer, open, commit, committed };
}

test.for(['a new', 'the former'])('%s producer is not taken for one that was lost', async (who) => {
  const { cluster, admin, producer, open, commit, committed } = await afterLoss((before) => {
    const hang = (each) => each.send({ topic: 't', value: 'x' }).then(() => new Promise(() => {}));
    before
      .open()
      .transaction(hang)
      .catch(() => {});
  });
  const [hanging] = (await cluster.run(admin.listOpenTransactions())).transactions;
  await cluster.run(admin.abortHangingTransaction(hanging));
  if (who === 'the former') await expect(commit(producer, 'refused')).rejects.toThrow('unclean');
  await commit(who === 'a new' ? open() : producer, 'new');
  expect(await committed()).toEqual(['kept', 'new']);
});

test('a running producer recovers, and a new one still fences it', async () => {
  const { producer, open, commit, committed, crash, start } = await afterLoss((before) =>
    before.commit(before.producer, 'forgotten'),
  );
  await expect(commit(producer, 'refused')).rejects.toMatchObject({ code: 'TRANSACTION_ABORTED' });
  await commit(producer, 'again');
  // The next coordinator reads from the log that the id is current.
  for (const id of [1, 2]) await crash(id).then(() => start(id));
  await commit(producer, 'more');
  await commit(open(), 'new');
  await expect(commit(producer, 'late')).rejects.toMatchObject({ code: 'PRODUCER_FENCED' });
  expect(await committed()).toEqual(['kept', 'forgotten', 'again', 'more', 'new']);
});
