import { mkdirSync, readdirSync, renameSync, rmSync, statSync } from 'node:fs';
import { copyFile, open } from 'node:fs/promises';
import { join } from 'node:path';
import { type Client, connect } from '../../src/client/main.ts';
import { sleep } from '../load/clock.ts';
import type { LatencySummary } from '../load/latency-summary.ts';
import { Saturation } from '../load/saturation.ts';
import { ValuePool } from '../load/value-pool.ts';
import type { ClusterNodes } from './nodes.ts';
import { TimedProducer } from './timed-producer.ts';

const OLD = 'old';
const STEADY = 'steady';
const PARTITIONS = 6;
const RECORD_BYTES = 16 * 1024;
const USUAL_MS = 15_000;
/** A virtual disk may stall now and then for so long after gigabytes of memory were freed. */
const SETTLE_MS = 15_000;
/** About as long as a refill of the default size. */
const RESTARTED_MS = 5_000;
/** The node that loses its disk. */
const VICTIM = 3;

export interface RefillResult {
  readonly bytes: number;
  /** From when the node serves until all its replicas are in sync. */
  readonly refillSeconds: number;
  /** Of a copy of the same files with an fsync each, before and after. */
  readonly copySeconds: readonly [number, number];
  /**
   * Acknowledgements of a steady producer: before the nodes are filled, during the first copy, and
   * during the refill.
   */
  readonly usual: LatencySummary;
  /**
   * Beside a node that has just started with its own disk: what a new process costs without a
   * refill.
   */
  readonly afterRestart: LatencySummary;
  readonly besideCopy: LatencySummary;
  readonly meanwhile: LatencySummary;
}

/**
 * Fills three nodes, gives one of them an empty disk, and watches how it gets its replicas back.
 */
export async function refill(
  nodes: ClusterNodes,
  folder: string,
  gib: number,
): Promise<RefillResult> {
  const client = await connect({ brokers: nodes.ids.map((id) => nodes.address(id)) });
  for (const name of [OLD, STEADY]) {
    await client.admin().createTopic({ name, partitionCount: PARTITIONS });
  }
  const steady = new TimedProducer(client, STEADY, PARTITIONS);
  // The first seconds are slower.
  await steady.during(sleep(SETTLE_MS));
  const usual = await steady.during(sleep(USUAL_MS));
  await nodes.end(VICTIM, 'SIGTERM');
  await steady.during(nodes.start(VICTIM));
  const afterRestart = await steady.during(sleep(RESTARTED_MS));
  await fill(client, Math.ceil((gib * 1024 ** 3) / RECORD_BYTES));
  await sleep(SETTLE_MS);
  const copying = copy(join(folder, 'node-1'), join(folder, 'copy'));
  const besideCopy = await steady.during(copying);
  const { bytes, seconds: before } = await copying;
  await sleep(SETTLE_MS);

  await nodes.end(VICTIM, 'SIGTERM');
  // Deleting the files would stall the disk of the other nodes.
  renameSync(join(folder, `node-${VICTIM}`), join(folder, 'lost'));
  await client.admin().replaceBroker(VICTIM);
  // The producer has to find the new leaders, which is no part of the refill.
  await steady.during(nodes.start(VICTIM));
  const fromMs = performance.now();
  const meanwhile = await steady.during(untilInSync(client, nodes.ids.length));
  const refillSeconds = (performance.now() - fromMs) / 1_000;

  const { seconds: after } = await copy(join(folder, 'node-1'), join(folder, 'copy'));
  await client.close();
  return {
    bytes,
    refillSeconds,
    copySeconds: [before, after],
    usual,
    afterRestart,
    besideCopy,
    meanwhile,
  };
}

async function fill(client: Client, records: number): Promise<void> {
  const values = new ValuePool(RECORD_BYTES, 4_096);
  const producer = client.producer();
  let count = 0;
  const send = () =>
    producer.send({ topic: OLD, partition: count++ % PARTITIONS, value: values.next() });
  await new Saturation(send, 1_024).runThrough(records);
}

async function copy(from: string, to: string): Promise<{ bytes: number; seconds: number }> {
  const names = readdirSync(from, { recursive: true, encoding: 'utf8' });
  const files = names.filter((name) => name.includes(`${OLD}-`) && name.endsWith('.log'));
  mkdirSync(to);
  const fromMs = performance.now();
  for (const [i, name] of files.entries()) {
    await copyFile(join(from, name), join(to, `${i}`));
    const file = await open(join(to, `${i}`), 'r+');
    await file.datasync();
    await file.close();
  }
  const seconds = (performance.now() - fromMs) / 1_000;
  rmSync(to, { recursive: true });
  const bytes = files.reduce((sum, name) => sum + statSync(join(from, name)).size, 0);
  return { bytes, seconds };
}

async function untilInSync(client: Client, replicas: number): Promise<void> {
  for (;;) {
    const topics = await client.admin().describeTopics([OLD, STEADY]);
    const partitions = topics.flatMap((topic) => topic.partitions);
    if (partitions.every(({ isrIds }) => isrIds.length === replicas)) return;
    await sleep(100);
  }
}
