import { globSync, mkdirSync, readFileSync, rmSync } from 'node:fs';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { startBroker, startCluster } from '../../src/testing/main.ts';
import { command } from '../support/command.ts';
import { example } from '../support/examples.ts';
import { TemporaryFolder } from '../support/processes.ts';
import { recordingLogger } from '../support/recording-logger.ts';

const commandsAt =
  (address) =>
  (line, input = '') =>
    command([...line.replace(/^varve /, '').split(' '), '--brokers', address], input);

test('the commands of the manual move a topic to an encrypted folder, and look after it', async () => {
  using folder = new TemporaryFolder();
  mkdirSync(`${folder.path}/history`);
  await command(['backup', 'keygen', `${folder.path}/key`]);
  const settings = {
    ...parse(example('src/manual/operating/tiers.md', 'Switch it on').replace('/mnt', folder.path)),
    'remote.storage.key.file': `${folder.path}/key`,
    'remote.log.manager.task.interval.ms': 20,
  };
  await using cluster = await startCluster({
    topics: { orders: 1 },
    settings,
    logger: recordingLogger([]),
  });
  const varve = commandsAt(cluster.addresses[0]);
  await varve('produce orders', 'SECRET\nsecond\n');
  for (const line of example('src/manual/operating/tiers.md', 'Switch it on', 2).trim().split('\n'))
    await expect
      .poll(() => varve(line), { timeout: 30_000 })
      .toMatchObject({ code: 0, stderr: '' });
  await varve('topic alter orders --config segment.ms=50 --config local.retention.ms=0');
  await expect
    .poll(async () => (await varve('tier status')).stdout, { timeout: 30_000 })
    .toMatch(/owned by this cluster.*orders +0 +0 bytes +\d\d+ bytes +0 bytes +0 +2 +2/s);
  expect((await varve('topic describe orders')).stdout).toMatch(
    /LOCAL +REMOTE\n.* 0 bytes +\d\d+ bytes\n/,
  );
  expect((await varve('consume orders --until-end')).stdout).toBe('SECRET\nsecond\n');
  expect((await varve('tier adopt')).stdout).toMatch('nothing was changed');
  const off = '--config remote.storage.enable=false --config remote.log.delete.on.disable=true';
  expect((await varve(`topic alter orders ${off} --dry-run`)).stderr).toMatch(
    'up to 2 records for good',
  );

  // A second cluster finds the folder taken.
  await using other = await startBroker({ settings, logger: recordingLogger([]) });
  const elsewhere = commandsAt(other.address);
  // It says so before any topic depends on it.
  await expect
    .poll(async () => (await elsewhere('tier status')).stdout, { timeout: 30_000 })
    .toMatch('another cluster has claimed');
  await elsewhere('topic create t --config remote.storage.enable=true');
  await expect
    .poll(async () => (await elsewhere('tier status')).stdout, { timeout: 30_000 })
    .toMatch('another cluster has claimed');
  expect(await elsewhere('cluster health')).toMatchObject({
    code: 0,
    stderr: expect.stringContaining('warning: tiered storage: node 1: '),
  });
  expect((await elsewhere('tier adopt')).stderr).toMatch('no purge or erasure would reach');

  const chunks = globSync(`${folder.path}/**/*.chunk.age`);
  expect(readFileSync(chunks[0]).includes('SECRET')).toBe(false);
  for (const chunk of chunks) rmSync(chunk);
  expect(await varve('tier verify --quick')).toMatchObject({
    code: 1,
    stdout: expect.stringMatching(/^orders-0, offsets 0 to 1: tiers\/.* is missing/),
  });
});

test('without a URL nothing moves, and the operator is told', async () => {
  const lines = [];
  await using broker = await startBroker({ logger: recordingLogger(lines) });
  const varve = commandsAt(broker.address);
  const { code, stderr } = await varve('topic create t --config remote.storage.enable=true');
  expect([code, stderr]).toEqual([
    0,
    expect.stringMatching(
      /until the nodes have remote.storage.url\n.*for 7 days, also in the bucket/,
    ),
  ]);
  expect(await varve('tier status')).toMatchObject({
    code: 1,
    stdout: expect.stringMatching(/nothing moves\nTOPIC.*\nt /),
  });
  expect(JSON.stringify(lines)).toMatch('nothing moves until');
  expect((await varve('tier verify none')).code).toBe(3);
  await expect(startBroker({ settings: { 'remote.storage.url': 'here' } })).rejects.toThrow(
    'remote.storage.url: here must be',
  );
});
