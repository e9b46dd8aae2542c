import { writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { JVM_FLAGS } from '../../../test/conformance/kafka/disk/java-programs.ts';
import { mavenJars } from '../../../test/conformance/kafka/maven-jars.ts';
import type { ClusterProcesses } from '../../../test/support/cluster-processes.ts';
import { example, root } from '../../../test/support/examples.ts';
import { installKafka } from '../../peers/kafka-jvm.ts';
import type { Workspace } from '../../run/workspace.ts';
import { PARTITIONS, type Source, TOPIC } from './source.ts';

/** The heap of `connect-mirror-maker.sh`, and the optimising compiler. The last flag counts. */
const FULL_SPEED = [...JVM_FLAGS, '-Xmx2g', '-XX:TieredStopAtLevel=4'];

/** Copies the topic with the manual's file. Returns Kafka's bytes a second, from the first record on. */
export async function mirror(
  workspace: Workspace,
  source: Source,
  varve: ClusterProcesses,
  deadlineMs: number,
): Promise<number> {
  const pom = `${root}test/conformance/kafka/beside-kafka`;
  const jars = await mavenJars('mirror-maker', pom, '-DexcludeTransitive');
  const file = join(workspace.makeFolder('mirror-maker'), 'mm2.properties');
  writeFileSync(file, propertiesOf(source, varve));
  const classPath = [...installKafka().classPath, jars].join(delimiter);
  await using client = await varve.connect();
  const child = workspace.start({
    name: 'MirrorMaker',
    file: 'java',
    args: [...FULL_SPEED, '-cp', classPath, 'org.apache.kafka.connect.mirror.MirrorMaker', file],
    deadlineMs,
  });
  // Only rejects, with the last lines of a MirrorMaker that has ended.
  const failure = child.seek(() => undefined);
  const ends = Array.from({ length: PARTITIONS }, (_, partition) => ({
    topic: TOPIC,
    partition,
    at: 'latest' as const,
  }));
  const reached = async (least: number): Promise<{ records: number; atMs: number }> => {
    for (; ; await Promise.race([failure, sleep(200)])) {
      const offsets = await client
        .admin()
        .listOffsets(ends)
        .catch(() => []);
      const records = offsets.reduce((sum, { offset }) => sum + (offset ?? 0), 0);
      if (records >= least) return { records, atMs: performance.now() };
    }
  };
  failure.catch(() => {});
  const [first, last] = [await reached(1), await reached(source.records)];
  child.kill();
  const bytes = source.bytes * (1 - first.records / source.records);
  return bytes / ((last.atMs - first.atMs) / 1000);
}

function propertiesOf({ address }: Source, varve: ClusterProcesses): string {
  const replicas = varve.nodes.size;
  const manual = example('src/manual/operating/mirror-maker.md', 'Move with MirrorMaker');
  return [
    manual.replace('kafka-1:9092', address).replace('varve-1:9092', varve.node(1).kafkaAddress),
    // The manual's file is for three brokers on each side.
    `replication.factor = ${replicas}`,
    ...['offset-syncs', 'heartbeats', 'checkpoints'].map(
      (each) => `${each}.topic.replication.factor = 1`,
    ),
    ...['config', 'offset', 'status'].map((each) => `${each}.storage.replication.factor = 1`),
  ].join('\n');
}
