import { expect, test } from 'vitest';
import { ClusterProcesses, until } from '../support/cluster-processes.ts';
import { isFull } from '../support/effort.ts';
import {
  allocateProducerId,
  type DirectoryContent,
  giveReleased,
  type Level,
  type Released,
  readContent,
  sendBatches,
} from './directory-content.ts';
import { finishUpgrade } from './frozen-data.ts';

/** The fixture was written long ago. */
const KEEP_PRODUCERS = ['--set', 'producer.id.expiration.ms=1000000d'];

async function expectContent(
  cluster: ClusterProcesses,
  { clusterId, topics, groupOffsets = [] }: DirectoryContent,
): Promise<void> {
  await using client = await cluster.connect();
  const found = await readContent(client);
  expect(found.groupOffsets).toEqual(groupOffsets);
  expect(found.clusterId).toBe(clusterId);
  expect(found.topics.map(({ name }) => name)).toEqual(topics.map(({ name }) => name));
  // One by one, so that a difference can be read.
  for (const [at, topic] of topics.entries()) expect(found.topics[at]).toEqual(topic);
}

const logOf = (cluster: ClusterProcesses): string =>
  [...cluster.nodes.values()].map(({ log }) => log).join('');

const released: readonly (readonly [Released, Level, string])[] = [
  ['clean', 2, 'a released node that was stopped'],
  ['killed', 2, 'a released node that was killed'],
  ['cluster', 2, 'a released cluster of three'],
  ['clean', 3, 'a node with metadata of level 3 that was stopped'],
  ['killed', 3, 'a node with metadata of level 3 that was killed'],
  ['cluster', 3, 'a cluster of three with replicas'],
  ['clean', 4, 'a node with consumer groups that was stopped'],
  ['killed', 4, 'a node with consumer groups that was killed'],
  ['cluster', 4, 'a cluster with consumer groups'],
];

/** Each partition has as many replicas as the nodes of that time gave it, and all are in sync. */
async function expectReplicas(cluster: ClusterProcesses, count: number): Promise<void> {
  await using client = await cluster.connect();
  await until(`there are ${count} replicas in sync`, async () => {
    const topics = await client.admin().describeTopics(['records', 'rolled', 'repeatable']);
    const partitions = topics.flatMap((topic) => topic.partitions);
    expect(partitions.map(({ replicaIds }) => replicaIds.length)).toEqual(Array(7).fill(count));
    return partitions.every(({ isrIds }) => isrIds.length === count);
  });
}

for (const [which, level, name] of released) {
  test(`this version finds all that ${name} has left behind`, async () => {
    await using cluster =
      which === 'cluster'
        ? await ClusterProcesses.prepared([1, 2, 3], ...KEEP_PRODUCERS)
        : ClusterProcesses.alone(...KEEP_PRODUCERS);
    const ids = [...cluster.nodes.keys()];
    const content = giveReleased(cluster, which, level);
    await cluster.start(...ids);
    const log = logOf(cluster);
    expect(log.includes('"recovering a log"')).toBe(which === 'killed');
    expect(log.includes('"cut a torn tail')).toBe(which === 'killed');
    await expectContent(cluster, content);
    await expectReplicas(cluster, which === 'cluster' && level >= 3 ? 3 : 1);

    {
      await using client = await cluster.connect();
      expect(await allocateProducerId(client)).toBeGreaterThan(content.producerId);
      const batches = content.repeatableBatches.map((batch) => Buffer.from(batch, 'base64'));
      const stored = batches.map((_, at) => ({ error: null, base_offset: at }));
      const outcomes = await sendBatches(client, 'repeatable', batches);
      expect(outcomes).toMatchObject([stored, stored, stored]);
      await finishUpgrade(client);
    }
    await expectContent(cluster, content);

    // And once more, as this version leaves them.
    if (!isFull && (level < 4 || which === 'cluster')) return;
    await cluster.stop();
    await cluster.start(...ids);
    expect(logOf(cluster)).not.toContain('"recovering a log"');
    await expectContent(cluster, content);
    await using client = await cluster.connect();
    await using producer = client.producer({ value: 'string' });
    const { offset } = await producer.send({ topic: 'rolled', value: 'more' });
    expect(offset).toBe(6);
  });
}

test('the fixtures have what they are for', async () => {
  await using none = new ClusterProcesses();
  for (const [which, level] of released) {
    const { topics, repeatableBatches, groupOffsets } = giveReleased(none, which, level);
    expect(topics.map(({ name }) => name)).toEqual(
      ['empty', 'gzip', 'lz4', 'records', 'repeatable', 'rolled', 'snappy', 'zstd'].sort(),
    );
    const rolled = topics.find(({ name }) => name === 'rolled')!;
    expect(rolled.partitions).toMatchObject([{ startOffset: 2, endOffset: 6 }]);
    expect(rolled.configs).toMatchObject({ durability: 'replicated' });
    const counts = topics.find(({ name }) => name === 'records')!.partitions;
    expect(counts.map(({ records }) => records.length)).toEqual([5, 5, 5]);
    expect(repeatableBatches).toHaveLength(5);
    if (level >= 4) expect(groupOffsets).toHaveLength(6);
  }
});
