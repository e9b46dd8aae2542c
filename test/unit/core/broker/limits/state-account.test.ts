import { expect, test, vi } from 'vitest';
import { StateAccount } from '../../../../../src/base/model/state-account.ts';
import { outcomesOf } from '../../../../../src/client/admin/failed-items.ts';
import { clientWorld } from '../../../../support/client-world.ts';

const LONG_NAME = 'x'.repeat(1_000);

async function smallNode(nodes = 1, heapBytes = 300_000) {
  const world = await clientWorld({
    nodes,
    settings: {
      'state.heap.bytes': `${heapBytes}`,
      'offsets.topic.num.partitions': '1',
      'transactional.id.expiration.ms': '30000',
    },
  });
  const { client, run, pass } = world;
  const admin = client.admin();
  await run(admin.createTopic({ name: 't', partitionCount: 10 }));
  const producer = client.producer({ deliveryTimeoutMs: 1_000 });
  const kinds = {
    groups: {
      add: (n) =>
        admin.resetGroupOffsets(`g${n}`, [{ topic: 't', to: 'earliest', metadata: LONG_NAME }]),
      free: () => run(Promise.all(['g1', 'g2'].map((id) => admin.deleteGroup(id)))),
    },
    transactions: {
      async add(n) {
        await using own = client.producer({ transactionalId: `${n}${LONG_NAME}` });
        await own.transaction((tx) => tx.send({ topic: 't', partition: 0, value: 'v' }));
      },
      free: () => pass(130_000),
    },
    schedules: {
      add: (n) =>
        Promise.all(
          Array.from({ length: 30 }, (_, at) =>
            producer.schedule({ topic: 't', id: `${n}.${at}`, value: 'v', everyMs: 3_600_000 }),
          ),
        ),
      free: () =>
        run(
          Promise.all(
            Array.from({ length: 120 }, (_, at) =>
              producer.cancel({ topic: 't', id: `${at % 4}.${at >> 2}` }),
            ),
          ),
        ),
    },
  };
  /** Returns how many have fitted. */
  async function fill(kind: string): Promise<number> {
    for (let n = 0; n < 200; n++) {
      const error = await run(
        kinds[kind].add(n).then(
          () => null,
          (refusal) => refusal,
        ),
      );
      if (error === null) continue;
      expect(error.message).toMatch(/no memory for .* state\.heap\.bytes/);
      return n;
    }
    throw new Error(`no ${kind} were refused`);
  }
  return { ...world, kinds, fill };
}

test.for([
  ['groups', 15],
  ['transactions', 70],
  ['schedules', 17],
])('%s that fill the memory go on, and only new ones are refused', async ([kind, least]) => {
  const { kinds, fill, run, failure, cluster, pass } = await smallNode();
  const { add, free } = kinds[kind];
  expect(await fill(kind)).toBeGreaterThanOrEqual(least);
  for (const each of Object.values(kinds)) await run(each.add(0));
  await cluster.killNode(1);
  await cluster.startNode(1);
  await pass(1_000);
  expect((await failure(add(999))).message).toContain('no memory');
  await free();
  await run(add(999));
});

test.for([
  ['groups', '__consumer_offsets'],
  ['transactions', '__transaction_state'],
  ['schedules', '__scheduled'],
])('the charge for %s moves with their coordinator', async ([kind, topic]) => {
  using charges = vi.spyOn(StateAccount.prototype, 'charge');
  const { kinds, run, cluster, pass } = await smallNode(2);
  await run(kinds[kind].add(0));
  for (const nodeId of [1, 2]) await cluster.move(topic, 0, nodeId);
  await pass(1_000);
  const totals = new Map(
    charges.mock.contexts.map((each, at) => [each, charges.mock.calls[at][0]]),
  );
  expect([...totals.values()].filter((bytes) => bytes > 0)).toHaveLength(1);
  expect(totals.size).toBeGreaterThan(1);
});

test('a node that is full of the schedules of one topic takes those of another', async () => {
  const { client, fill, kinds, run, failure } = await smallNode(1, 600_000);
  await run(client.admin().createTopic({ name: 'u', partitionCount: 1 }));
  await fill('schedules');
  const producer = client.producer({ deliveryTimeoutMs: 1_000 });
  const add = (n) => producer.schedule({ topic: 'u', id: `${n}`, value: 'v', everyMs: 3_600_000 });
  for (let n = 0; n < 5; n++) await run(add(n));
  expect((await failure(kinds.schedules.add(999))).message).toContain('of topic t');
  await run(Promise.allSettled(Array.from({ length: 40 }, (_, n) => add(5 + n))));
  expect((await failure(add(999))).message).toContain('of topic u');
});

test('groups that exist stop growing on a full node, the small ones last', async () => {
  const { client, cluster, run, failure } = await smallNode(1, 4e6);
  const admin = client.admin();
  await run(admin.createTopic({ name: 'wide', partitionCount: 256 }));
  await run(admin.createTopic({ name: 'new', partitionCount: 1 }));
  const commit = (group, topic, metadata = '') =>
    outcomesOf(
      admin.resetGroupOffsets(group, [{ topic, to: 'earliest', metadata }], { timeoutMs: 2_000 }),
    );
  const errorOf = async (...offset) => (await run(commit(...offset)))[0].error;
  await errorOf('large', 'wide');
  for (const group of ['small', 'tiny']) await errorOf(group, 't');
  const { heap } = cluster.servers.node(1).server.broker.services.stateBudget;
  const others = { kind: 'groups', name: 'others' };
  const fillTo = (share) => {
    heap.release(others);
    heap.charge(others, share * heap.limitBytes - heap.heldBytes());
  };
  fillTo(1.15);
  expect((await failure(commit('large', 'new'))).message).toContain('no memory for more offsets');
  expect(await errorOf('large', 'wide', 'short')).toBeUndefined();
  expect((await errorOf('large', 'wide', LONG_NAME)).code).toBe('OFFSET_METADATA_TOO_LARGE');
  expect(await errorOf('small', 'new')).toBeUndefined();
  fillTo(1.19);
  expect((await failure(commit('tiny', 'new'))).message).toContain('no memory for more offsets');
});

test('a node that refuses new producers delivers scheduled records', async () => {
  const { client, cluster, run, pass } = await smallNode();
  await run(client.producer().schedule({ topic: 't', partition: 0, value: 'v', delayMs: 2_000 }));
  const { stateBudget, replicas } = cluster.servers.node(1).server.broker.services;
  stateBudget.heap.charge({ kind: 'producers', name: 'other' }, 2e6);
  await pass(4_000);
  expect(replicas.partition('t', 0).highWatermark).toBe(1);
});
