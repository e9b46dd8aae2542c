import { describe, expect, test } from 'vitest';
import { openClient } from '../../../src/client/client.ts';
import { SurvivingNode } from '../../../src/server/storage/quorum-recovery.ts';
import { NameService } from '../../simulation/name-service.ts';
import { recordingLogger } from '../../support/recording-logger.ts';
import { DATA_DIR, hostOf, ServerCluster } from '../../support/server-cluster.ts';

const OTHER = 9;

/** A cluster of one node, with a producer that has written to it. */
async function connected(options = {}, dropsHeader = false) {
  const cluster = new ServerCluster(1, [1]);
  const { stale } = new NameService(cluster, ['clients']);
  const own = await cluster.run(cluster.start(1));
  await cluster.createTopic(1, 't');
  const log = [];
  const connect = (address, given) =>
    cluster.transport.connect(address, dropsHeader ? { ...given, headers: () => ({}) } : given);
  const client = await cluster.run(
    openClient(
      { brokers: [`${hostOf(1)}:9095`], logger: recordingLogger(log), ...options },
      { env: cluster.clients.env, transport: { connect } },
    ),
  );
  const producer = client.producer({ value: 'string', deliveryTimeoutMs: 60_000 });
  const send = () => producer.send({ topic: 't', value: 'v' });
  await cluster.run(send());
  const endAt = (machine: number) => {
    const topic = cluster.node(machine).server!.broker!.services.replicas.partition('t', 0);
    return topic!.log.logEndOffset;
  };
  /** The node restarts, and its name leads to the other machine. */
  const mislead = async () => {
    stale.set(1, OTHER);
    await cluster.stop(1);
    await cluster.run(cluster.start(1));
  };
  return { cluster, stale, ownId: own.clusterId, client, log, send, endAt, mislead };
}

const ALONE = { 'node.id': '1', 'controller.quorum.voters': `1@${hostOf(OTHER)}:9093` };

async function startOther(cluster: ServerCluster): Promise<string> {
  const { clusterId } = await cluster.run(cluster.start(OTHER, ALONE));
  await cluster.createTopic(OTHER, 't');
  return clusterId;
}

async function recover(cluster: ServerCluster, machine: number, kind?): Promise<string> {
  const env = cluster.node(machine).machine.restart();
  const clusterId = await cluster.run(
    SurvivingNode.use(DATA_DIR, env, (node) => node.recover(kind)),
  );
  cluster.crash(machine);
  return clusterId;
}

describe.each([
  ['directly', {}, false],
  ['behind a balancer', { loadBalanced: true }, false],
  ['with nodes that check nothing', {}, true],
  ['behind a balancer that drops the header', { loadBalanced: true }, true],
])('%s', (_, options, dropsHeader) => {
  test('a client waits while its name leads to another cluster, and then returns to its own', async () => {
    const { cluster, stale, ownId, client, log, send, endAt, mislead } = await connected(
      options,
      dropsHeader,
    );
    const otherId = await startOther(cluster);
    await mislead();
    const both = `the address leads to cluster ${otherId}, not to cluster ${ownId}`;
    // A node that checks nothing refuses the records by the id of their topic.
    await expect(cluster.run(send())).rejects.toThrow(dropsHeader ? 'not delivered' : both);
    await expect(cluster.run(client.admin().describeTopic('t'))).rejects.toThrow(both);
    expect(log.filter(({ message }) => message.includes(both))).toHaveLength(1);

    const waiting = send();
    await cluster.pass(3_000);
    stale.clear();
    await cluster.run(waiting);
    expect([endAt(1), endAt(OTHER)]).toEqual([2, 0]);
  });

  test('a client follows a cluster that was recovered from its own', async () => {
    const { cluster, client, log, send } = await connected(options, dropsHeader);
    await cluster.stop(1);
    const clusterId = await recover(cluster, 1);
    await cluster.run(cluster.start(1));
    expect((await cluster.run(client.admin().describeCluster())).clusterId).toBe(clusterId);
    expect((await cluster.run(send())).offset).toBe(1);
    expect(log.filter(({ message }) => message.includes('its own cluster'))).toEqual([]);
    expect(log.filter(({ message }) => message.includes('follows the recovered'))).toHaveLength(1);
  });
});

