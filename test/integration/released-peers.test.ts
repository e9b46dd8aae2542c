import { mkdirSync } from 'node:fs';
import { expect, test } from 'vitest';
import { LOWEST_LEVEL } from '../../src/base/model/features.ts';
import type { Client } from '../../src/client/main.ts';
import { ClusterProcesses, LONG_SESSIONS, until } from '../support/cluster-processes.ts';
import {
  changeReminders,
  FEW_SHARDS,
  finishEveryFeature,
  useEveryFeature,
} from '../support/every-feature.ts';
import { bucketOptions, useLevel6 } from '../support/level-6-features.ts';
import { useLevel7 } from '../support/level-7-features.ts';
import { checkLevel8Nodes, useLevel8, useLevel8Nodes } from '../support/level-8-features.ts';
import { finished, TemporaryFolder, varveWith } from '../support/processes.ts';
import { releasedClient, releasedProgram } from '../support/released-program.ts';
import { checkFeatures } from './frozen-data.ts';

/* The nodes, the client and the command of the last release, with those of this version. */

function optionsWith(bucket: string): string[] {
  mkdirSync(bucket);
  return [...FEW_SHARDS, ...LONG_SESSIONS, ...bucketOptions(bucket)];
}

async function useFeatures(client: Client, address: string, program?: string): Promise<void> {
  await useLevel6(client);
  await useLevel7(client);
  await useLevel8(address, program);
  await useEveryFeature(client);
  await checkFeatures(client, LOWEST_LEVEL);
}

test('a node of the last release works beside new ones, and goes on with all that they wrote', async () => {
  using folder = new TemporaryFolder();
  const options = optionsWith(`${folder.path}/bucket`);
  await using cluster = await ClusterProcesses.prepared([1, 2, 3], ...options);
  const released = releasedProgram(folder.path);
  const restart = async (ids: number[], program?: string): Promise<void> => {
    await Promise.all(ids.map((id) => cluster.node(id).kill()));
    for (const id of ids) cluster.node(id).program = program;
    await cluster.start(...ids);
  };
  await restart([1, 2, 3], released);
  await restart([1, 2]);
  {
    await using client = await cluster.connect();
    const admin = client.admin();
    // Each version forwards changes to a controller of the other.
    for (const [asked, controller] of [
      [1, 3],
      [3, 1],
    ]) {
      await until(`node ${controller} is the controller`, async () => {
        await cluster.try(asked, 'quorum', 'transfer', `${controller}`);
        return (await admin.describeQuorum()).leaderId === controller;
      });
      const name = `through-${asked}`;
      await cluster.ask(asked, 'topic', 'create', name, '--partitions', '1');
      await cluster.ask(asked, 'topic', 'alter', name, '--partitions', '2');
      expect((await admin.describeTopic(name)).partitions).toHaveLength(2);
      const unfinished = /from metadata.version 8 to 9 is not finished; update node 3, then/;
      // The released controller takes its own level for the newest.
      expect((await cluster.try(asked, 'cluster', 'upgrade')).stderr).toMatch(
        controller === 3 ? unfinished : 'broker 3 supports levels 2 to 8',
      );
      expect((await cluster.try(asked, 'cluster', 'health')).stderr).toMatch(unfinished);
      expect(await cluster.ask(asked, 'broker', 'list')).toMatch(/(8 of 9\n.*){2}8 of 8\n/);
    }
    await useFeatures(client, cluster.node(1).address);
    await useLevel8Nodes(client, cluster.node(1).address);
    await changeReminders(client, ' early');
    expect((await admin.describeTopic('wallets')).partitions[0].isrIds).toContain(3);
  }
  await restart([1, 2], released);
  await using client = await cluster.connect();
  await checkFeatures(client, LOWEST_LEVEL);
  await checkLevel8Nodes(client);
  await finishEveryFeature(client);
});

test.for([
  ['the last release', 'this version'],
  ['this version', 'the last release'],
])(
  'the client and the command of %s use every feature of %s, and restore its backup',
  async ([, ofNodes]) => {
    using folder = new TemporaryFolder();
    const released = releasedProgram(folder.path);
    const areNodesNew = ofNodes === 'this version';
    const program = areNodesNew ? released : undefined;
    await using source = ClusterProcesses.alone(...optionsWith(`${folder.path}/source`));
    await using target = ClusterProcesses.alone(...optionsWith(`${folder.path}/target`));
    for (const site of [source, target]) site.node(1).program = areNodesNew ? undefined : released;
    await Promise.all([source.start(1), target.start(1)]);
    const connect = (site: ClusterProcesses) =>
      areNodesNew
        ? releasedClient(folder.path).connect({ brokers: [site.node(1).address] })
        : site.connect();
    const backup = async (verb: string, site: ClusterProcesses) => {
      const args = ['backup', verb, `${folder.path}/backups`, '--brokers', site.node(1).address];
      const { code, stderr } = await finished(varveWith({}, args, program));
      expect(code, stderr).toBe(0);
    };
    await using client = await connect(source);
    await useFeatures(client, source.node(1).address, program);
    await backup('create', source);
    await finishEveryFeature(client);
    await backup('restore', target);
    await using restored = await connect(target);
    await checkFeatures(restored, LOWEST_LEVEL);
    await finishEveryFeature(restored);
  },
);
