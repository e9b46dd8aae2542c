import { cpSync, readFileSync, rmSync } from 'node:fs';
import { expect, test } from 'vitest';
import type { Client } from '../../src/client/main.ts';
import { startBroker } from '../../src/testing/main.ts';
import { valuesOf } from '../support/every-feature.ts';
import { run, TemporaryFolder } from '../support/processes.ts';
import { readContent } from './directory-content.ts';
import { checkFeatures, FrozenData, finishUpgrade } from './frozen-data.ts';

/* These commands open the folder of a stopped node, so they see old data before any start. */

const unpack = (level: number) =>
  new FrozenData(`${level < 5 ? 'data-directory' : 'every-feature'}-v${level}`);

/** All is as the release has left it, but for the topic `except`. */
async function expectWhole(client: Client, { path }: FrozenData, name, level, except = '') {
  if (level >= 5) return await checkFeatures(client, level);
  const essence = ({ topics, groupOffsets = [] }) => ({
    topics: topics.filter((topic) => topic.name !== except),
    groupOffsets,
  });
  const expected = JSON.parse(readFileSync(`${path}/fixture.json`, 'utf8'))[name];
  expect(essence(await readContent(client))).toEqual(essence(expected));
}

async function succeed(...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await run(args);
  expect(code, stderr).toBe(0);
  return stdout;
}

test.for([2, 3, 5, 7, 8])('the quorum of a cluster of level %i is recovered', async (level) => {
  using fixture = unpack(level);
  await using cluster = await fixture.nodes('cluster');
  const told = await succeed('quorum', 'recover', cluster.dataDir(1), '--successor', '--yes');
  const [flag] = /--cluster-id=[\w-]+/.exec(told)!;
  for (const id of [2, 3]) await succeed('quorum', 'rejoin', cluster.dataDir(id), flag, '--yes');
  await cluster.start(1, 2, 3);
  await using client = await cluster.connect();
  const admin = client.admin();
  for (const id of [2, 3]) await admin.addVoter(id);
  expect(`--cluster-id=${(await admin.describeCluster()).clusterId}`).toBe(flag);
  // The recovered metadata may be old, so the controller must not act on them by itself.
  const { entries } = await admin.describeBrokerConfigs();
  expect(entries.find(({ name }) => name === 'cluster.repair')?.value).toBe('off');
  if (level >= 6) await cluster.ask(1, 'tier', 'adopt');
  await expectWhole(client, fixture, 'cluster', level);
  await finishUpgrade(client);
  await cluster.stop();
  await cluster.start(1, 2, 3);
  await expectWhole(client, fixture, 'cluster', level);
});

/** Copies in a partition of another cluster, whose records have a leader epoch each. */
async function copyForeignLog(dataDir: string, topic: string, values: string[]): Promise<void> {
  using foreign = new TemporaryFolder();
  for (const value of values) {
    await using broker = await startBroker({ dataDir: foreign.path, topics: { [topic]: 1 } });
    await using client = await broker.connect();
    if (value !== 'aborted') await client.producer().send({ topic, value });
    else {
      const aborted = client.producer({ transactionalId: 'id' }).transaction(async (tx) => {
        await tx.send({ topic, value });
        throw new Error(value);
      });
      await expect(aborted).rejects.toThrow(value);
      await expect
        .poll(() => client.admin().listOpenTransactions())
        .toMatchObject({ transactions: [] });
    }
  }
  rmSync(`${dataDir}/${topic}-0`, { recursive: true, force: true });
  cpSync(`${foreign.path}/${topic}-0`, `${dataDir}/${topic}-0`, { recursive: true });
}

test.for([
  [2, 'clean'],
  [3, 'killed'],
  [5, 'killed'],
  [7, 'killed'],
  [8, 'clean'],
] as const)('a node of level %i (%s) adopts a log', async ([level, name]) => {
  using fixture = unpack(level);
  await using cluster = await fixture.nodes(name);
  const topic = level < 5 ? 'empty' : 'reminders';
  const dataDir = cluster.dataDir(1);
  await copyForeignLog(dataDir, topic, ['a', 'aborted', 'b']);
  if (level < 5) {
    // A topic of that time would show the aborted record.
    expect(await run(['log', 'adopt', dataDir])).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('aborted'),
    });
    await copyForeignLog(dataDir, topic, ['a', 'b']);
  }
  expect(await succeed('log', 'adopt', dataDir)).toContain(`${topic}-0`);
  await cluster.start(1);
  await using client = await cluster.connect();
  await client.producer().send({ topic, partition: 0, value: 'c' });
  expect(await valuesOf(client, topic)).toEqual(['a', 'b', 'c']);
  await expectWhole(client, fixture, name, level, topic);
  await finishUpgrade(client);
  await cluster.stop();
  await cluster.start(1);
  expect(await valuesOf(client, topic)).toEqual(['a', 'b', 'c']);
});
