import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { newKey } from '../../src/base/object-store/age-key.ts';
import { ClusterProcesses, LONG_SESSIONS, until } from '../support/cluster-processes.ts';
import { command } from '../support/command.ts';
import { FEW_SHARDS, valuesOf } from '../support/every-feature.ts';
import { bucketOptions } from '../support/level-6-features.ts';
import { finished, TemporaryFolder, varveWith } from '../support/processes.ts';
import { FrozenData } from './frozen-data.ts';

const [OLD, NEW] = [await newKey(), await newKey()];

const failure = (text: string) => ({ code: 1, stderr: expect.stringContaining(text) });

test('tiered records stay readable through both rounds, and verify tells when the old key can go', async () => {
  using folder = new TemporaryFolder();
  const key = `${folder.path}/key`;
  writeFileSync(key, OLD);
  const options = [...bucketOptions(folder.path), '--set', `remote.storage.key.file=${key}`];
  // The claim is then renewed twice a second.
  options.push('--set', 'remote.storage.delete.delay.ms=4s');
  await using cluster = await ClusterProcesses.prepared(
    [1, 2, 3],
    ...FEW_SHARDS,
    ...LONG_SESSIONS,
    ...options,
  );
  await cluster.start(1, 2, 3);
  await using client = await cluster.connect();
  const admin = client.admin();
  const configs = { 'remote.storage.enable': true, 'segment.ms': 50, 'local.retention.ms': 0 };
  await admin.createTopic({ name: 't', partitionCount: 1, configs });
  const sent: string[] = [];
  const upload = async (): Promise<void> => {
    sent.push(`${sent.length}`);
    await client.producer().send({ topic: 't', value: sent.at(-1)! });
    await until(
      'it is only in the bucket',
      async () => (await admin.describeTiers()).partitions[0]?.evictedTo === sent.length,
    );
  };
  const roll = async (text: string, from = 0): Promise<void> => {
    writeFileSync(key, text);
    for (const id of [1, 2, 3]) {
      await cluster.node(id).stop();
      await cluster.start(id);
      await upload();
      expect(await valuesOf(client, 't')).toEqual(sent.slice(from));
    }
  };
  const verify = async () => (await cluster.try(1, 'tier', 'verify', '--quick')).stdout;
  await upload();
  await roll(OLD + NEW);
  // While the claim is being replaced, every key counts as needed.
  await until('the new key is unused', async () =>
    (await verify()).includes('(number 2 in the key file) is needed by none'),
  );
  await roll(NEW + OLD);
  expect(await verify()).toContain('(number 2 in the key file) is needed by t\n');
  await upload();
  const beforeOffset = sent.length - 1;
  await admin.deleteRecords([{ topic: 't', partition: 0, beforeOffset }]);
  await until('the old key is free', async () => (await verify()).includes('is needed by none'));
  await roll(NEW, beforeOffset);
}, 180_000);

test('a standby whose site never got the new key is promoted with its last backup', async () => {
  await using original = ClusterProcesses.alone(...FEW_SHARDS);
  await using standby = ClusterProcesses.alone(...FEW_SHARDS);
  await Promise.all([original.start(1), standby.start(1)]);
  const { path } = original.folder;
  writeFileSync(`${path}/old`, OLD);
  writeFileSync(`${path}/both`, NEW + OLD);
  const source = (key: string) => [`${path}/backups`, '--key-file', `${path}/${key}`];
  await using client = await original.connect();
  await client.admin().createTopic({ name: 't', partitionCount: 1 });
  const backUp = async (key: string): Promise<string> => {
    await client.producer().send({ topic: 't', value: key });
    const { stdout } = await original.try(1, 'backup', 'create', ...source(key), '--json');
    return JSON.parse(stdout).id;
  };
  const id = await backUp('old');
  const restore = ['backup', 'restore', ...source('old'), '--brokers', standby.node(1).address];
  const follower = varveWith({}, [...restore, '--follow']);
  await once(follower.stdout!, 'data');
  follower.kill();
  await finished(follower);
  const newer = await backUp('both');

  expect(await command([...restore, '--promote'])).toMatchObject(
    failure(`--backup ${id} promotes`),
  );
  expect(await command([...restore, '--promote', '--backup', newer])).toMatchObject(
    failure('needs a key'),
  );
  expect(await command([...restore, '--promote', '--backup', id])).toMatchObject({ code: 0 });
  await using reader = await standby.connect();
  expect(await valuesOf(reader, 't')).toEqual(['old']);
});

test('a released destination gets a new key, and needs the old one until a --full and a prune', async () => {
  using fixture = new FrozenData('destination-v6');
  await using cluster = await fixture.nodes('clean');
  await cluster.start(1);
  const { path } = fixture;
  const old = readFileSync(`${path}/key`, 'utf8');
  const brokers = ['--brokers', cluster.node(1).address];
  const backup = (keys: string, verb: string, ...more: string[]) => {
    writeFileSync(`${path}/key`, keys);
    return command(['backup', verb, `${path}/encrypted`, '--key-file', `${path}/key`, ...more]);
  };
  await using client = await cluster.connect();
  const expectRestored = async (keys: string, name: string): Promise<void> => {
    expect(await backup(keys, 'restore', '--topic', 't', '--as', name, ...brokers)).toMatchObject({
      code: 0,
    });
    expect((await valuesOf(client, name)).sort()).toEqual(['new', 'old']);
  };
  expect((await backup(old + NEW, 'create', ...brokers)).stdout).toContain('copied 0 bytes');
  expect(await backup(old, 'verify')).toMatchObject({ code: 0 });

  // The other partition stays as it is, so later backups reuse its file.
  await client.producer().send({ topic: 't', partition: 1, value: 'new' });
  expect((await backup(NEW + old, 'create', ...brokers)).stdout).toMatch(/copied \d\d bytes/);
  await expectRestored(old + NEW, 'mixed');
  expect((await backup(NEW + old, 'list')).stdout).toContain(
    '(number 2 in the key file) is needed by 3 backups',
  );
  expect(await backup(old, 'create', ...brokers)).toMatchObject(failure('another key'));
  expect(await backup(NEW, 'create', ...brokers)).toMatchObject(failure('put it back'));
  expect((await backup(NEW, 'verify')).stdout).toMatch(/\.log needs an earlier key/);

  await backup(NEW + old, 'create', '--full', ...brokers);
  await backup(NEW + old, 'prune', '--keep', '1');
  expect((await backup(NEW + old, 'list')).stdout).toContain('is needed by none');
  expect(await backup(NEW, 'create', ...brokers)).toMatchObject({ code: 0, stderr: '' });
  await expectRestored(NEW, 'rotated');
});
