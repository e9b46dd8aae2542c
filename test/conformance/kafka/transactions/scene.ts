import { deepStrictEqual } from 'node:assert/strict';
import { delimiter, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { compileJava } from '../../../../bench/peers/kafka-jvm.ts';
import type { Client } from '../../../../src/client/main.ts';
import { ClusterProcesses, LONG_SESSIONS } from '../../../support/cluster-processes.ts';
import { RunningProgram } from '../../running-program.ts';
import { askOnce, coordinatorOf } from '../coordinators.ts';
import { JVM_FLAGS, javaClassPath } from '../disk/java-programs.ts';

const PARTITIONS = [0, 1, 2];
/** Time for the requests that a frozen program has sent already. */
const SETTLE_MS = 200;

export const kafkaClassPath = (): readonly string[] =>
  javaClassPath(join(import.meta.dirname, 'java'));

/**
 * Compiles the folder `java` in a folder against jars, once. Returns the class path that runs it.
 */
export const withClasses = (from: string, jars: readonly string[]): string[] => [
  ...jars,
  compileJava(join(from, 'java'), jars),
];

export const startJava = (classPath: readonly string[], ...main: string[]): RunningProgram =>
  new RunningProgram(['java', ...JVM_FLAGS, '-cp', classPath.join(delimiter), ...main]);

export const numbers = (count: number, from = 0): string[] =>
  Array.from({ length: count }, (_, at) => `${from + at}`);

/** The Java consumer with `read_committed`. It reads while things go wrong. */
export class CommittedReader extends RunningProgram {
  constructor(servers: string, topic: string) {
    const classPath = kafkaClassPath().join(delimiter);
    super(['java', ...JVM_FLAGS, '-cp', classPath, 'CommittedReader', servers, topic]);
  }

  get values(): string[] {
    return this.lines.flatMap((line) => (line.startsWith('value ') ? [line.slice(6)] : []));
  }

  /**
   * Reads to the end, where no transaction may be open. It must have read each of these once, and
   * nothing else.
   */
  async hasReadOnce(wanted: readonly string[]): Promise<void> {
    await this.stop();
    const missing = new Set(wanted);
    const surplus = this.values.filter((value) => !missing.delete(value));
    const wrong = { missing: [...missing].slice(0, 20), surplus: surplus.slice(0, 20) };
    deepStrictEqual(wrong, { missing: [], surplus: [] });
  }
}

/** Brokers for checks of transactions. Every topic has three partitions. */
export class TransactionScene implements AsyncDisposable {
  readonly cluster: ClusterProcesses;
  readonly client: Client;
  /** `host:port` of each broker, with commas between them. */
  readonly servers: string;

  private constructor(cluster: ClusterProcesses, client: Client) {
    this.cluster = cluster;
    this.client = client;
    this.servers = [...cluster.nodes.values()].map(({ kafkaAddress }) => kafkaAddress).join();
  }

  static async start(ids: readonly number[], ...more: string[]): Promise<TransactionScene> {
    const few = ['--set', 'offsets.topic.num.partitions=3'];
    const cluster = await ClusterProcesses.started(ids, ...LONG_SESSIONS, ...few, ...more);
    return new TransactionScene(cluster, await cluster.connect());
  }

  async createTopics(...names: readonly string[]): Promise<void> {
    for (const name of names)
      await this.client.admin().createTopic({ name, partitionCount: PARTITIONS.length });
  }

  /** Spreads the values over the partitions. */
  async send(topic: string, values: readonly string[]): Promise<void> {
    await using producer = this.client.producer({ value: 'string' });
    const partitionOf = (at: number): number => at % PARTITIONS.length;
    await producer.sendBatch(
      values.map((value, at) => ({ topic, partition: partitionOf(at), value })),
    );
  }

  /** Whether a transaction has records in the topic, and no marker yet. */
  async isOpenIn(name: string): Promise<boolean> {
    const topics = [{ name, partitionIndexes: PARTITIONS }];
    const responses = await Promise.all(
      this.servers.split(',').map((server) => askOnce(server, 'DescribeProducers', 0, { topics })),
    );
    return /"currentTxnStartOffset":\d/.test(JSON.stringify(responses));
  }

  /** Freezes a program at a moment when its transaction has records in the topic. */
  async freezeInTransaction(program: RunningProgram, topic: string): Promise<void> {
    await program.until(`an open transaction in ${topic}`, async () => {
      program.signal('SIGSTOP');
      if (await this.isOpenIn(topic)) {
        await sleep(SETTLE_MS);
        if (await this.isOpenIn(topic)) return true;
      }
      program.signal('SIGCONT');
      return false;
    });
  }

  /**
   * Kills the coordinator of an id inside a transaction of the program. Resolves when the broker is
   * back.
   */
  async killCoordinator(program: RunningProgram, topic: string, id: string): Promise<void> {
    await this.freezeInTransaction(program, topic);
    const node = (await coordinatorOf(this.cluster.node(1).kafkaAddress, id, 1))!;
    await this.cluster.node(node).kill();
    program.signal('SIGCONT');
    await this.cluster.bringBack(node, this.client);
  }

  /** The first transactional id that begins so. */
  async idOf(prefix: string): Promise<string> {
    const all = { stateFilters: [], producerIdFilters: [] };
    const responses = await Promise.all(
      this.servers.split(',').map((server) => askOnce(server, 'ListTransactions', 0, all)),
    );
    return new RegExp(`"transactionalId":"(${prefix}[^"]*)`).exec(JSON.stringify(responses))![1]!;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.client.close();
    await this.cluster[Symbol.asyncDispose]();
  }
}
