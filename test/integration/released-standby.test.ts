import { expect, test } from 'vitest';
import type { Client } from '../../src/client/main.ts';
import { type ClusterProcesses, until } from '../support/cluster-processes.ts';
import { changeReminders, finishEveryFeature, valuesOf } from '../support/every-feature.ts';
import { finished, LineOutput, varve } from '../support/processes.ts';
import { checkFeatures, FrozenData, finishUpgrade } from './frozen-data.ts';

const ARCHIVES = { 7: 'standby-v7', 8: 'every-feature-v8' };

/** Runs a follower until it has applied the newest backup. */
async function follow(standby: ClusterProcesses, place: string): Promise<void> {
  const child = varve('backup', 'restore', place, '--follow', '--brokers', standby.node(1).address);
  const [ended, told] = [finished(child), new LineOutput(child.stdout!)];
  await until('it has told of a backup', () => told.text !== '' || child.exitCode !== null)
    .catch(() => {})
    .finally(() => child.kill());
  expect(await ended).toMatchObject({
    code: 0,
    stdout: expect.stringContaining('has applied backup'),
  });
}

async function expectPromoted(client: Client, level: number, news: string[]): Promise<void> {
  await checkFeatures(client, level);
  expect(await valuesOf(client, 'news')).toEqual(news);
  await changeReminders(client, ' early');
  await finishEveryFeature(client);
}

test.for([
  [7, 'its destination'],
  [7, 'itself'],
  [8, 'its destination'],
  [8, 'itself'],
] as const)(
  'a standby of level %i follows through the upgrade, and is promoted from %s',
  async ([level, source]) => {
    using fixture = new FrozenData(ARCHIVES[level]);
    const place = `${fixture.path}/followed`;
    await using original = await fixture.nodes('clean');
    await using standby = await fixture.nodes('standby');
    await Promise.all([original.start(1), standby.start(1)]);
    // The node has a new address.
    await standby.ask(1, 'tier', 'adopt');
    await using sender = await original.connect();
    await using client = await standby.connect();
    const backUpAndFollow = async (value: string) => {
      await sender.producer().send({ topic: 'news', value });
      await original.ask(1, 'backup', 'create', place);
      await follow(standby, place);
    };
    await follow(standby, place);
    await backUpAndFollow('updated');
    await finishUpgrade(client);
    await finishUpgrade(sender);
    await backUpAndFollow('upgraded');
    await standby.ask(
      1,
      'backup',
      'restore',
      source === 'itself' ? '--from-standby' : place,
      '--promote',
    );
    await expectPromoted(client, level, ['applied', 'backed up', 'updated', 'upgraded']);
  },
);

test.for([
  [7, 'its destination', ['applied', 'backed up']],
  [8, 'its destination', ['applied', 'backed up']],
  [8, 'itself', ['applied']],
] as const)('a standby of level %i is promoted at once from %s', async ([level, source, news]) => {
  using fixture = new FrozenData(ARCHIVES[level]);
  await using standby = await fixture.nodes('standby');
  await standby.start(1);
  await standby.ask(1, 'tier', 'adopt');
  const from = source === 'itself' ? '--from-standby' : `${fixture.path}/followed`;
  await standby.ask(1, 'backup', 'restore', from, '--promote');
  await using client = await standby.connect();
  await expectPromoted(client, level, [...news]);
});
