import { expect, test } from 'vitest';
import { outcomesOf } from '../../../../src/client/admin/failed-items.ts';
import { queueWorld, upTo } from '../../../support/queue-world.ts';

const MIB = 1024 ** 2;
const LONG = 'x'.repeat(4_000);
const HOUR_MS = 3_600_000;

/** Each kind stores about 1.5 MiB, which `check` reads. */
const KINDS = {
  groups: {
    topic: '__consumer_offsets',
    async fill({ admin }) {
      for (const n of upTo(300))
        await admin.resetGroupOffsets(`g${n}`, [{ topic: 't', to: 'earliest', metadata: LONG }]);
    },
    async check({ admin }) {
      const { groups, errors } = await admin.listGroups({ timeoutMs: 3_000 });
      if (errors.length > 0) throw errors[0];
      expect(groups).toHaveLength(300);
    },
  },
  transactions: {
    topic: '__transaction_state',
    async fill({ client }) {
      for (const n of upTo(600)) {
        await using own = client.producer({ transactionalId: `${n}${LONG.slice(0, 1_000)}` });
        await own.transaction(() => {});
      }
    },
    async check({ admin }) {
      const { transactions, errors } = await admin.listTransactions({ timeoutMs: 3_000 });
      if (errors.length > 0) throw errors[0];
      expect(transactions).toHaveLength(600);
    },
  },
  schedules: {
    topic: '__scheduled',
    async fill({ client }) {
      await using producer = client.producer();
      await Promise.all(
        upTo(3_600).map((n) =>
          producer.schedule({ topic: 't', id: `${n}`, value: 'v', everyMs: HOUR_MS }),
        ),
      );
    },
    async check({ admin }) {
      const { schedules } = await admin.listSchedules('t', { id: '3599', timeoutMs: 3_000 });
      expect(schedules).toHaveLength(1);
    },
  },
};

async function storedWorld(fill, partitions = 1) {
  const settings = { 'offsets.topic.num.partitions': `${partitions}` };
  const world = await queueWorld({}, { partitions: 1, settings });
  const { cluster, run, pass, admin } = world;
  await run(fill(world));
  return {
    ...world,
    heap: () => cluster.servers.node(1).server.broker.services.stateBudget.heap,
    async stopped() {
      const { problems } = await run(admin.checkHealth());
      return problems.filter(({ kind }) => kind === 'partition-stopped').map(({ cause }) => cause);
    },
    async restartWith(bytes) {
      await cluster.killNode(1);
      await run(cluster.servers.start(1, { 'state.heap.bytes': `${Math.ceil(bytes)}` }));
      await pass(5_000);
    },
  };
}

test.for(Object.keys(KINDS))('%s that do not fit are named, and wait for memory', async (kind) => {
  const { topic, fill, check } = KINDS[kind];
  const world = await storedWorld(fill);
  const { restartWith, stopped, heap, run, failure, work, send, pass } = world;
  const bytes = heap().heldBytes(kind);
  await restartWith(MIB);
  expect(heap().heldBytes(kind)).toBe(0);
  expect(await stopped()).toEqual([
    expect.stringMatching(`^${topic}-0: .* its ${kind} need up to about 1.[3-7] MiB`),
  ]);
  expect((await failure(check(world))).message).toContain('of memory');
  const { seen } = work();
  await send([1]);
  await pass(1_000);
  expect(seen).toEqual(['1#1']);
  await restartWith(bytes);
  await run(check(world));
  expect([await stopped(), heap().heldBytes(kind)]).toEqual([[], bytes]);
});

test.for(Object.keys(KINDS))('%s that never fit can be given up', async (kind) => {
  const { topic, fill } = KINDS[kind];
  const { restartWith, stopped, run, admin, pass } = await storedWorld(fill);
  const giveUp = async () =>
    (await run(outcomesOf(admin.deleteRecords([{ topic, partition: 0, beforeOffset: -1 }]))))[0]
      .error?.code;
  await restartWith(MIB);
  expect(await giveUp()).toBeUndefined();
  await pass(31_000);
  expect([await stopped(), await giveUp()]).toEqual([[], 'POLICY_VIOLATION']);
});

test('the shards that fit serve, and deleting their groups lets the others load', async () => {
  const { restartWith, stopped, run, admin, pass, heap } = await storedWorld(KINDS.groups.fill, 3);
  await restartWith(MIB);
  expect(heap().heldBytes()).toBeLessThanOrEqual(1.2 * MIB);
  expect(await stopped()).toHaveLength(1);
  const deleted = await run(
    Promise.allSettled(upTo(300).map((n) => admin.deleteGroup(`g${n}`, { timeoutMs: 500 }))),
  );
  const left = deleted.filter(({ status }) => status === 'rejected').length;
  await pass(2_000);
  expect([left, await stopped()]).toEqual([100, []]);
  expect((await run(admin.listGroups())).groups).toHaveLength(left);
});

test('deleting a queue whose state does not fit frees the other queues of its shard', async () => {
  const world = await storedWorld(async ({ client, admin }) => {
    await admin.createTopic({ name: 'wide', partitionCount: 100 });
    for (const n of upTo(30)) await admin.createQueue(`w${n}`, { topics: ['wide'] });
    await client.producer({ value: 'json' }).send({ topic: 't', value: 1 });
  });
  const { restartWith, stopped, run, admin, pass, work, heap } = world;
  await pass(2_000);
  await restartWith(MIB / 2);
  expect(await stopped()).toEqual([expect.stringMatching(/^__queue_state-0: .* need up to about/)]);
  await run(admin.pauseQueue('w0'));
  for (const n of upTo(30)) await run(admin.deleteQueue(`w${n}`, { force: true }));
  const { seen } = work();
  await pass(40_000);
  expect([seen, await stopped()]).toEqual([['1#1'], []]);
  // The records of the deleted queues must not stay in the log.
  await restartWith(64 * MIB);
  expect(heap().heldBytes('stored-jobs')).toBeLessThan(2_000);
});
