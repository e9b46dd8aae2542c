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

async function recover(cluster: ServerCluster, machine: number): Promise<string> {
  const env = cluster.node(machine).machine.restart();
  const clusterId = await cluster.run(SurvivingNode.use(DATA_DIR, env, (node) => node.recover()));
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
  });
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

test('a name that is wrong for some seconds does not lead a client to a recovered copy', async () => {
  const { cluster, stale, send, endAt, mislead } = await connected();
  cluster.add(OTHER, cluster.node(1).machine.disk.state.clone());
  cluster.crash(OTHER);
  await recover(cluster, OTHER);
  await cluster.run(cluster.start(OTHER, ALONE));
  await mislead();
  const waiting = send();
  await cluster.pass(5_000);
  stale.clear();
  await cluster.run(waiting);
  expect([endAt(1), endAt(OTHER)]).toEqual([2, 1]);
});
