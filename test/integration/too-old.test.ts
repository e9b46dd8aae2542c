import { mkdirSync } from 'node:fs';
import { expect, test } from 'vitest';
import { LOWEST_LEVEL } from '../../src/base/model/features.ts';
import { connect } from '../../src/client/main.ts';
import { ClusterProcesses, LONG_SESSIONS, until } from '../support/cluster-processes.ts';
import { valuesOf } from '../support/every-feature.ts';
import { releasedClient, releasedProgram } from '../support/released-program.ts';

const IDS = [1, 2, 3];
const ADVICE = 'is older than 0.5.0, and cannot work with 0.6.0; stop and update all such nodes';

/** Three nodes of 0.4.0. Topic `all` is on all of them, and `last` only on node 3. */
async function oldCluster() {
  const cluster = await ClusterProcesses.prepared(IDS, ...LONG_SESSIONS);
  const program = releasedProgram(cluster.folder.path, '458f3644');
  for (const node of cluster.nodes.values()) node.program = program;
  await cluster.start(...IDS);
  const brokers = IDS.map((id) => cluster.node(id).address);
  const client = await releasedClient(cluster.folder.path).connect({ brokers });
  await client.admin().createTopic({ name: 'all', partitionCount: 1 });
  await client.admin().createTopic({ name: 'last', partitionCount: 1, replicationFactor: 1 });
  const partitions = [{ topic: 'last', partition: 0, replicaIds: [3] }];
  await client.admin().reassignPartitions({ partitions });
  await until('it has moved', async () => {
    const [{ replicaIds }] = (await client.admin().describeTopic('last')).partitions;
    return replicaIds.join() === '3';
  });
  const send = (topic, value) => client.producer().send({ topic, value });
  for (const topic of ['all', 'last']) await send(topic, 'old');
  return {
    cluster,
    program,
    client,
    send,
    /** Starts a node with another program, and does not wait until it serves. */
    async restart(id, other?: string) {
      await cluster.node(id).stop();
      cluster.node(id).program = other;
      const started = cluster.node(id).start();
      started.catch(() => {});
      return { started };
    },
    async [Symbol.asyncDispose]() {
      await client.close();
      await cluster[Symbol.asyncDispose]();
    },
  };
}

const untilNotReady = (node, reason: string) =>
  expect
    .poll(
      () =>
        fetch(`http://${node.httpAddress}/readyz`).then(
          async (response) => [response.status, await response.text()],
          () => [],
        ),
      { timeout: 60_000 },
    )
    .toEqual([503, expect.stringContaining(reason)]);

test('new nodes and clients refuse a cluster of 0.4.0 by name, and leave it as it is', async () => {
  await using old = await oldCluster();
  const { cluster, program, restart, send } = old;
  await expect(connect({ brokers: [cluster.node(2).address] })).rejects.toThrow(
    /metadata\.version 7.*0\.5\.0/,
  );
  await restart(1);
  const empty = await cluster.add(4);
  empty.start().catch(() => {});
  for (const node of [cluster.node(1), empty]) await untilNotReady(node, ADVICE);
  await until('an old node logs why', () =>
    [2, 3].some((id) => cluster.node(id).log.includes(ADVICE)),
  );
  await send('all', 'meanwhile');

  await (await restart(1, program)).started;
  expect(await valuesOf(old.client, 'all')).toEqual(['old', 'meanwhile']);
});

test('a node of 0.4.0 stops leading when a majority has raised the level', async () => {
  await using old = await oldCluster();
  const { cluster, restart } = old;
  const starts = [await restart(1), await restart(2)];
  await Promise.all(starts.map(({ started }) => started));
  await using client = await cluster.connect(1, 2);
  expect((await client.admin().describeTopic('last')).partitions).toMatchObject([{ leaderId: -1 }]);
  await until('node 3 has exited', () => cluster.node(3).hasExited);
  expect(cluster.node(3).log).toMatch(new RegExp(`${ADVICE}|a newer version of varve`));
  await client.producer().send({ topic: 'all', value: 'new' });

  await (await restart(3)).started;
  expect(cluster.node(3).log).toContain('the metadata.version of the stored data was raised');
  expect((await client.admin().capabilities()).metadataVersions.level).toBe(LOWEST_LEVEL);
  expect([await valuesOf(client, 'all'), await valuesOf(client, 'last')]).toEqual([
    ['old', 'new'],
    ['old'],
  ]);
});

/** Nodes 1 and 2 run 0.5.0, node 1 is the controller, and node 3 still runs 0.4.0. */
async function halfUpdated(old): Promise<string> {
  const folder = `${old.cluster.folder.path}/previous`;
  mkdirSync(folder);
  const previous = releasedProgram(folder, '94f43c79');
  for (const id of [1, 2]) await (await old.restart(id, previous)).started;
  await until('node 1 is the controller', async () => {
    await old.client
      .admin()
      .transferLeadership(1)
      .catch(() => {});
    return (await old.client.admin().describeQuorum()).leaderId === 1;
  });
  return previous;
}

test('a node of 0.4.0 that is gone does not hold up the raise under a controller of 0.5.0', async () => {
  await using old = await oldCluster();
  await halfUpdated(old);
  await old.cluster.node(3).stop();
  await (await old.restart(2)).started;
  await using client = await old.cluster.connect(2);
  await client.producer().send({ topic: 'all', value: 'new' });
  expect(await valuesOf(client, 'all')).toEqual(['old', 'new']);
});

test('a new node waits while a controller of 0.5.0 has a node of 0.4.0 in service', async () => {
  await using old = await oldCluster();
  const { cluster, restart } = old;
  const previous = await halfUpdated(old);
  const added = await cluster.add(4);
  const started = added.start();
  await untilNotReady(added, `node 3 ${ADVICE}`);
  await (await restart(3, previous)).started;
  await started;
  await using client = await cluster.connect(4);
  expect(await valuesOf(client, 'last')).toEqual(['old']);
});
