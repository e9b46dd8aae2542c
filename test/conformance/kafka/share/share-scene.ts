import { strictEqual } from 'node:assert/strict';
import { type Client, headerText } from '../../../../src/client/main.ts';
import { ClusterProcesses, LONG_SESSIONS } from '../../../support/cluster-processes.ts';
import { KafkaCaller } from '../../../support/kafka-caller.ts';
import { KafkaTools } from '../cluster/kafka-tool.ts';
import { COMMANDS, classPath, type ShareClient, ShareWorker } from './share-worker.ts';

const GROUP_RESOURCE = 32;

/** Brokers for checks of share groups. Each check has a group and a topic of one name. */
export class ShareScene implements AsyncDisposable {
  readonly cluster: ClusterProcesses;
  readonly client: Client;
  readonly #servers: readonly string[];

  private constructor(cluster: ClusterProcesses, client: Client) {
    this.cluster = cluster;
    this.client = client;
    this.#servers = [...cluster.nodes.values()].map(({ kafkaAddress }) => kafkaAddress!);
  }

  static async start(ids: readonly number[]): Promise<ShareScene> {
    const few = ['--set', 'offsets.topic.num.partitions=3'];
    const cluster = await ClusterProcesses.started(ids, ...LONG_SESSIONS, ...few);
    return new ShareScene(cluster, await cluster.connect());
  }

  get tools(): KafkaTools {
    return new KafkaTools(classPath(), this.#servers[0]!);
  }

  /** Creates the topic, and gives the group settings before it exists. */
  async prepare(name: string, settings: Readonly<Record<string, string | number>>): Promise<void> {
    await this.client.admin().createTopic({ name, partitionCount: 3 });
    const configs = Object.entries(settings).map(([key, value]) => ({
      name: key,
      configOperation: 0,
      value: `${value}`,
    }));
    const caller = new KafkaCaller(this.#servers[0]!);
    const { responses } = await caller.ask('IncrementalAlterConfigs', 1, {
      resources: [{ resourceType: GROUP_RESOURCE, resourceName: name, configs }],
      validateOnly: false,
    });
    caller.close();
    strictEqual((responses as { errorMessage: unknown }[])[0]!.errorMessage, null);
  }

  async worker(client: ShareClient, name: string, ...moreTopics: string[]): Promise<ShareWorker> {
    const args = [this.#servers.join(), name, name, ...moreTopics];
    return new ShareWorker([...(await COMMANDS[client]()), ...args]);
  }

  /** Spreads the values over the partitions. */
  async send(topic: string, ...values: readonly string[]): Promise<void> {
    await using producer = this.client.producer({ value: 'string' });
    await producer.sendBatch(values.map((value, at) => ({ topic, partition: at % 3, value })));
  }

  async isIdle(name: string): Promise<boolean> {
    const { waiting, running, retrying } = await this.client.admin().describeQueue(name);
    return waiting + running + retrying === 0;
  }

  /** Each as `VALUE DELIVERIES`. */
  async deadLetters(topic: string): Promise<string[]> {
    const letters = this.client.consumer({
      topics: [topic],
      from: 'earliest',
      until: 'end',
      value: 'string',
    });
    return (await Array.fromAsync(letters))
      .map((letter) => `${letter.value} ${headerText(letter, '__dlq.errors.delivery.count')}`)
      .sort();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.client.close();
    await this.cluster[Symbol.asyncDispose]();
  }
}
