import { execFileSync } from 'node:child_process';
import { cpSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import type { Client } from '../../src/client/main.ts';
import type { ClusterProcesses } from '../support/cluster-processes.ts';
import { TemporaryFolder } from '../support/processes.ts';
import { ADMIN, LOG, type Message, nextMessage, Stranger } from './stranger.ts';

/** An archive of `test/fixtures`, with what a release has left behind. */
export const archiveOf = (name: string): string =>
  fileURLToPath(new URL(`../fixtures/${name}.tar.gz`, import.meta.url));

/**
 * Who has left data directories: a lone node that was stopped, one that was killed, three of a
 * cluster.
 */
export type Released = 'clean' | 'killed' | 'cluster';

/** By the level of their metadata. */
export type Level = 2 | 3 | 4;

/**
 * Gives nodes that have not started yet the data directories of earlier ones; returns what is in
 * them.
 */
export function giveReleased(
  cluster: ClusterProcesses,
  which: Released,
  level: Level = 2,
): ReleasedContent {
  using folder = new TemporaryFolder();
  execFileSync('tar', ['-xzf', archiveOf(`data-directory-v${level}`), '-C', folder.path]);
  for (const id of cluster.nodes.keys()) {
    cpSync(`${folder.path}/${which}/node-${id}`, cluster.dataDir(id), { recursive: true });
  }
  return JSON.parse(readFileSync(`${folder.path}/fixture.json`, 'utf8'))[which];
}

/** What a client sees of the data directories of a cluster; bytes as base64. */
export interface DirectoryContent {
  readonly clusterId: string;
  readonly topics: readonly TopicContent[];
  /** What groups have committed: `GROUP TOPIC-PARTITION OFFSET`. Missing before level 4. */
  readonly groupOffsets?: readonly string[];
}

export interface ReleasedContent extends DirectoryContent {
  readonly producerId: number;
  /** Batches of that producer, at offsets 0 to 4 of each partition of the topic `repeatable`. */
  readonly repeatableBatches: readonly string[];
}

interface TopicContent {
  readonly name: string;
  readonly topicId: string;
  /** Settings of the topic itself, by name. */
  readonly configs: { readonly [name: string]: string };
  readonly partitions: readonly PartitionContent[];
}

interface PartitionContent {
  readonly startOffset: number;
  readonly endOffset: number;
  readonly records: readonly unknown[];
}

/** Reads everything there is. */
export async function readContent(client: Client): Promise<DirectoryContent> {
  const admin = client.admin();
  const topics: TopicContent[] = [];
  for (const { name, topicId, partitionCount } of await admin.listTopics()) {
    // Its records follow from the groups, and compaction removes some of them.
    if (name === '__consumer_offsets') continue;
    const [described] = await admin.describeConfigs([name]);
    const own = described!.entries.filter(({ source }) => source === 'topic');
    const partitions: PartitionContent[] = [];
    for (let partition = 0; partition < partitionCount; partition++) {
      partitions.push(await readPartition(client, name, partition));
    }
    const configs = Object.fromEntries(own.map((entry) => [entry.name, entry.value]));
    topics.push({ name, topicId, configs, partitions });
  }
  const groupOffsets = await readGroupOffsets(client);
  return { clusterId: (await admin.describeCluster()).clusterId, topics, groupOffsets };
}

async function readGroupOffsets(client: Client): Promise<string[]> {
  const admin = client.admin();
  const { groups } = await admin.listGroups();
  const described = await Promise.all(groups.map(({ groupId }) => admin.describeGroup(groupId)));
  return described
    .flatMap(({ groupId, partitions }) =>
      partitions
        .filter(({ offset }) => offset >= 0)
        .map((each) => `${groupId} ${each.topic}-${each.partition} ${each.offset}`),
    )
    .sort();
}

/** One that nobody else has. */
export async function allocateProducerId(client: Client): Promise<number> {
  const { brokers } = await client.admin().describeCluster();
  using stranger = new Stranger(`${brokers[0]!.host}:${brokers[0]!.port}`);
  const { producer_id } = await stranger.unary(`${ADMIN}/AllocateProducerId`, {});
  return producer_id;
}

/**
 * Sends batches as they are to each partition of a topic; returns what became of them, by
 * partition.
 */
export async function sendBatches(
  client: Client,
  topic: string,
  batches: readonly Uint8Array[],
): Promise<Message[][]> {
  const { brokers } = await client.admin().describeCluster();
  const [description] = await client.admin().describeTopics([topic]);
  const outcomes: Message[][] = [];
  for (const { partition, leaderId } of description!.partitions) {
    const { host, port } = brokers.find(({ nodeId }) => nodeId === leaderId)!;
    using leader = new Stranger(`${host}:${port}`);
    const stream = leader.stream(`${LOG}/Produce`);
    await nextMessage(stream);
    const responses: Message[] = [];
    for (const [at, records] of batches.entries()) {
      stream.write({ correlation_id: at + 1, partitions: [{ topic, partition, records }] });
      responses.push(...(await nextMessage(stream)).partitions);
    }
    stream.end();
    outcomes.push(responses);
  }
  return outcomes;
}

async function readPartition(
  client: Client,
  topic: string,
  partition: number,
): Promise<PartitionContent> {
  const offsets = await client.admin().listOffsets([
    { topic, partition, at: 'earliest' },
    { topic, partition, at: 'latest' },
  ]);
  const [startOffset, endOffset] = offsets.map(({ offset }) => offset) as [number, number];
  const records: unknown[] = [];
  const topics = [{ topic, partition }];
  for await (const record of client.consumer({ topics, from: 'earliest', until: 'end' })) {
    records.push({
      offset: record.offset,
      timestampMs: record.timestampMs,
      key: base64(record.key),
      value: base64(record.value),
      headers: record.headers.map(({ key, value }) => ({ key, value: base64(value) })),
    });
  }
  return { startOffset, endOffset, records };
}

const base64 = (bytes: Uint8Array | null): string | null =>
  bytes === null ? null : Buffer.from(bytes).toString('base64');