test('a client with short timeouts follows a recovery, too', async () => {
  const { cluster, send } = await connected({ requestTimeoutMs: 2_000 });
  await cluster.stop(1);
  await recover(cluster, 1);
  await cluster.run(cluster.start(1));
  expect((await cluster.run(send())).offset).toBe(1);
});

test('another cluster carries out no change of a client', async () => {
  const { cluster, client, mislead } = await connected();
  await startOther(cluster);
  await mislead();
  await expect(cluster.run(client.admin().deleteTopics(['t']))).rejects.toThrow('leads to cluster');
  expect(await cluster.topics(OTHER)).toEqual(['t']);
});

test('the logins of another cluster do not end a producer', async () => {
  const { cluster, stale, send, mislead } = await connected();
  cluster.admin = { username: 'root', password: 'a secret of the other cluster' };
  await startOther(cluster);
  cluster.admin = undefined;
  await mislead();
  const waiting = send();
  await cluster.pass(3_000);
  stale.clear();
  expect((await cluster.run(waiting)).offset).toBe(1);
});

test.each([
  ['some seconds', 'successor', 5_000],
  ['a long time', 'clone', 40_000],
])('a name that is wrong for %s does not lead a client to a %s', async (_, kind, ms) => {
  const { cluster, client, stale, send, endAt, mislead } = await connected();
  cluster.add(OTHER, cluster.node(1).machine.disk.state.clone());
  cluster.crash(OTHER);
  await recover(cluster, OTHER, kind);
  await cluster.run(cluster.start(OTHER, ALONE));
  for (const _ of [1, 2, 3]) {
    await mislead();
    const waiting = send();
    const probe = client.admin().describeCluster({ timeoutMs: 2_000 });
    await expect(cluster.run(probe)).rejects.toThrow('leads to cluster');
    await cluster.pass(ms);
    stale.clear();
    await cluster.run(waiting);
    await cluster.pass(6_000);
  }
  expect([endAt(1), endAt(OTHER)]).toEqual([4, 1]);
});

test('a new client takes the cluster of most of its addresses, and fails in a tie', async () => {
  const cluster = await ServerCluster.started(1);
  await startOther(cluster);
  const ports = { env: cluster.clients.env, transport: cluster.transport };
  const clusterAt = async (...machines: number[]) => {
    const client = await openClient({ brokers: machines.map((id) => `${hostOf(id)}:9095`) }, ports);
    return (await client.admin().describeCluster()).clusterId;
  };
  const { clusterId } = cluster.node(2).server!;
  expect(await cluster.run(clusterAt(OTHER, 2, 3))).toBe(clusterId);
  await cluster.stop(3);
  expect(await cluster.run(clusterAt(3, 2))).toBe(clusterId);
  await expect(cluster.run(clusterAt(OTHER, 2, 3))).rejects.toThrow('different clusters');
});

test('a stranger that refuses a new client counts as one address', async () => {
  const cluster = await ServerCluster.started(1);
  cluster.admin = { username: 'root', password: 'a secret of the other cluster' };
  await startOther(cluster);
  const ports = { env: cluster.clients.env, transport: cluster.transport };
  const connect = (...machines: number[]) =>
    cluster.run(openClient({ brokers: machines.map((id) => `${hostOf(id)}:9095`) }, ports));
  for (let round = 0; round < 5; round++) await connect(OTHER, 2, 3);
  await expect(connect(OTHER, 2, 2)).rejects.toThrow('login');
});

test('a cluster that is made anew under its old id gives out other producer ids', async () => {
  const idOf = async (seed: number) => {
    const cluster = new ServerCluster(seed, [1]);
    const server = await cluster.run(cluster.start(1, { 'cluster.id': 'same' }));
    return await cluster.run(server.broker.services.producerIds.next());
  };
  expect(Math.abs((await idOf(1)) - (await idOf(2)))).toBeGreaterThan(10_000);
});
