import { deepStrictEqual } from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Compression, type CompressionName } from '../../../../src/base/codec/compression.ts';
import { splitBatches } from '../../../../src/core/records/validate-batch.ts';
import type { Suite } from '../../check.ts';
import { RunningProgram } from '../../running-program.ts';
import { confluentKafka } from '../python-clients.ts';
import { CommittedReader, kafkaClassPath, numbers, startJava, TransactionScene } from './scene.ts';

const NODES = [1, 2, 3];

/**
 * Each writes 0, 1, 2… to three partitions in turn until its input ends, and prints their count.
 * It aborts and repeats every fourth transaction. Any failed send ends it.
 */
const WRITERS = {
  Java: async (...args: string[]) => startJava(kafkaClassPath(), 'NumberWriter', ...args),
  async librdkafka(...args: string[]) {
    const { file } = await confluentKafka.prepare();
    return new RunningProgram([file, join(import.meta.dirname, 'number-writer.py'), ...args]);
  },
};

type Case = readonly [
  writer: keyof typeof WRITERS,
  mode: 'idempotent' | 'transactional',
  sent: CompressionName,
  stored: CompressionName,
];

const CASES: readonly Case[] = [
  ['Java', 'idempotent', 'none', 'gzip'],
  ['Java', 'transactional', 'snappy', 'lz4'],
  ['librdkafka', 'idempotent', 'lz4', 'snappy'],
  ['librdkafka', 'transactional', 'none', 'zstd'],
];

function codecsOnDisk(dataDir: string, topic: string): Set<number> {
  const batches = readdirSync(dataDir, { recursive: true, encoding: 'utf8' })
    .filter((path) => path.includes(topic) && path.endsWith('.log'))
    .flatMap((path) => splitBatches(readFileSync(join(dataDir, path))));
  return new Set(
    batches.filter((each) => each.hasProducer && !each.isControl).map((each) => each.compression),
  );
}

async function staysExact([name, mode, sent, stored]: Case): Promise<void> {
  await using scene = await TransactionScene.start(NODES);
  const { client, cluster, servers } = scene;
  const topic = 'numbers';
  const configs = { 'compression.type': stored };
  await client.admin().createTopic({ name: topic, partitionCount: 3, configs });
  await using reader = new CommittedReader(servers, topic);
  await using writer = await WRITERS[name](servers, topic, sent, mode);
  const progress = (wanted = reader.values.length + 300) =>
    writer.until('more records are read', () => reader.values.length >= wanted);
  for (const partition of [0, 1, 2]) {
    await progress();
    const { leaderId } = (await client.admin().describeTopic(topic)).partitions[partition]!;
    // A frozen follower holds back the responses, so the producer repeats batches that are stored.
    const follower = NODES.find((id) => id !== leaderId)!;
    cluster.signal(follower, 'SIGSTOP');
    await sleep(100);
    await cluster.node(leaderId).kill();
    cluster.signal(follower, 'SIGCONT');
    await progress();
    await cluster.bringBack(leaderId, client);
  }
  await writer.stop();
  const written = numbers(Number(writer.lines.at(-1)));
  await reader.hasReadOnce(written);
  const byPartition = (all: string[]) => Object.groupBy(all, (value) => Number(value) % 3);
  deepStrictEqual(byPartition(reader.values), byPartition(written));
  await cluster.stop();
  for (const id of NODES)
    deepStrictEqual(codecsOnDisk(cluster.dataDir(id), topic), new Set([Compression[stored]]));
}

export const compressedTopicSuite: Suite<AsyncDisposable> = {
  name: 'compressed topics',
  prepare: async () => new AsyncDisposableStack(),
  checks: Object.fromEntries(
    CASES.map((each) => [
      `${each[0]}, ${each[1]}, stays exact through killed leaders that convert ${each[2]} to ${each[3]}`,
      () => staysExact(each),
    ]),
  ),
};
