import { expect, test } from 'vitest';
import { type BackupWorld, strings } from '../backup-world.ts';
import { twoSites } from './two-sites.ts';

function consume({ client }: BackupWorld, from: 'earliest' | 'latest') {
  const values: unknown[] = [];
  const consumer = client.consumer({ group: 'g', topics: ['t'], from, ...strings });
  void consumer.run({}, ({ value }) => void values.push(value));
  return { values, consumer };
}

/** Group g has read the first of two records. */
async function followed() {
  const sites = await twoSites();
  const { original } = sites;
  await original.cluster.addTopic('t');
  await original.send('t', ['k=read']);
  const { consumer } = consume(original, 'earliest');
  await original.pass(5_000);
  await original.run(consumer.close());
  await original.send('t', ['k=unread']);
  await sites.sync();
  return sites;
}

test.for([
  ['earliest', false],
  ['earliest', true],
  ['latest', false],
] as const)(
  'a consumer from %s waits at a standby, and continues at its offset (promotion killed: %s)',
  async ([from, isKilled]) => {
    const { standby, kill } = await followed();
    const { values } = consume(standby, from);
    // Looking up the latest offsets has a timeout.
    await standby.pass(from === 'latest' ? 0 : 150_000);
    if (isKilled) await kill(Number.POSITIVE_INFINITY);
    await standby.pass(10_000);
    await standby.restore();
    await standby.pass(10_000);
    expect(values).toEqual(['unread']);
  },
);

test('a standby tells Kafka clients to retry, and not that their group has no offsets', async () => {
  const { standby } = await followed();
  const { groups } = standby.cluster.servers.node(1).server!.broker.services;
  await standby.run(groups.find('g'));
  for (const call of [
    () => groups.offsets('g'),
    () => groups.stableOffsets('g'),
    () => groups.join('g', { sessionTimeoutMs: 30_000 } as never),
    () => groups.heartbeatModern({ groupId: 'g', memberId: 'm' } as never),
  ])
    await expect(standby.run<unknown>(call())).rejects.toMatchObject({
      error: { name: 'COORDINATOR_LOAD_IN_PROGRESS' },
    });
});
