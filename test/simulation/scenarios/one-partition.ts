import { openClient } from '../../../src/client/client.ts';
import { DATA_DIR, hostOf, ServerCluster } from '../../support/server-cluster.ts';
import { snapshotLogs } from '../cluster/older-disk.ts';
import { rotFile } from '../env/bit-rot.ts';

export const REPLICAS = [1, 2, 3];
export const PARTITION = { topic: 't', partition: 0 };

/**
 * A partition with the record `first` on nodes 1, 2 and 3, led by node 1. By default node 4 is the
 * only voter, so that the metadata follow each step.
 */
export async function written({ voters = [4], configs = {} } = {}) {
  const cluster = new ServerCluster(1, voters);
  const ids = [...new Set([...voters, ...REPLICAS])];
  const settle = () => cluster.pass(3_000);
  const start = async (...some) => {
    const settings = { 'leader.imbalance.check.interval.ms': '1h' };
    await cluster.run(Promise.all(some.map((id) => cluster.start(id, settings))));
    await settle();
  };
  await start(...ids);
  const brokers = ids.map((id) => `${hostOf(id)}:9095`);
  const { clients, transport } = cluster;
  const client = await cluster.run(openClient({ brokers }, { env: clients.env, transport }));
  const admin = client.admin();
  await cluster.run(admin.createTopic({ name: 't', partitionCount: 1, configs }));
  await cluster.run(
    admin.reassignPartitions({ partitions: [{ ...PARTITION, replicaIds: REPLICAS }] }),
  );
  await settle();
  await cluster.run(admin.electLeaders());
  const diskOf = (id) => cluster.node(id).machine.disk.state;
  const replica = (id) => cluster.node(id).server.broker.services.replicas.partition('t', 0);
  const world = {
    cluster,
    client,
    admin,
    start,
    settle,
    replica,
    folder: (id) => diskOf(id).tree.find(DATA_DIR, 'test'),
    snapshot: (id) => snapshotLogs(diskOf(id)),
    /** Flips a bit in the stored record with this value, or cuts the file there. */
    damage(id, value, type = 'flip') {
      const path = `${DATA_DIR}/t-0/${'0'.repeat(20)}.log`;
      const { content } = diskOf(id).tree.find(path, 'test');
      const position = Buffer.from(content.read(0, content.size)).indexOf(`<${value}>`);
      rotFile(diskOf(id), path, { type, position, bit: 0, size: position });
    },
    /** One after the other, each after the controller has noticed the last. */
    async crash(...some) {
      for (const id of some) {
        cluster.crash(id, 'power');
        await settle();
      }
    },
    async send(value, acks = 'all') {
      const producer = client.producer({ value: 'string', idempotent: false, acks });
      await cluster.run(producer.send({ topic: 't', value: `<${value}>` }));
      await settle();
    },
    /** What readers get from the leader; undefined if nobody leads. */
    async values() {
      const leader = REPLICAS.find((id) => cluster.node(id).server && replica(id)?.isLed);
      if (leader === undefined) return undefined;
      const { log } = replica(leader);
      let text = '';
      for (let from = log.logStartOffset; from < log.highWatermark;) {
        const read = await cluster.run(Promise.resolve(log.read(from, 1, log.highWatermark)));
        text += Buffer.concat(read.batches).toString('latin1');
        from = read.nextOffset;
      }
      return text.match(/(?<=<)\w+(?=>)/g) ?? [];
    },
    async move(...replicaIds) {
      await cluster.run(admin.reassignPartitions({ partitions: [{ ...PARTITION, replicaIds }] }));
      await settle();
    },
    async electUnclean() {
      const [{ error }] = await cluster.run(admin.electLeaders([PARTITION], { unclean: true }));
      await settle();
      return error?.code;
    },
    /** Without the warning about the single voter. */
    problems: async () =>
      (await cluster.run(admin.checkHealth())).problems.filter(
        ({ kind }) => kind !== 'voters-too-few',
      ),
  };
  await world.send('first');
  return world;
}
