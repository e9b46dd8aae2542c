import { ok } from 'node:assert/strict';
import { appendFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { freePort } from '../../../../support/ports.ts';
import type { RunningProgram } from '../../../running-program.ts';
import { mavenJars } from '../../maven-jars.ts';
import {
  CommittedReader,
  kafkaClassPath,
  numbers,
  startJava,
  type TransactionScene,
  withClasses,
} from '../scene.ts';

const here = import.meta.dirname;
const AT_A_TIME = 50;

const classPath = async (): Promise<string[]> =>
  withClasses(here, [
    ...kafkaClassPath(),
    await mavenJars('frameworks', here, '-DexcludeTransitive'),
  ]);

/** A program that turns each number of its input into one record. */
interface Job {
  readonly output: string;
  /** What its transactional id begins with. */
  readonly idPrefix: string;
  start(): Promise<RunningProgram>;
  feed(numbers: readonly string[]): Promise<void> | void;
  expected(numbers: readonly string[]): readonly string[];
}

/**
 * The input keeps coming while the program and then its coordinator are killed, each inside a
 * transaction.
 */
async function survives(scene: TransactionScene, job: Job): Promise<void> {
  await using reader = new CommittedReader(scene.servers, job.output);
  let fed = 0;
  let isFeeding = true;
  const feeding = (async () => {
    for (; isFeeding; await sleep(50)) {
      await job.feed(numbers(AT_A_TIME, fed));
      fed += AT_A_TIME;
    }
  })();
  feeding.catch(() => {});
  /** Waits for the outcome of all input so far, and at least of some that is new. */
  const catchesUp = (program: RunningProgram, more = 1): Promise<void> => {
    const count = fed + more;
    return program.until(`${count} committed records`, () => reader.values.length >= count);
  };
  try {
    {
      await using first = await job.start();
      await catchesUp(first);
      await scene.freezeInTransaction(first, job.output);
    }
    await using second = await job.start();
    await catchesUp(second);
    await scene.killCoordinator(second, job.output, await scene.idOf(job.idPrefix));
    await catchesUp(second);
    isFeeding = false;
    await feeding;
    await catchesUp(second, 0);
    await reader.hasReadOnce(job.expected(numbers(fed)));
  } finally {
    isFeeding = false;
  }
}

async function streamsCount(scene: TransactionScene): Promise<void> {
  const [input, output] = ['numbers', 'counts'];
  const all = await classPath();
  await scene.createTopics(input, output);
  const state = join(scene.cluster.folder.path, 'streams');
  // RocksDB unpacks its library, and a killed process leaves it there.
  const temporary = `-Djava.io.tmpdir=${scene.cluster.folder.path}`;
  await survives(scene, {
    output,
    idPrefix: 'counter-',
    start: async () => startJava(all, temporary, 'Counter', scene.servers, input, output, state),
    feed: (values) => scene.send(input, values),
    expected: (values) => values.map((each) => `${+each % 10}:${Math.floor(+each / 10) + 1}`),
  });
}

async function connectReads(scene: TransactionScene): Promise<void> {
  const topic = 'lines';
  const all = await classPath();
  await scene.createTopics(topic);
  const [file, properties] = ['lines.txt', 'worker.properties'].map((name) =>
    join(scene.cluster.folder.path, name),
  ) as [string, string];
  const url = `http://127.0.0.1:${await freePort()}`;
  const converter = 'org.apache.kafka.connect.storage.StringConverter';
  const worker = [
    ...[`bootstrap.servers=${scene.servers}`, 'group.id=connect', `listeners=${url}`],
    ...['exactly.once.source.support=enabled', 'plugin.discovery=service_load'],
    ...[`key.converter=${converter}`, `value.converter=${converter}`],
    ...[
      'session.timeout.ms=6000',
      'heartbeat.interval.ms=1000',
      'scheduled.rebalance.max.delay.ms=0',
    ],
    ...['config', 'offset', 'status'].flatMap((each) => [
      `${each}.storage.topic=connect-${each}`,
      `${each}.storage.replication.factor=-1`,
    ]),
    ...['offset.storage.partitions=3', 'offset.flush.interval.ms=300'],
  ];
  writeFileSync(properties, worker.join('\n'));
  const connector = {
    'connector.class': 'org.apache.kafka.connect.file.FileStreamSourceConnector',
    file,
    topic,
    // With `required` the worker refuses a connector that does not declare its support.
    'exactly.once.support': 'required',
    'transaction.boundary': 'interval',
    // A worker that starts reads its own topic of offsets to the end. An open transaction there
    // would stop it until the time-out.
    'offsets.storage.topic': 'lines-offsets',
  };
  let isCreated = false;
  const create = async (): Promise<boolean> => {
    const headers = { 'content-type': 'application/json' };
    const request = { method: 'PUT', headers, body: JSON.stringify(connector) };
    const response = await fetch(`${url}/connectors/lines/config`, request).catch(() => undefined);
    ok(response?.status !== 400, await response?.text());
    return response?.ok === true;
  };
  await survives(scene, {
    output: topic,
    idPrefix: 'connect-lines-',
    async start() {
      const program = startJava(all, 'org.apache.kafka.connect.cli.ConnectDistributed', properties);
      if (isCreated) return program;
      await program.until('the connector is created', create).catch(async (error: unknown) => {
        await program[Symbol.asyncDispose]();
        throw error;
      });
      isCreated = true;
      return program;
    },
    feed: (values) => appendFileSync(file, `${values.join('\n')}\n`),
    expected: (values) => values,
  });
}

export const frameworkChecks: Record<string, (scene: TransactionScene) => Promise<void>> = {
  'Kafka Streams with exactly_once_v2 counts exactly, while it and a broker are killed':
    streamsCount,
  'a Connect source writes each line once, while its worker and a broker are killed': connectReads,
};
