import { globSync } from 'node:fs';
import { expect, test } from 'vitest';
import { NodeRandom } from '../../src/base/env/node-random.ts';
import { FolderStore } from '../../src/base/object-store/folder-store.ts';
import { bucketDrill, ordersIn } from '../support/bucket-drill.ts';
import { ClusterProcesses, until } from '../support/cluster-processes.ts';
import { command } from '../support/command.ts';
import { valuesOf } from '../support/every-feature.ts';
import { example } from '../support/examples.ts';
import { TemporaryFolder } from '../support/processes.ts';
import { FrozenData } from './frozen-data.ts';

const HISTORY = Array.from({ length: 30 }, (_, n) => `record ${n}`);

const idsIn = (text: string) => Array.from(text.matchAll(/--topic ([\w-]{22}) /g), ([, id]) => id);

test('every uploaded record comes back from the bucket of a lost cluster', async () => {
  using folder = new TemporaryFolder();
  const store = new FolderStore(folder.path, new NodeRandom());
  // Conformance shares the drill, so it compares the records with node:assert.
  await expect(bucketDrill({ variables: {}, store })).resolves.toBeUndefined();
});

test.for(['killed', 'cluster'])('a bucket of level 6 (%s) is restored', async (name) => {
  using fixture = new FrozenData('every-feature-v6');
  await using site = ClusterProcesses.alone();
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
  expect(found).toEqual({ plain: HISTORY, events: ['1', '2'] });
});

test.for([
  [7, 'killed'],
  [7, 'cluster'],
  [8, 'killed'],
  [8, 'cluster'],
])('a bucket of level %i (%s) is restored with its names', async ([level, name]) => {
  using fixture = new FrozenData(`every-feature-v${level}`);
  await using site = ClusterProcesses.alone(...fixture.optionsOf('new'));
  await site.start(1);
  await site.ask(1, 'tier', 'restore', `${fixture.path}/${name}-bucket`);
  await using client = await site.connect();
  expect(await valuesOf(client, 'history')).toEqual(HISTORY);
  const archive = client.eventStore('archive', { value: 'json' });
  const events = (key: string) => Array.fromAsync(archive.read(key), ({ value }) => value);
  expect([await events('ann'), await events('erased')]).toEqual([[1, 2], []]);
});

test('a node goes on with its encrypted bucket of level 6', async () => {
  using fixture = new FrozenData('encrypted-bucket-v6');
  await using cluster = await fixture.nodes(
    'clean',
    ...['--set', `remote.storage.url=${fixture.path}/history`],
    ...['--set', `remote.storage.key.file=${fixture.path}/key`],
  );
  await cluster.start(1);
  // The node has a new address.
  await cluster.ask(1, 'tier', 'adopt');
  await using client = await cluster.connect();
  await client.producer().send({ topic: 'orders', partition: 0, value: 'new' });
  await until('it is only in the bucket', async () =>
    (await client.admin().describeTiers()).partitions.some(({ evictedTo }) => evictedTo === 3),
  );
  expect(await valuesOf(client, 'orders')).toEqual(['first epoch', 'second epoch', 'new']);
  await cluster.ask(1, 'tier', 'verify', 'orders');
});

test('an encrypted bucket of level 6 is restored without names', async () => {
  using folder = new FrozenData('encrypted-bucket-v6');
  const [bucket, key] = [`${folder.path}/history`, `${folder.path}/key`];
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
  expect(await ordersIn(client, 'orders')).toEqual([['first epoch', 'second epoch'], [], []]);
  expect((await client.admin().describeTopic('orders')).partitions).toHaveLength(3);
});
