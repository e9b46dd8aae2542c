import { strictEqual } from 'node:assert/strict';
import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import type { Client } from '../../src/client/main.ts';
import { owning } from '../../test/conformance/deploy/tools.ts';
import { Minio } from '../../test/conformance/minio.ts';
import { ClusterProcesses, LONG_SESSIONS, until } from '../../test/support/cluster-processes.ts';
import { metric, TemporaryFolder } from '../../test/support/processes.ts';
import { untilEvicted, untilInSync } from '../../test/support/tier-progress.ts';
import { sleep, timedPart } from '../load/clock.ts';
import { Saturation } from '../load/saturation.ts';
import { ValuePool } from '../load/value-pool.ts';
import { readCpuSeconds } from '../run/cpu-watch.ts';
import { watchResident } from '../run/resident.ts';
import { ENTRY } from './nodes.ts';
import { buildRevision } from './pauses.ts';
import { type Reading, TierReaders } from './tier-readers.ts';
import { TimedProducer } from './timed-producer.ts';

const IDS = [1, 2, 3];
const LOCATION = 's3://tiers';
const PARTITIONS = 6;
const RECORD_BYTES = 10_000;
const LOCAL_TOPIC_BYTES = 1e9;
/** Half a segment for each partition: what a new node has to copy on average. */
const TAIL_BYTES = 200e6;
/** A virtual disk may stall for a while after gigabytes were written or freed. */
const SETTLE_MS = 10_000;
const TIERED = { 'remote.storage.enable': 'true', 'local.retention.bytes': 0 };
const SMALL = { records: 500_000, bytes: 100, outstanding: 4_096 };

type Site = Awaited<ReturnType<typeof startSite>>;

/** Prints what tiered storage costs at each size. Returns the exit code. */
export async function runTiers(
  folder: string,
  sizesGb: readonly number[],
  rounds: number,
  revision: string | undefined,
): Promise<number> {
  console.log(`a topic without tiers, beside ${revision ?? 'this tree'} without a bucket`);
  await measurePlainTopic(revision ? buildRevision(folder, revision) : ENTRY, 5 * rounds);
  for (const gb of sizesGb.length > 0 ? sizesGb : [1, 10]) {
    console.log(`${gb} GB in the bucket; median (least to most) of ${rounds} rounds`);
    await using site = await startSite(ENTRY, true);
    await fillBucket(site, gb * 1e9);
    await measureReads(site, gb * 1e9, rounds);
    await measureReplacement(site, rounds);
  }
  return 0;
}

async function startSite(program: string, hasBucket: boolean) {
  await using stack = new AsyncDisposableStack();
  const { path } = stack.use(new TemporaryFolder());
  const minio = hasBucket ? stack.use(await Minio.started(path, 'tiers')) : undefined;
  const variables = minio?.destination(LOCATION).variables ?? {};
  const options = [...LONG_SESSIONS, '--set', 'delete.topic.retention.ms=0'];
  if (hasBucket) options.push('--set', `remote.storage.url=${LOCATION}`);
  const cluster = stack.use(await ClusterProcesses.prepared(IDS, ...options));
  const heapFile = `${path}/heap`;
  const imports = [
    'slow-requests.ts',
    `heap-probe.ts?${new URLSearchParams({ file: heapFile })}`,
  ].map((file) => `--import=${new URL(file, import.meta.url)}`);
  for (const node of cluster.nodes.values()) {
    node.program = program;
    node.variables = { ...variables, NODE_OPTIONS: `--expose-gc ${imports.join(' ')}` };
  }
  await cluster.start(...IDS);
  const client = stack.use(await cluster.connect());
  await client
    .admin()
    .createTopic({ name: 'cold', partitionCount: PARTITIONS, configs: hasBucket ? TIERED : {} });
  for (const name of ['local', 'steady'])
    await client.admin().createTopic({ name, partitionCount: PARTITIONS });
  return owning(stack, { cluster, client, variables, heapFile });
}

async function fillBucket({ cluster, client }: Site, bytes: number): Promise<void> {
  await produce(client, 'cold', large(bytes));
  // The last segments close, so that the replay finds nothing on a disk.
  await cluster.ask(1, 'topic', 'alter', 'cold', '--config', 'segment.ms=1000');
  await untilEvicted(cluster, client, 'cold');
  await cluster.ask(1, 'topic', 'alter', 'cold', '--config', 'segment.ms=3600000');
}

