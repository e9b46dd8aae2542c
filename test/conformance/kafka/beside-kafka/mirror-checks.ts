import { deepStrictEqual, ok, strictEqual } from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { CompressionTypes, Kafka, logLevel } from 'kafkajs';
import type { Client } from '../../../../src/client/main.ts';
import { until } from '../../../support/cluster-processes.ts';
import { example } from '../../../support/examples.ts';
import type { Suite } from '../../check.ts';
import { KafkaTools } from '../cluster/kafka-tool.ts';
import { JVM_FLAGS } from '../disk/java-programs.ts';
import { mavenJars } from '../maven-jars.ts';
import type { Prepared } from './suite.ts';

const MAX_WAIT_MS = 240_000;
const LARGE = 'x'.repeat(3_000_000);

/** The Kafka here has one node, so MirrorMaker's own topics there have one replica. */
export const oneNode = (source: string, target: string): string[] => [
  'offset-syncs.topic.replication.factor = 1',
  ...['config', 'offset', 'status'].map(
    (each) => `${source}.${each}.storage.replication.factor = 1`,
  ),
  `${target}->${source}.heartbeats.topic.replication.factor = 1`,
];

/** Runs MirrorMaker until the result is disposed. */
export async function startMirrorMaker(
  { workspace, classPath }: Pick<Prepared, 'workspace' | 'classPath'>,
  properties: readonly string[],
): Promise<Disposable & { log(): string }> {
  const jars = await mavenJars('mirror-maker', import.meta.dirname, '-DexcludeTransitive');
  const file = join(workspace.makeFolder('mirror-maker'), 'mm2.properties');
  writeFileSync(file, properties.join('\n'));
  const all = [...classPath, jars].join(delimiter);
  const child = workspace.start({
    name: 'MirrorMaker',
    file: 'java',
    args: [...JVM_FLAGS, '-cp', all, 'org.apache.kafka.connect.mirror.MirrorMaker', file],
    deadlineMs: 3 * MAX_WAIT_MS,
  });
  const lines: string[] = [];
  child.seek((line) => void lines.push(line)).catch(() => {});
  return { log: () => lines.join('\n'), [Symbol.dispose]: () => child.kill() };
}

/** The file that the manual gives for a move. */
function propertiesOfManual({ kafka, varve }: Prepared): string[] {
  const block = example('src/manual/operating/mirror-maker.md', 'Move with MirrorMaker');
  return block.replace('kafka-1:9092', kafka).replace('varve-1:9092', varve).split('\n');
}

async function ownSettings(client: Client, topic: string): Promise<Record<string, string>> {
  const [described] = await client.admin().describeConfigs([topic]);
  const own = described?.entries?.filter(({ source }) => source === 'topic') ?? [];
  return Object.fromEntries(own.map(({ name, value }) => [name, value]));
}

/**
 * Waits until a topic has so many records. Returns them as `partition offset key value`, sorted.
 */
async function copied(client: Client, topic: string, count: number): Promise<string[]> {
  const admin = client.admin();
  const hasAll = async (): Promise<boolean> => {
    const found = (await admin.listTopics()).find(({ name }) => name === topic);
    if (found === undefined) return false;
    const ends = await admin.listOffsets(
      Array.from({ length: found.partitionCount }, (_, partition) => ({
        topic,
        partition,
        at: 'latest',
      })),
    );
    return ends.reduce((sum, { offset }) => sum + (offset ?? 0), 0) >= count;
  };
  await until(`${count} records are in ${topic}`, hasAll, MAX_WAIT_MS);
  const lines: string[] = [];
  const all = { from: 'earliest', until: 'end', key: 'string', value: 'string' } as const;
  for await (const { partition, offset, key, value } of client.consumer({
    topics: [topic],
    ...all,
  })) {
    lines.push(`Partition:${partition}\tOffset:${offset}\t${key}\t${value}`);
  }
  return lines.sort();
}

const create = (tools: KafkaTools, topic: string, settings: Record<string, string>) =>
  tools.run(
    'kafka-topics',
    ...['--create', '--topic', topic, '--partitions', '6'],
    ...Object.entries(settings).flatMap(([key, value]) => ['--config', `${key}=${value}`]),
  );

/** @param lines each a key, a tab and a value */
const produce = (tools: KafkaTools, topic: string, lines: readonly string[]) =>
  tools.pipe(
    `${lines.join('\n')}\n`,
    'kafka-console-producer',
    '--topic',
    topic,
    '--reader-property',
    'parse.key=true',
    '--command-property',
    'linger.ms=20',
  );

/** The group `pilots` reads so many flights, commits and stops. */
async function consume(tools: KafkaTools, count: number): Promise<string[]> {
  const shown = ['partition', 'offset', 'key'].flatMap((each) => [
    '--formatter-property',
    `print.${each}=true`,
  ]);
  const printed = await tools.run(
    'kafka-console-consumer',
    ...[
      '--topic',
      'flights',
      '--group',
      'pilots',
      '--from-beginning',
      '--max-messages',
      `${count}`,
    ],
    ...shown,
  );
  return printed.trimEnd().split('\n');
}

/** A difference of 200,000 lines would be too long to read. */
function sameLines(found: readonly string[], expected: readonly string[]): void {
  strictEqual(found.length, expected.length);
  for (const [at, line] of expected.entries()) strictEqual(found[at], line);
}

