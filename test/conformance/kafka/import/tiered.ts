import { match, ok, strictEqual } from 'node:assert/strict';
import { globSync, readdirSync, renameSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { until } from '../../../support/cluster-processes.ts';
import { mavenJars } from '../maven-jars.ts';
import { MAX_WAIT_MS, runImport, startImport } from './import-command.ts';
import { startKafkaCluster } from './kafka-cluster.ts';
import { sameRecords } from './move.ts';

const TIERED = { 'remote.storage.enable': true, 'local.retention.ms': 100, 'segment.ms': 1_000 };
/** `java/Traffic.java` writes to the first two. */
const PARTITION_COUNTS = { orders: 3, payments: 2, bulk: 1 };
const BULK = { topic: 'bulk', batches: 30, perBatch: 50, bytes: 10_000 };
/** Java's usual wait would itself interrupt reads of the remote store. */
const PATIENT = { 'fetch.max.wait.ms': 20_000, 'fetch.min.bytes': 0 };

/** Its remote store is a folder. */
export async function startTieredKafka(workspace) {
  const store = workspace.makeFolder('remote');
  const kafka = await startKafkaCluster(workspace, [1], {
    jars: await mavenJars('kafka-tiered', join(import.meta.dirname, 'kafka-tiered')),
    properties: [
      'remote.log.storage.system.enable=true',
      'remote.log.storage.manager.class.name=org.apache.kafka.server.log.remote.storage.LocalTieredStorage',
      'remote.log.metadata.manager.listener.name=PLAINTEXT',
      'remote.log.manager.task.interval.ms=300',
      'log.retention.check.interval.ms=300',
      `rsm.config.dir=${store}`,
      'rlmm.config.remote.log.metadata.topic.replication.factor=1',
      'rlmm.config.remote.log.metadata.topic.num.partitions=1',
    ],
  });
  return { ...kafka, store };
}

const segmentsOf = ({ dataFolders }, partition: string): string[] =>
  readdirSync(join(dataFolders[0], partition))
    .filter((name) => name.endsWith('.log'))
    .map((name) => join(dataFolders[0], partition, name))
    .sort();

async function fillRemoteStore({ kafka, onKafka }): Promise<void> {
  await onKafka('create', { topic: 'stamped', replicas: [[1]] });
  for (const [topic, count] of Object.entries(PARTITION_COUNTS)) {
    const configs = { ...TIERED, 'segment.bytes': 2 ** 21 };
    await onKafka('create', { topic, replicas: Array(count).fill([1]), configs });
  }
  await onKafka('send', BULK);
  await onKafka('startTraffic', { compacted: [], protocols: [] });
  await until('the clients work', async () => (await onKafka('rounds')) >= 20, MAX_WAIT_MS);
  await onKafka('stopTraffic');
  const partitions = Object.entries(PARTITION_COUNTS).flatMap(([topic, length]) =>
    Array.from({ length }, (_, at) => `${topic}-${at}`),
  );
  const isEvicted = (name: string) =>
    !segmentsOf(kafka, name)[0]!.endsWith(`${'0'.repeat(20)}.log`);
  await until('Kafka has evicted segments', () => partitions.every(isEvicted), MAX_WAIT_MS);
}

async function moveTieredTopics(world): Promise<void> {
  const { kafka, onKafka, onVarve } = world;
  await fillRemoteStore(world);
  const args = [...Object.keys(PARTITION_COUNTS), ...world.from, ...world.to];
  const { plan } = JSON.parse((await runImport([...args, '--dry-run', '--json'])).stdout);
  const share = plan.topics.at(-1).bytes / (BULK.batches * BULK.perBatch * BULK.bytes);
  ok(Math.abs(share - 1) < 0.1, `the plan has ${share} times the size of the records`);

  using finishing = startImport([...args, '--finish', '--yes', '--rate', '4MiB']);
  await finishing.says('MiB from Kafka');
  const stored = globSync(join(kafka.store, '**', '*.log'));
  for (const file of stored) renameSync(file, `${file}.away`);
  await finishing.says('perhaps from its remote store');
  for (const file of stored) renameSync(`${file}.away`, file);
  await finishing.succeeds();

  // This also shows that Kafka still serves its own readers.
  for (const topic of Object.keys(PARTITION_COUNTS))
    sameRecords(
      await onVarve('read', { topic }),
      await onKafka('read', { topic, settings: PATIENT }),
      topic,
    );
  const settings = { ...PATIENT, 'isolation.level': 'read_uncommitted' };
  const hasAborted = async (on) =>
    (await on('read', { topic: 'payments', settings })).some(({ value }) => value === 'aborted');
  ok((await hasAborted(onKafka)) && !(await hasAborted(onVarve)), 'only Kafka has aborted records');
}

/** Compaction drops a record without a key, and an open transaction makes that the last stable one. */
async function moveLogWithGap(world): Promise<void> {
  const { kafka, onKafka, onVarve } = world;
  const topic = 'gap';
  await onKafka('create', { topic, replicas: [[1]] });
  await onKafka('sendOne', { topic, key: 'kept', time: Date.now() - 60_000 });
  const keptBytes = statSync(segmentsOf(kafka, 'gap-0')[0]!).size;
  await onKafka('sendOne', { topic, time: Date.now() - 60_000 });
  const configs = {
    'cleanup.policy': 'compact',
    'segment.ms': 1_000,
    'min.cleanable.dirty.ratio': 0,
  };
  await onKafka('configure', { topic, configs });
  await onKafka('beginTransaction', { topic });
  const sizeOf = (file: string) => statSync(file, { throwIfNoEntry: false })?.size;
  const isCompacted = () => sizeOf(segmentsOf(kafka, 'gap-0')[0]!) === keptBytes;
  await until('Kafka has compacted', isCompacted, MAX_WAIT_MS);
  const args = [topic, ...world.from, ...world.to];
  {
    using following = startImport(args);
    await following.says('has caught up');
  }
  await onKafka('commitTransaction');
  await runImport([...args, '--finish', '--yes']);
  sameRecords(await onVarve('read', { topic }), await onKafka('read', { topic }), topic);
}

async function refuseNanoseconds(world): Promise<void> {
  const topic = 'nanos';
  await world.onKafka('create', { topic, replicas: [[1]] });
  await world.onKafka('sendOne', { topic });
  await world.onKafka('sendOne', { topic, time: `${Date.now()}000000` });
  const args = [topic, ...world.from, ...world.to, '--finish', '--yes'];
  using refused = startImport(args);
  const { code, stderr } = await refused.end();
  strictEqual(code, 1);
  match(stderr, /offset 1 of nanos-0 .* before offset 2 /);
  await world.onKafka('trim', { topic, offsets: [2] });
  await runImport(args);
}

export const tieredChecks = {
  'tiered topics move through an outage of the remote store, and Kafka still serves them':
    moveTieredTopics,
  'a compacted log that ends in a gap is copied': moveLogWithGap,
  'a timestamp in nanoseconds is named, and its remedy works': refuseNanoseconds,
};