async function measureReads(site: Site, bytes: number, rounds: number): Promise<void> {
  const { cluster, client, variables } = site;
  const brokers = IDS.map((id) => cluster.node(id).address);
  await using readers = new TierReaders({ brokers, location: LOCATION, variables });
  const producer = new TimedProducer(client, 'steady', PARTITIONS);
  const timed = async (reading: Promise<Reading>) => {
    const before = cpuSeconds(cluster);
    const { p50, p99 } = await producer.during(reading);
    const { bytes, seconds } = await reading;
    const cpu = (cpuSeconds(cluster) - before) / (bytes / 1e9);
    return { bytes, cpu, rate: bytes / seconds / 1e6, p50: p50!, p99: p99! };
  };
  await produce(client, 'local', large(LOCAL_TOPIC_BYTES));
  // V8 compiles during the first replay of each kind.
  await producer.during(readers.replay('cold', LOCAL_TOPIC_BYTES));
  await producer.during(readers.replay('local').then(() => sleep(SETTLE_MS)));
  using resident = watchResident(IDS.map((id) => cluster.node(id).pid));
  await repeat(rounds, async () => {
    const download = await timed(readers.download());
    const local = await timed(readers.replay('local'));
    const fetched = await fetchedBytes(cluster);
    const cold = await timed(readers.replay('cold'));
    strictEqual(cold.bytes, large(bytes).records * RECORD_BYTES);
    return {
      'download, MB/s': download.rate,
      'local replay, MB/s': local.rate,
      'cold replay, MB/s': cold.rate,
      'cold replay / download (aim: 0.5)': cold.rate / download.rate,
      'fetched from the bucket / replayed': ((await fetchedBytes(cluster)) - fetched) / bytes,
      'CPU of the nodes, local replay, s/GB': local.cpu,
      'CPU of the nodes, cold replay, s/GB': cold.cpu,
      'p50 beside the local replay, ms': local.p50,
      'p50 beside the cold replay, ms': cold.p50,
      'p99 beside the download, ms': download.p99,
      'p99 beside the local replay, ms': local.p99,
      'p99 beside the cold replay, ms': cold.p99,
      'cold p99 / local p99 (aim: 2)': cold.p99 / local.p99,
    };
  });
  tell('most resident memory of a node, MB', [resident.mostBytes / 1e6]);
  tell('live memory of a node afterwards, MB', [(await liveBytes(site)) / 1e6]);
}

async function measureReplacement({ cluster, client }: Site, rounds: number): Promise<void> {
  for (const name of ['local', 'steady']) await client.admin().deleteTopic(name, { purge: true });
  await produce(client, 'cold', large(TAIL_BYTES));
  await sleep(SETTLE_MS);
  await repeat(rounds, async (round) => {
    await cluster.node(3).stop();
    // Deleting the files would stall the disk of the other nodes.
    renameSync(cluster.dataDir(3), `${cluster.dataDir(3)}-lost-${round}`);
    await client.admin().replaceBroker(3);
    const end = timedPart();
    await cluster.start(3);
    await untilInSync(cluster, 3);
    return { 'an empty node starts and gets in sync, s': end().seconds };
  });
}

async function measurePlainTopic(otherProgram: string, rounds: number): Promise<void> {
  await using ours = await startSite(ENTRY, true);
  await using other = await startSite(otherProgram, false);
  const cost = async ({ cluster, client }: Site): Promise<number> => {
    const before = cpuSeconds(cluster);
    await using consumer = client.consumer({
      topics: ['local'],
      from: { timestampMs: Date.now() },
      until: 'end',
    });
    await produce(client, 'local', SMALL);
    let count = 0;
    for await (const { records } of consumer.batches()) count += records.length;
    strictEqual(count, SMALL.records);
    return ((cpuSeconds(cluster) - before) / SMALL.records) * 1e6;
  };
  // V8 compiles during the first rounds.
  for (const site of [ours, other, ours, other]) await cost(site);
  await repeat(rounds, async (round) => {
    const costs = new Map<Site, number>();
    for (const site of round % 2 ? [ours, other] : [other, ours]) costs.set(site, await cost(site));
    return {
      'CPU for a record with a bucket, µs': costs.get(ours)!,
      'CPU for a record without one, µs': costs.get(other)!,
      'with / without (aim: 1)': costs.get(ours)! / costs.get(other)!,
    };
  });
}

const large = (bytes: number) => ({
  records: Math.ceil(bytes / RECORD_BYTES),
  bytes: RECORD_BYTES,
  outstanding: 1_024,
});

async function produce(
  client: Client,
  topic: string,
  { records, bytes, outstanding }: typeof SMALL,
): Promise<void> {
  const values = new ValuePool(bytes, 4 * outstanding);
  await using producer = client.producer();
  let count = 0;
  const send = () =>
    producer.send({ topic, partition: count++ % PARTITIONS, value: values.next() });
  await new Saturation(send, outstanding).runThrough(records);
}

const cpuSeconds = (cluster: ClusterProcesses): number =>
  readCpuSeconds(...IDS.map((id) => cluster.node(id).pid));

async function fetchedBytes(cluster: ClusterProcesses): Promise<number> {
  const name = 'varve_tier_transferred_bytes_total{operation="get"}';
  return (await Promise.all(IDS.map((id) => metric(cluster.node(id), name)))).reduce(
    (a, b) => a + b,
  );
}

async function liveBytes({ cluster, heapFile }: Site): Promise<number> {
  // Buffers are freed some time after the collection that finds them dead.
  for (let pass = 0; pass < 2; pass++) {
    writeFileSync(heapFile, '');
    process.kill(cluster.node(1).pid, 'SIGUSR2');
    await until('the node tells its memory', () => readFileSync(heapFile).length > 0);
  }
  return Number(readFileSync(heapFile, 'utf8'));
}

/** Prints each figure of the rounds. */
async function repeat(
  rounds: number,
  measure: (round: number) => Promise<Record<string, number>>,
): Promise<void> {
  const results = [];
  for (let round = 0; round < rounds; round++) results.push(await measure(round));
  for (const name of Object.keys(results[0]!))
    tell(
      name,
      results.map((result) => result[name]!),
    );
}

function tell(name: string, values: readonly number[]): void {
  const sorted = values.toSorted((a, b) => a - b).map((value) => Number(value.toPrecision(3)));
  const spread = sorted.length > 1 ? ` (${sorted[0]} to ${sorted.at(-1)})` : '';
  console.log(`  ${name.padEnd(42)} ${sorted[sorted.length >> 1]}${spread}`);
}
