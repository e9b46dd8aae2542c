import { openClient } from '../../../src/client/client.ts';
import { hostOf, ServerCluster } from '../../support/server-cluster.ts';
import { varve } from '../../unit/cli/run-varve.ts';

export const DELAY_MS = 15_000;

/** Whole servers with the topic `t`, which has a record in each of six partitions. */
export async function running(racks: string, settings = {}, voters = [1, 2, 3]) {
  const cluster = new ServerCluster(1, voters);
  const boot = (id, rack = racks[id - 1]) =>
    cluster.start(id, {
      'cluster.repair.delay.ms': `${DELAY_MS}`,
      'broker.rack': rack.trim(),
      ...settings,
    });
  const start = (...ids) => cluster.run(Promise.all(ids.map((id) => boot(id))));
  const ids = [...racks].map((_, at) => at + 1);
  await start(...ids.slice(0, Math.max(3, voters.length)));
  const { env } = cluster.clients;
  const brokers = ids.map((id) => `${hostOf(id)}:9095`);
  const connect = () => openClient({ brokers }, { env, transport: cluster.transport });
  const client = await cluster.run(connect());
  const admin = client.admin();
  await cluster.run(admin.createTopic({ name: 't', partitionCount: 6 }));
  const send = (value) =>
    cluster.run(
      client
        .producer()
        .sendBatch([0, 1, 2, 3, 4, 5].map((partition) => ({ topic: 't', partition, value }))),
    );
  await send('first');
  const world = {
    cluster,
    admin,
    boot,
    start,
    send,
    command: (line) => cluster.run(varve(line.split(' '), { env, connect })),
    partitions: async () => (await cluster.run(admin.describeTopic('t'))).partitions,
    holders: async () =>
      (await world.partitions())
        .flatMap(({ replicaIds }) => replicaIds)
        .sort()
        .join(''),
    voters: async () =>
      (await cluster.run(admin.describeQuorum())).members
        .flatMap(({ nodeId, role }) => (role === 'voter' ? nodeId : []))
        .sort(),
    problems: async () => (await cluster.run(admin.checkHealth())).problems,
    events: async () => (await cluster.run(admin.listClusterEvents())).map(({ kind }) => kind),
    count: async () =>
      (
        await cluster.run(
          Array.fromAsync(client.consumer({ topics: ['t'], from: 'earliest', until: 'end' })),
        )
      ).length,
  };
  return world;
}
