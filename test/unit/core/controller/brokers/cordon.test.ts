import { expect, test } from 'vitest';
import { outcomesOf } from '../../../../../src/client/admin/failed-items.ts';
import { openClient } from '../../../../../src/client/client.ts';
import { hostOf, ServerCluster } from '../../../../support/server-cluster.ts';

const CORDON = 'cordoned.log.dirs';

/** Four brokers, of which the first is drained, and a topic `t` with two replicas. */
async function drained() {
  const cluster = new ServerCluster(3, [1, 2, 3]);
  await cluster.run(Promise.all([1, 2, 3, 4].map((id) => cluster.start(id))));
  const ports = { env: cluster.clients.env, transport: cluster.transport };
  const admin = (await cluster.run(openClient({ brokers: [`${hostOf(1)}:9095`] }, ports))).admin();
  const holders = async (name) => {
    const { partitions } = await cluster.run(admin.describeTopic(name));
    return [...new Set(partitions.flatMap(({ replicaIds }) => replicaIds))].toSorted();
  };
  const create = async (name, replicationFactor) => {
    await cluster.run(admin.createTopic({ name, partitionCount: 4, replicationFactor }));
    return holders(name);
  };
  const drain = async (id, options) => {
    const moves = await cluster.run(
      outcomesOf(admin.reassignPartitions({ drainedIds: [id] }, options)),
    );
    await cluster.pass(3_000);
    return moves;
  };
  await create('t', 2);
  await drain(1);
  return { cluster, admin, holders, create, drain };
}

test('a second drain moves nothing back to the broker that was drained first', async () => {
  const { holders, drain } = await drained();
  await drain(2);
  expect(await holders('t')).toEqual([3, 4]);
  const [{ error }] = await drain(3);
  expect(error.message).toMatch(
    /is drained, .* "varve config unset cordoned.log.dirs --node [12]"/,
  );
});

test('a new topic avoids a drained broker, also after its restart, unless it needs all', async () => {
  const { cluster, create } = await drained();
  await cluster.stop(1);
  await cluster.run(cluster.start(1));
  expect(await create('three', 3)).toEqual([2, 3, 4]);
  expect(await create('four', 4)).toEqual([1, 2, 3, 4]);
});

test('cordoned brokers fill only the places that are missing, and keep what they have', async () => {
  const { cluster, admin, create } = await drained();
  await create('four', 4);
  await cluster.run(admin.alterBrokerConfigs({ nodeId: 2, set: { [CORDON]: '*' } }));
  await create('three', 3);
  const { partitions } = await cluster.run(admin.describeTopic('three'));
  for (const { replicaIds } of partitions)
    expect(replicaIds.slice(0, 2).toSorted()).toEqual([3, 4]);
  const errors = async (topic, replicationFactor) => {
    const moves = await cluster.run(
      outcomesOf(admin.reassignPartitions({ topics: [{ topic, replicationFactor }] })),
    );
    return moves.map(({ error }) => error?.code);
  };
  expect(await errors('four', 3)).toEqual(Array(4).fill(undefined));
  expect(await errors('three', 4)).toEqual(Array(4).fill('INVALID_REPLICATION_FACTOR'));
});

test('an operator sees the cordon, lifts it, and sets it for one broker only', async () => {
  const { cluster, admin, create, drain } = await drained();
  const { entries } = await cluster.run(admin.describeBrokerConfigs());
  expect(entries.find(({ name }) => name === CORDON)).toMatchObject({ value: '*', source: 'node' });
  await cluster.run(admin.alterBrokerConfigs({ nodeId: 1, unset: [CORDON] }));
  await cluster.run(admin.alterBrokerConfigs({ nodeId: 2, set: { [CORDON]: '*' } }));
  await drain(3, { validateOnly: true });
  expect(await create('u', 1)).toEqual([1, 3, 4]);
  const forAll = cluster.run(admin.alterBrokerConfigs({ set: { [CORDON]: '*' } }));
  await expect(forAll).rejects.toThrow('is a setting of one broker');
});
