import { execFileSync } from 'node:child_process';
import { globSync, mkdirSync } from 'node:fs';
import { expect, test } from 'vitest';
import { NodeRandom } from '../../src/env/node-random.ts';
import { FolderStore } from '../../src/object-store/folder-store.ts';
import { bucketDrill, ordersIn } from '../support/bucket-drill.ts';
import { ClusterProcesses, LONG_SESSIONS, until } from '../support/cluster-processes.ts';
import { command } from '../support/command.ts';
import { valuesOf } from '../support/every-feature.ts';
import { example } from '../support/examples.ts';
import { bucketOptions } from '../support/level-6-features.ts';
import { TemporaryFolder } from '../support/processes.ts';
import { releasedProgram } from '../support/released-program.ts';
import { archiveOf } from './directory-content.ts';

const idsIn = (text: string) => Array.from(text.matchAll(/--topic ([\w-]{22}) /g), ([, id]) => id);

test('every uploaded record comes back from the bucket of a lost cluster', async () => {
  using folder = new TemporaryFolder();
  await bucketDrill({ variables: {}, store: new FolderStore(folder.path, new NodeRandom()) });
});

test.for(['killed', 'cluster'])('a bucket of release d656a34e (%s) is restored', async (name) => {
  await using site = ClusterProcesses.alone();
  using fixture = new TemporaryFolder();
  execFileSync('tar', ['-xzf', archiveOf('every-feature-v6'), '-C', fixture.path]);
  await site.start(1);
  await using client = await site.connect();
  const restore = ['tier', 'restore', `${fixture.path}/${name}-bucket`];
  const found = {};
  for (const id of idsIn((await site.try(1, ...restore)).stderr)) {
    const { stdout } = await site.try(1, ...restore, '--topic', id, '--as', `t${id}`, '--json');
    const kind = JSON.parse(stdout).plan.topics[0].configs['key.index'] ?? 'plain';
    found[kind] = (await valuesOf(client, `t${id}`)).filter(Boolean);
  }
  // The store had two more events, of an erased key.
  expect(found).toEqual({
    plain: Array.from({ length: 30 }, (_, n) => `record ${n}`),
    events: ['1', '2'],
  });
});

test('released and new nodes share an encrypted bucket, which is restored without names', async () => {
  using folder = new TemporaryFolder();
  const [bucket, key] = [`${folder.path}/history`, `${folder.path}/key`];
  mkdirSync(bucket);
  await command(['backup', 'keygen', key]);
  const settings = [`remote.storage.key.file=${key}`, 'remote.storage.delete.delay.ms=800'];
  await using old = await ClusterProcesses.prepared(
    [1, 2, 3],
    ...LONG_SESSIONS,
    ...bucketOptions(bucket),
    ...settings.flatMap((each) => ['--set', each]),
  );
  const released = releasedProgram(old.folder.path, 'd656a34e');
  for (const node of old.nodes.values()) node.program = released;
  await old.start(1, 2, 3);
  await old.node(1).stop();
  old.node(1).program = undefined;
  await old.start(1);
  {
    await using client = await old.connect();
    const admin = client.admin();
    const configs = { 'remote.storage.enable': true, 'segment.ms': 50 };
    await admin.createTopic({ name: 'orders', partitionCount: 3, configs });
    const place = { topic: 'orders', partition: 0 };
    const generation = () =>
      Math.max(
        0,
        ...globSync('*', { cwd: `${bucket}/tiers/owner` }).map((name) => Number.parseInt(name, 10)),
      );
    // Each version uploads under claims that the other renews.
    for (const [at, [leader, controller]] of [
      [2, 1],
      [1, 2],
    ].entries()) {
      await admin.reassignPartitions({
        partitions: [{ ...place, replicaIds: [leader, controller, 3] }],
      });
      await until('both have their roles', async () => {
        await old.try(1, 'quorum', 'transfer', `${controller}`);
        await admin.electLeaders([place]);
        const { partitions } = await admin.describeTopic('orders');
        return (
          partitions[0].leaderId === leader &&
          (await admin.describeQuorum()).leaderId === controller
        );
      });
      await until('lists skip old claims', async () => generation() > 15 + 5 * at);
      await client.producer().send({ ...place, value: `by ${leader}` });
      await until('it is uploaded', async () =>
        (await admin.describeTiers()).partitions.some(({ uploadedTo }) => uploadedTo > at),
      );
    }
  }
  await Promise.all([1, 2, 3].map((id) => old.node(id).kill()));
  expect(globSync(['**/about', '**/*.*.root.age'], { cwd: bucket })).toEqual([]);

  await using site = ClusterProcesses.alone();
  await site.start(1);
  const [id] = idsIn((await site.try(1, 'tier', 'restore', bucket, '--key-file', key)).stderr);
  const line = example('src/manual/operating/restore-bucket.md', 'A bucket without names');
  const args = line.trim().replace('/mnt', folder.path).replace('TOPIC_ID', id).split(' ').slice(1);
  await command(['backup', 'keygen', `${key}2`]);
  expect((await site.try(1, ...args, '--key-file', `${key}2`, '--skip-lost')).stderr).toMatch(
    /encrypted with/,
  );
  expect(await site.try(1, ...args, '--key-file', key)).toMatchObject({ code: 0 });
  await using client = await site.connect();
  expect(await ordersIn(client, 'orders')).toEqual([['by 2', 'by 1'], [], []]);
  expect((await client.admin().describeTopic('orders')).partitions).toHaveLength(3);
});
