import { idText } from '../../../api/kafka/topics.ts';
import { Errors } from '../../../base/model/errors.ts';
import type { TopicPartition } from '../../../base/model/ids.ts';
import { importSource } from '../../../core/metadata/backups.ts';
import { StaleError } from '../../backup/cluster.ts';
import { BackupError } from '../../backup/errors.ts';
import type { BackupEnv } from '../../backup/transfer.ts';
import type { KafkaAccess } from '../properties/read-properties.ts';
import type { Ask, Responses } from './calls.ts';
import { type Address, Connection } from './connection.ts';
import { check } from './errors.ts';

export interface KafkaPartition extends TopicPartition {
  readonly topicId: string;
  /** -1 if it has none. */
  readonly leaderId: number;
  readonly leaderEpoch: number;
}

export interface KafkaTopic {
  readonly name: string;
  readonly topicId: string;
  /** Names the cluster and the topic. */
  readonly source: string;
  readonly partitions: readonly KafkaPartition[];
}

/** The cluster that is copied. */
export class Kafka implements Disposable {
  readonly env: BackupEnv;
  readonly signal: AbortSignal;
  readonly #access: KafkaAccess;
  readonly #connections = new Map<string, Connection>();
  #brokers: ReadonlyMap<number, Address> = new Map();
  /** The last that has answered. */
  #contact: Address | undefined;

  constructor(access: KafkaAccess, env: BackupEnv, signal: AbortSignal) {
    this.#access = access;
    this.env = env;
    this.signal = signal;
    signal.addEventListener('abort', () => this[Symbol.dispose](), { once: true });
  }

  [Symbol.dispose](): void {
    for (const connection of this.#connections.values()) connection.close();
  }

  /** The brokers in service, as of the last metadata. */
  get brokerIds(): number[] {
    return [...this.#brokers.keys()];
  }

  at(nodeId: number): Ask {
    const address = this.#brokers.get(nodeId);
    if (address === undefined) throw new StaleError(`broker ${nodeId} of Kafka is out of service`);
    return this.#ask(address);
  }

  /** Asks one broker after the other, until one answers. */
  readonly anywhere: Ask = async (name, request) => {
    const known = [this.#contact ?? [], ...this.#brokers.values(), ...this.#access.brokers].flat();
    let failure: unknown;
    for (const address of new Map(known.map((each) => [textOf(each), each])).values()) {
      try {
        const response = await this.#ask(address)(name, request);
        this.#contact = address;
        return response;
      } catch (error) {
        if (!(error instanceof StaleError)) throw error;
        failure ??= error;
      }
    }
    throw failure;
  };

  /** @param names null for all topics that the user may see */
  async metadata(names: readonly string[] | null): Promise<Responses['metadata']> {
    const response = await this.anywhere('metadata', {
      topics: names?.map((name) => ({ name })) ?? null,
      allowAutoTopicCreation: false,
    });
    this.#brokers = new Map(response.brokers.map((broker) => [broker.nodeId, broker]));
    return response;
  }

  /** @throws StaleError also for a topic that Kafka does not know, as a broker may lag */
  async describe(names: readonly string[]): Promise<KafkaTopic[]> {
    const { clusterId, topics } = await this.metadata(names);
    const byName = new Map(topics.map((topic) => [topic.name, topic]));
    return names.map((name) => {
      const found = byName.get(name);
      if (found === undefined || found.errorCode === Errors.UNKNOWN_TOPIC_OR_PARTITION.code)
        throw new StaleError(`Kafka has no topic ${name}`);
      check(found, `describe topic ${name}`);
      if (!found.topicId.some(Boolean))
        throw new BackupError(
          `topic ${name} has no id in Kafka; raise inter.broker.protocol.version to 3.1 or later`,
        );
      const topicId = idText(found.topicId);
      const partitions = found.partitions
        .sort((a, b) => a.partitionIndex - b.partitionIndex)
        .map(({ partitionIndex, leaderId, leaderEpoch }, partition) => {
          if (partitionIndex !== partition)
            throw new StaleError(`Kafka does not list ${name}-${partition}`);
          return { topic: name, topicId, partition, leaderId, leaderEpoch };
        });
      return { name, topicId, source: importSource(clusterId ?? '', topicId), partitions };
    });
  }

  #ask(address: Address): Ask {
    this.signal.throwIfAborted();
    const key = textOf(address);
    if (!this.#connections.has(key))
      this.#connections.set(key, new Connection(address, this.#access, this.env));
    return this.#connections.get(key)!.ask;
  }
}

const textOf = ({ host, port }: Address): string => `${host}:${port}`;
