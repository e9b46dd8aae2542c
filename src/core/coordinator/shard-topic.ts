import { ApiError, Errors } from '../../base/model/errors.ts';
import type { NodeId } from '../../base/model/ids.ts';
import type { Refusal } from '../../base/model/refusal.ts';

/** The largest entry of a shard: enough for the offsets of tens of thousands of partitions. */
const MAX_ENTRY_BYTES = 8 * 1024 * 1024;

export interface ShardTopicSettings {
  readonly name: string;
  /** What the topic keeps, for messages: "consumer groups". */
  readonly keeps: string;
  readonly partitionCount: number;
  readonly replicationFactor: number;
  readonly segmentBytes: number;
}

export interface ShardTopicDeps {
  /** The topic in the metadata of this broker. */
  topic():
    | {
        readonly configs: { get(key: string): string | undefined };
        readonly partitions: readonly { readonly leader: NodeId | null }[];
      }
    | undefined;
  /** Asks the controller for the topic. Resolves with the refusal, if there is one. */
  createTopic(topic: {
    readonly name: string;
    readonly partitionCount: number;
    readonly replicationFactor: number;
    readonly configs: Readonly<Record<string, string>>;
  }): Promise<Refusal | undefined>;
}

/** Kafka's rule: Java's hash of the key, without its sign, modulo the number of partitions. */
export function partitionOfKey(key: string, partitionCount: number): number {
  let hash = 0;
  for (let at = 0; at < key.length; at++) hash = (Math.imul(hash, 31) + key.charCodeAt(at)) | 0;
  return (hash === -(2 ** 31) ? 0 : Math.abs(hash)) % partitionCount;
}

/**
 * The compacted internal topic of a coordinator. The leader of a key's partition coordinates the
 * key.
 */
export class ShardTopic {
  readonly #settings: ShardTopicSettings;
  readonly #deps: ShardTopicDeps;
  #creating: Promise<void> | null = null;

  constructor(settings: ShardTopicSettings, deps: ShardTopicDeps) {
    this.#settings = settings;
    this.#deps = deps;
  }

  /**
   * The broker that coordinates a key. The first call creates the topic.
   *
   * @throws ApiError COORDINATOR_NOT_AVAILABLE if there is none at the moment
   */
  async coordinatorOf(key: string): Promise<NodeId> {
    const { name } = this.#settings;
    if (this.#deps.topic() === undefined) {
      this.#creating ??= this.#create().finally(() => {
        this.#creating = null;
      });
      await this.#creating;
    }
    const topic = this.#deps.topic();
    if (topic === undefined) {
      throw unavailable(`${name} was made a moment ago, and this broker has not heard of it yet`);
    }
    const index = this.partitionOf(key);
    const { leader } = topic.partitions[index]!;
    if (leader !== null) return leader;
    throw unavailable(`partition ${index} of ${name}, which keeps "${key}", has no leader`);
  }

  /** @throws ApiError NOT_COORDINATOR if the topic does not exist */
  partitionOf(key: string): number {
    const { name, keeps } = this.#settings;
    const topic = this.#deps.topic();
    if (topic === undefined) throw new ApiError(Errors.NOT_COORDINATOR);
    if (topic.configs.get('cleanup.policy') !== 'compact') {
      throw unavailable(
        `${name} would lose ${keeps} with time; run \`varve topic alter ${name} --config cleanup.policy=compact\``,
      );
    }
    return partitionOfKey(key, topic.partitions.length);
  }

  async #create(): Promise<void> {
    const { name, partitionCount, replicationFactor, segmentBytes } = this.#settings;
    const configs = {
      'cleanup.policy': 'compact',
      durability: 'durable',
      'segment.bytes': `${segmentBytes}`,
      'max.message.bytes': `${Math.min(MAX_ENTRY_BYTES, segmentBytes)}`,
    };
    const topic = { name, partitionCount, replicationFactor, configs };
    const refusal = await this.#deps.createTopic(topic);
    if (refusal === undefined || refusal.error === Errors.TOPIC_ALREADY_EXISTS) return;
    throw unavailable(`${name}: ${refusal.detail}`);
  }
}

const unavailable = (detail: string): ApiError =>
  new ApiError(Errors.COORDINATOR_NOT_AVAILABLE, detail);
