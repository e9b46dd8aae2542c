import { execFileSync } from 'node:child_process';
import { cpSync, readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { connect, fileCheckpoints, levelCheckpoints } from '../../src/client/main.ts';
import { NEWEST_LEVEL } from '../../src/model/features.ts';
import { ClusterProcesses, LONG_SESSIONS, until } from '../support/cluster-processes.ts';
import { releasedClient, releasedProgram } from '../support/released-program.ts';
import { archiveOf, readContent } from './directory-content.ts';

const RATIO = 'min.cleanable.dirty.ratio';

test('a released cluster that a setting has ended starts again with all that it had', async () => {
  await using cluster = await ClusterProcesses.prepared([1, 2, 3], ...LONG_SESSIONS);
  const folder = cluster.folder.path;
  execFileSync('tar', ['-xzf', archiveOf('data-directory-ended'), '-C', folder]);
  cpSync(`${folder}/cluster`, folder, { recursive: true });
  const content = JSON.parse(readFileSync(`${folder}/fixture.json`, 'utf8')).cluster;
  expect(content.groupOffsets).toHaveLength(6);
  content.topics.find(({ name }) => name === 'keys').configs[RATIO] = '0.0000001';
  await cluster.start(1, 2, 3);
  await using client = await cluster.connect();
  expect(await readContent(client)).toEqual(content);

  await using producer = client.producer({ key: 'string', value: 'string' });
  await producer.send({ topic: 'keys', key: 'd', value: 'd' });
  for (const store of [
    fileCheckpoints(`${folder}/projection.json`),
    levelCheckpoints(`${folder}/projection-level`),
  ]) {
    const projection = client.projection('keys', {
      value: 'string',
      store,
      initial: [],
      apply: (state, { value }) => [...state, value],
    });
    await projection.caughtUp;
    expect(projection.state.toSorted()).toEqual(['d', 'released a', 'released b', 'released c']);
    await projection.close();
  }
});

test('a released node and client work beside new nodes, and get no setting that they cannot read', async () => {
  await using cluster = await ClusterProcesses.prepared([1, 2, 3], ...LONG_SESSIONS);
  const program = releasedProgram(cluster.folder.path, '3079f07');
  for (const node of cluster.nodes.values()) node.program = program;
  await cluster.start(1, 2, 3);
  await Promise.all([1, 2].map((id) => cluster.node(id).kill()));
  for (const id of [1, 2]) cluster.node(id).program = undefined;
  await cluster.start(1, 2);
  const released = releasedClient(cluster.folder.path);
  await using client = await released.connect({ brokers: [cluster.node(1).address] });
  const admin = client.admin();
  await until('a new node is the controller', async () => {
    const { leaderId } = await admin.describeQuorum();
    if (leaderId === 3) await cluster.try(1, 'quorum', 'transfer', '1');
    return leaderId === 1 || leaderId === 2;
  });

  const configs = {
    [RATIO]: '1E-7',
    'unclean.leader.election.enable': 'False',
    'retention.bytes': '-7',
  };
  await admin.createTopic({ name: 't', partitionCount: 3, configs });
  const tooNew = admin.createTopic({ name: 'u', configs: { 'compression.type': 'lz4' } });
  await expect(tooNew).rejects.toThrow('varve cluster upgrade');
  await using producer = client.producer({ value: 'string' });
  for (const partition of [0, 1, 2]) await producer.send({ topic: 't', partition, value: 'v' });
  const read = [];
  await using member = client.consumer({ group: 'g', topics: ['t'] });
  for await (const { partition } of member) if (read.push(partition) === 3) break;
  expect(read.toSorted()).toEqual([0, 1, 2]);
  const { partitions } = await admin.describeTopic('t');
  expect(partitions.every(({ isrIds }) => isrIds.includes(3))).toBe(true);
  expect(cluster.node(3).log).not.toContain('is not valid');

  // Each version forwards changes to a controller of the other.
  for (const [asked, controller] of [
    [3, 1],
    [1, 3],
  ]) {
    await until(`node ${controller} is the controller`, async () => {
      await cluster.try(asked, 'quorum', 'transfer', `${controller}`);
      return (await admin.describeQuorum()).leaderId === controller;
    });
    await using near = await connect({ brokers: [cluster.node(asked).address] });
    const name = `through-${asked}`;
    await near.admin().createTopic({ name, partitionCount: 1 });
    const [altered] = await near.admin().alterConfigs([{ name, set: { 'retention.ms': '1000' } }]);
    expect(altered.error).toBeUndefined();
    await near.admin().createPartitions([{ name, totalCount: 2 }]);
    expect((await near.admin().describeTopic(name)).partitions).toHaveLength(2);
    const { stderr } = await cluster.try(asked, 'topic', 'delete', name);
    expect(stderr).toContain(`nobody can undelete ${name}, as a cluster below metadata.version 5`);
    expect(stderr).toContain(`has kept nothing of ${name}`);
  }

  // The controller is the released node now, and takes its level for the newest.
  const unfinished = `from metadata.version 4 to ${NEWEST_LEVEL} is not finished; update node 3, then`;
  await expect(admin.upgradeCluster()).rejects.toThrow(unfinished);
  for (const asked of [1, 3]) {
    const { code, stderr } = await cluster.try(asked, 'cluster', 'upgrade');
    expect([code === 0, stderr]).toEqual([false, expect.stringContaining(unfinished)]);
    expect((await cluster.try(asked, 'broker', 'list')).stdout).toMatch(
      new RegExp(`(4 of ${NEWEST_LEVEL}\n.*){2}4 of 4\n`),
    );
    const health = await cluster.try(asked, 'cluster', 'health');
    expect(health.stderr).not.toContain('checked');
    expect(health.stderr).toContain(unfinished);
    expect(health.stderr).toMatch(/node 3: [\d.]+, up to level 4/);
  }
});
