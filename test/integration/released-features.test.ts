import { expect, test } from 'vitest';
import { type Client, connect } from '../../src/client/main.ts';
import { ClusterProcesses, until } from '../support/cluster-processes.ts';
import {
  ANN,
  changeReminders,
  finishEveryFeature,
  REMINDER_DELAY_MS,
  snapshotOf,
  valuesOf,
} from '../support/every-feature.ts';
import { allEvicted } from '../support/level-6-features.ts';
import { checkLevel8Nodes } from '../support/level-8-features.ts';
import { checkFeatures, FrozenData, finishUpgrade, setClock } from './frozen-data.ts';

const LEVELS = [5, 6, 7, 8];

async function expectBucketInUse(cluster: ClusterProcesses, client: Client): Promise<void> {
  // All nodes have new addresses.
  await cluster.ask(1, 'tier', 'adopt');
  await client.producer().send({ topic: 'history', value: 'new' });
  await allEvicted(client);
  for (const topic of ['history', 'archive']) await cluster.ask(1, 'tier', 'verify', topic);
  expect((await valuesOf(client, 'history')).slice(29)).toEqual(['record 29', 'new']);
}

async function expectOnlyKeptReminders(cluster: ClusterProcesses): Promise<void> {
  await Promise.all([...cluster.nodes.values()].map((node) => node.kill()));
  setClock(Date.now() + 2 * REMINDER_DELAY_MS);
  await cluster.start(...cluster.nodes.keys());
  await using client = await cluster.connect();
  // Each shard delivers these after all that was due before.
  const lasts = Array.from({ length: 16 }, (_, n) => ({
    topic: 'reminders',
    id: `${n}`,
    value: 'last',
    delayMs: 1,
  }));
  const producer = client.producer();
  await Promise.all(lasts.map((last) => producer.schedule(last)));
  const arrived = async (isLast: boolean) =>
    (await valuesOf(client, 'reminders')).filter((value) => (value === 'last') === isLast);
  await until('all have arrived', async () => (await arrived(true)).length === lasts.length);
  expect(await arrived(false)).toEqual(['new early', 'new', 'kept']);
}

test.for([
  ...LEVELS.flatMap((level) =>
    ['killed', 'cluster'].map((name) => [name, 'every-feature', level] as const),
  ),
  ['clean', 'standby', 7],
  ['clean', 'every-feature', 8],
] as const)('%s of %s-v%i is whole before and after the upgrade', async ([name, kind, level]) => {
  using fixture = new FrozenData(`${kind}-v${level}`);
  await using cluster = await fixture.nodes(name);
  await cluster.start(...cluster.nodes.keys());
  await using client = await connect({ brokers: [cluster.node(1).address], auth: ANN });
  const admin = client.admin();
  expect((await admin.describeCaller()).principal).toBe('User:ann');
  const check = async () => {
    await checkFeatures(client, level);
    if (level >= 8) await checkLevel8Nodes(client);
  };
  await check();
  await changeReminders(client, ' early');
  await finishUpgrade(client);
  await check();
  if (level >= 6) await expectBucketInUse(cluster, client);
  expect([await snapshotOf(client, 'ann'), await snapshotOf(client, 'erased')]).toEqual([70, 0]);
  await until(
    'no transaction is open',
    async () => (await admin.listOpenTransactions()).transactions.length === 0,
  );
  await finishEveryFeature(client);
  await admin.undeleteTopic('deleted');
  expect(await valuesOf(client, 'deleted')).toEqual(['comes back']);
  await client.close();
  await expectOnlyKeptReminders(cluster);
});

test.for(LEVELS)('a backup of level %i is restored whole', async (level) => {
  using fixture = new FrozenData(`every-feature-v${level}`);
  await using cluster = ClusterProcesses.alone(...fixture.optionsOf('new'));
  await cluster.start(1);
  await cluster.ask(1, 'backup', 'restore', `${fixture.path}/backup`);
  await using client = await cluster.connect();
  await checkFeatures(client, level);
  await changeReminders(client, ' early');
  await finishEveryFeature(client);
  await client.close();
  await expectOnlyKeptReminders(cluster);
});

test('the first start carries an erasure of level 5 to the dead letters that it has left', async () => {
  using fixture = new FrozenData('dead-letters-v5');
  await using cluster = await fixture.nodes('killed', '--set', 'log.cleaner.backoff.ms=100');
  await cluster.start(1);
  await using client = await cluster.connect();
  const letters = async () => new Set(await valuesOf(client, 'q.dead-letters'));
  await until('one is left', async () => (await letters()).size < 2);
  expect(await letters()).toEqual(new Set(['kept']));
});
