import { globSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { mapLimited } from '../../src/base/env/concurrency.ts';
import { type Client, connect } from '../../src/client/main.ts';
import { GROUPS_TOPIC } from '../../src/core/metadata/image.ts';
import { sleep } from '../load/clock.ts';
import { Coordinators, GROUP_TOPIC } from './many-groups.ts';
import type { ClusterNodes } from './nodes.ts';

/** A new cluster for one load. */
export interface Scene {
  readonly nodes: ClusterNodes;
  readonly folder: string;
  readonly client: Client;
  /** Closes what it is given, after the measurement. */
  readonly cleanup: AsyncDisposableStack;
}

export interface PauseLoad {
  /** Of the nodes. They only make the work begin sooner, or put it in one place. */
  readonly settings?: readonly string[];
  /** Builds up what the load needs, and returns the part that is measured. */
  prepare(scene: Scene): Promise<() => Promise<void>>;
}

const PATIENTLY = { timeoutMs: 120_000 };
const MAX_WAIT_MS = 300_000;
const topic = 'load';

/** Work that grows with keys, members, partitions or records, by the names that choose it. */
export const pauseLoads: Readonly<Record<string, PauseLoad>> = {
  /** Compacts 5 million keys. */
  compaction: {
    settings: ['log.cleaner.backoff.ms=1000'],
    async prepare({ client, nodes, folder }) {
      await client.admin().createTopic({ name: topic, partitionCount: 1 });
      const producer = client.producer({ key: 'string', value: 'string' });
      const send = (key: number) => producer.send({ topic, key: `key-${key}`, value: 'x' });
      await send(0);
      for (let from = 0; from < 5_000_000; from += 10_000) {
        await Promise.all(range(10_000).map((at) => send(from + at)));
      }
      const inodes = () => nodes.ids.map((id) => statSync(segmentsOf(folder, id).sort()[0]!).ino);
      const before = inodes();
      return async () => {
        await alter(client, topic, { 'cleanup.policy': 'compact' });
        await until('compacted', () => inodes().every((inode, at) => inode !== before[at]));
      };
    },
  },

  /** 500 members join a group of 500 partitions at once. */
  members: {
    async prepare({ client, nodes, cleanup }) {
      await client.admin().createTopic({ name: topic, partitionCount: 500 });
      // The first group creates the offsets topic.
      await client.admin().resetGroupOffsets('first', [{ topic, to: 'earliest' }]);
      const brokers = nodes.ids.map((id) => nodes.address(id));
      const clients = await mapLimited(range(500), 8, () => connect({ brokers }));
      cleanup.defer(async () => void (await Promise.all(clients.map((each) => each.close()))));
      return async () => {
        const members = clients.map((each) => each.consumer({ group: 'many', topics: [topic] }));
        await until('assigned', () => members.every(({ assignment }) => assignment.length === 1));
      };
    },
  },

  /** Creates a topic of 10,000 partitions, until each has a leader that answers. */
  create: {
    prepare:
      async ({ client }) =>
      async () => {
        await client.admin().createTopic({ name: topic, partitionCount: 10_000 }, PATIENTLY);
        for (let from = 0; from < 10_000; from += 500) {
          const ends = range(500).map((at) => ({
            topic,
            partition: from + at,
            at: 'latest' as const,
          }));
          await until('served', async () =>
            (await client.admin().listOffsets(ends, PATIENTLY)).every(({ error }) => !error),
          );
        }
      },
  },

  /** Deletes a topic of 10,000 partitions with a record each, until the files are gone. */
  delete: {
    async prepare({ client, folder }) {
      await client.admin().createTopic({ name: topic, partitionCount: 10_000 }, PATIENTLY);
      const producer = client.producer({ value: 'string' });
      await mapLimited(range(10_000), 100, (partition) =>
        producer.send({ topic, partition, value: 'x' }),
      );
      await producer.close();
      return async () => {
        await client.admin().deleteTopic(topic, { ...PATIENTLY, purge: true });
        const folders = () => globSync(join(folder, 'node-*', `${topic}-*`));
        await until('deleted', () => folders().length === 0, 1_000);
      };
    },
  },

  /** Makes every node take two snapshots of the metadata of 100,000 partitions. */
  snapshot: {
    settings: ['metadata.snapshot.interval.entries=50'],
    async prepare({ client }) {
      await createTopics(client, 10_000, 10);
      return async () => {
        for (const at of range(100))
          await alter(client, 'load-0', { 'retention.ms': `${1e9 + at}` });
      };
    },
  },

  /** Another node becomes the coordinator of a million offsets in one shard. */
  offsets: {
    settings: ['offsets.topic.num.partitions=1'],
    async prepare({ client, nodes }) {
      const admin = client.admin();
      await admin.createTopic(GROUP_TOPIC);
      await admin.resetGroupOffsets('group-0', [{ topic: GROUP_TOPIC.name, to: 'earliest' }]);
      await using coordinators = new Coordinators(nodes, admin);
      await coordinators.find();
      const groups = range(1_000_000 / GROUP_TOPIC.partitionCount);
      await mapLimited(groups, 16, (at) => coordinators.commit(`group-${at}`, 1));
      const { leaderId } = (await admin.describeTopic(GROUPS_TOPIC)).partitions[0]!;
      const shard = { topic: GROUPS_TOPIC, partition: 0 };
      const replicaIds = [...nodes.ids.filter((id) => id !== leaderId), leaderId];
      return async () => {
        await admin.reassignPartitions({ partitions: [{ ...shard, replicaIds }] });
        await until('moved', async () => {
          await admin.electLeaders([shard]);
          return (await admin.describeTopic(GROUPS_TOPIC)).partitions[0]!.leaderId !== leaderId;
        });
        await admin.describeGroup('group-0', PATIENTLY);
      };
    },
  },

  /** Retention deletes 1,000 segments of a partition. */
  retention: {
    settings: ['log.retention.check.interval.ms=1000'],
    async prepare({ client, nodes, folder }) {
      const configs = { 'segment.bytes': '16384', 'max.message.bytes': '16384' };
      await client.admin().createTopic({ name: topic, partitionCount: 1, configs });
      const producer = client.producer({ value: 'string', lingerMs: 0 });
      for (const _ of range(1_001)) await producer.send({ topic, value: 'x'.repeat(10_000) });
      return async () => {
        await alter(client, topic, { 'retention.ms': '1' });
        await until('deleted', () => nodes.ids.every((id) => segmentsOf(folder, id).length <= 1));
      };
    },
  },

  /** Asks the console for its overview and its list of 1,000 topics of 10 partitions, ten times. */
  console: {
    async prepare({ client, nodes }) {
      await createTopics(client, 1_000, 10);
      const call = async (name: string): Promise<void> => {
        const response = await fetch(`http://${nodes.httpAddress(1)}/console/api/${name}`, {
          method: 'POST',
          body: '{}',
          headers: { 'content-type': 'application/json' },
        });
        const text = await response.text();
        if (!response.ok) throw new Error(`the console answers ${name} with ${text}`);
      };
      return async () => {
        for (const _ of range(10)) {
          await call('cluster');
          await call('topics');
          await sleep(500);
        }
      };
    },
  },
};

const range = (length: number): number[] => Array.from({ length }, (_, at) => at);

const segmentsOf = (folder: string, id: number): string[] =>
  globSync(join(folder, `node-${id}`, `${topic}-0`, '*.log'));

async function createTopics(client: Client, count: number, partitionCount: number): Promise<void> {
  for (let from = 0; from < count; from += 50) {
    const topics = range(50).map((at) => ({ name: `${topic}-${from + at}`, partitionCount }));
    succeeded(await client.admin().createTopics(topics, PATIENTLY));
  }
}

async function alter(client: Client, name: string, set: Record<string, string>): Promise<void> {
  succeeded(await client.admin().alterConfigs([{ name, set }], { force: true }));
}

function succeeded(outcomes: readonly { readonly error?: unknown }[]): void {
  for (const { error } of outcomes) if (error !== undefined) throw error;
}

export async function until(
  what: string,
  check: () => boolean | Promise<boolean>,
  everyMs = 100,
): Promise<void> {
  const deadlineMs = performance.now() + MAX_WAIT_MS;
  while (!(await check())) {
    if (performance.now() > deadlineMs) throw new Error(`not ${what} in ${MAX_WAIT_MS / 1000} s`);
    await sleep(everyMs);
  }
}