/** Aborted payments between committed ones, a large record, and a name that MirrorMaker skips. */
async function writeAwkwardTopics(address: string): Promise<void> {
  const kafka = new Kafka({
    brokers: [address],
    logLevel: logLevel.NOTHING,
    retry: { retries: 20 },
  });
  const admin = kafka.admin();
  const configEntries = [{ name: 'max.message.bytes', value: '4000000' }];
  await admin.createTopics({
    waitForLeaders: false,
    topics: ['payments', 'large', 'users.replica'].map((topic) => ({
      topic,
      numPartitions: 1,
      configEntries,
    })),
  });
  await admin.disconnect();
  const producer = kafka.producer({ transactionalId: 'payments' });
  await producer.connect();
  for (const end of ['abort', 'commit', 'abort', 'commit'] as const) {
    const transaction = await producer.transaction();
    const send = (topic: string, messages: { key: string; value: string }[]) =>
      transaction.send({ topic, messages, compression: CompressionTypes.GZIP });
    await send('payments', Array(125).fill({ key: 'k', value: end }));
    await send('large', [{ key: 'k', value: LARGE }]);
    await send('users.replica', [{ key: 'k', value: end }]);
    await transaction[end]();
  }
  await producer.disconnect();
}

/** The bytes of a partition's batches, as they are stored. */
async function storedBytes(address: string, topic: string, classPath: readonly string[]) {
  const tools = new KafkaTools(classPath, address);
  const printed = await tools.run('kafka-log-dirs', '--describe', '--topic-list', topic);
  return Math.max(...Array.from(printed.matchAll(/"size":(\d+)/g), ([, size]) => Number(size)));
}

export const mirrorChecks: Suite<Prepared>['checks'] = {
  'MirrorMaker 2 with its defaults copies a topic with settings of Kafka': async (prepared) => {
    const { classPath, kafka, varve, client } = prepared;
    const source = new KafkaTools(classPath, kafka);
    const settings = {
      'compression.type': 'lz4',
      'flush.ms': '1000',
      'segment.jitter.ms': '5',
      'retention.ms': '-1',
      'min.cleanable.dirty.ratio': '1.0E-7',
    };
    await create(source, 'orders', settings);
    await produce(source, 'orders', ['a\t1', 'b\t2']);
    using _ = await startMirrorMaker(prepared, [
      ...['clusters = A, B', 'A->B.enabled = true', ...oneNode('A', 'B')],
      ...[`A.bootstrap.servers = ${kafka}`, `B.bootstrap.servers = ${varve}`],
    ]);
    strictEqual((await copied(client, 'A.orders', 2)).length, 2);
    const stored = { ...settings, 'min.cleanable.dirty.ratio': '1e-7' };
    deepStrictEqual(await ownSettings(client, 'A.orders'), stored);
  },

  '200,000 flights move from Kafka as the manual says, and a group goes on where it had stopped':
    async (prepared) => {
      const { classPath, kafka, varve, client } = prepared;
      const source = new KafkaTools(classPath, kafka);
      const rows: { distance: number }[] = JSON.parse(
        readFileSync('node_modules/vega-datasets/data/flights-200k.json', 'utf8'),
      );
      const flights = rows.map((row, at) => `${row.distance}\t${JSON.stringify({ at, ...row })}`);
      strictEqual(flights.length, 200_000);
      const stop = 120_000;
      await create(source, 'flights', { 'retention.ms': '86400000', preallocate: 'false' });
      await produce(source, 'flights', flights.slice(0, stop));
      await writeAwkwardTopics(kafka);
      using _ = await startMirrorMaker(prepared, [
        ...propertiesOfManual(prepared),
        ...oneNode('kafka', 'varve'),
      ]);
      await copied(client, 'flights', stop);
      const valuesOf = async (topic: string, count: number) =>
        (await copied(client, topic, count)).map((line) => line.split('\t').at(-1));
      deepStrictEqual(await valuesOf('payments', 250), Array(250).fill('commit'));
      deepStrictEqual(await valuesOf('users.replica', 2), ['commit', 'commit']);
      sameLines(await valuesOf('large', 2), [LARGE, LARGE]);
      const bytes = await storedBytes(varve, 'large', classPath);
      ok(bytes > 0 && bytes < LARGE.length / 10, `the large records take ${bytes} bytes`);

      const onKafka = await consume(source, stop);
      const hasOffsets = async (): Promise<boolean> => {
        const group = await client
          .admin()
          .describeGroup('pilots')
          .catch(() => undefined);
        return group?.partitions.reduce((sum, { offset }) => sum + (offset ?? 0), 0) === stop;
      };
      await until('the offsets of the group are copied', hasOffsets, MAX_WAIT_MS);
      await produce(source, 'flights', flights.slice(stop));
      await source.run(
        'kafka-configs',
        ...['--alter', '--topic', 'flights', '--add-config', 'retention.ms=-1'],
        ...['--delete-config', 'preallocate'],
      );
      const stored = await copied(client, 'flights', flights.length);
      const onVarve = await consume(new KafkaTools(classPath, varve), flights.length - stop);

      // Each flight was read once, and at the partition and offset that it has in Varve.
      sameLines([...onKafka, ...onVarve].sort(), stored);
      sameLines(stored.map((line) => line.replace(/^\S+\t\S+\t/, '')).sort(), flights.toSorted());
      const isChanged = async (): Promise<boolean> =>
        JSON.stringify(await ownSettings(client, 'flights')) === '{"retention.ms":"-1"}';
      await until('the change of settings is copied', isChanged, MAX_WAIT_MS);
    },
};
