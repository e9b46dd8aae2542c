import { Compression } from '../../../base/codec/compression.ts';
import type { Clock } from '../../../base/env/ports.ts';
import { ApiError, KEYS_MOVED } from '../../../base/model/errors.ts';
import { GROWTHS_LEVEL } from '../../../base/model/features.ts';
import { producerId, type TopicId } from '../../../base/model/ids.ts';
import type {
  DeliverScheduledRequest,
  SchedulerService,
} from '../../../base/rpc/generated/varve/internal/v1/scheduler.ts';
import type { Peers } from '../../../core/broker/peers/peer-services.ts';
import type { Produce } from '../../../core/broker/produce/produce.ts';
import type { CommitHold } from '../../../core/broker/transactions/commit-hold.ts';
import type { ControllerApi } from '../../../core/controller/api/controller-api.ts';
import type { MetadataReplica } from '../../../core/controller/metadata-replica.ts';
import type { TopicLogConfig } from '../../../core/log/topic-config.ts';
import {
  hasDeletedTopics,
  type MetadataImage,
  metadataLevel,
  type TopicImage,
  topicByName,
  topicState,
} from '../../../core/metadata/image.ts';
import { BATCH_HEADER_BYTES } from '../../../core/records/batch-view.ts';
import { sealBatch } from '../../../core/records/seal-batch.ts';
import { logConfigOf } from '../../../core/replication/dynamic-settings.ts';
import type { TargetTopic } from '../rules/admission.ts';
import { type Outbox, placeOf, prefixOf, type Target } from '../rules/stored-records.ts';

/** A forgotten one costs another request to the controller. */
const MAX_DELETED = 10_000;

export interface TargetsDeps {
  readonly clock: Clock;
  readonly controller: Pick<ControllerApi, 'currentPosition'>;
  readonly metadata: Pick<MetadataReplica, 'image' | 'reached'>;
  readonly topicDefaults: TopicLogConfig;
  readonly produce: Produce;
  readonly commitHold: Pick<CommitHold, 'over'>;
}

/** The topics of scheduled records: what they take, and the way to their leaders. */
export class Targets {
  readonly #deps: TargetsDeps;
  readonly #peers: Peers<SchedulerService>;
  readonly #deleted = new Set<TopicId>();
  #cache: { readonly image: MetadataImage; readonly topics: Map<TopicId, TargetTopic> } | undefined;

  constructor(deps: TargetsDeps, peers: Peers<SchedulerService>) {
    this.#deps = deps;
    this.#peers = peers;
  }

  byName(name: string): TargetTopic | undefined {
    const topic = topicByName(this.#deps.metadata.image, name);
    return topic && this.#describe(topic);
  }

  byId(topicId: TopicId): TargetTopic | 'deleted' | 'unknown' {
    const topic = this.#deps.metadata.image.topics.get(topicId);
    if (topic !== undefined) return this.#describe(topic);
    return this.#deleted.has(topicId) ? 'deleted' : 'unknown';
  }

  lacksLeader(target: Target): boolean {
    const { topicId, partition } = placeOf(target);
    return this.#deps.metadata.image.topics.get(topicId)?.partitions[partition]?.leader === null;
  }

  /**
   * The entries for a topic that is being restored stay as they are, so that a restore that is run
   * again replaces them.
   */
  isRestoring(target: Target): boolean {
    const { topics } = this.#deps.metadata.image;
    return topicState(topics.get(placeOf(target).topicId)) === 'restoring';
  }

  /** Whether its topic is deleted and may come back. Its records wait until that is decided. */
  isSuspended(target: Target): boolean {
    const { image } = this.#deps.metadata;
    return (
      hasDeletedTopics(image) && topicState(image.topics.get(placeOf(target).topicId)) === 'deleted'
    );
  }

  /** Whether the metadata says that its topic is purged. It forgets that after a while. */
  isRemoved(target: Target): boolean {
    return this.#deps.metadata.image.removedTopics.has(placeOf(target).topicId);
  }

  /** Finds out whether an unknown topic is deleted, or only newer than this broker's metadata. */
  async learn(target: Target, signal: AbortSignal): Promise<void> {
    const { controller, metadata } = this.#deps;
    const { topicId } = placeOf(target);
    if (this.byId(topicId) !== 'unknown') return;
    await metadata.reached(await controller.currentPosition(signal), signal);
    if (this.#deleted.size >= MAX_DELETED) this.#deleted.clear();
    if (!metadata.image.topics.has(topicId)) this.#deleted.add(topicId);
  }

  /** Makes one attempt. Rejects with `ApiError`. */
  async deliver(
    target: Target,
    outbox: Outbox,
    signal: AbortSignal,
  ): Promise<'delivered' | 'dropped' | 'suspended' | 'moved'> {
    // A backup that has not seen this outbox must not see its records in their topic either.
    while (this.#deps.commitHold.over !== undefined) await this.#deps.commitHold.over;
    await this.learn(target, signal);
    const { topicId, partition } = placeOf(target);
    const topic = this.#deps.metadata.image.topics.get(topicId);
    if (topic === undefined) return 'dropped';
    if (topicState(topic) === 'deleted') return 'suspended';
    const place = { topic: topic.name, topicId: Buffer.from(topicId, 'base64url'), partition };
    try {
      await this.#peers.atLeader(topic, partition).deliverScheduled({ ...outbox, ...place });
      return 'delivered';
    } catch (error) {
      if (!(error instanceof ApiError) || error.error.reason !== KEYS_MOVED.reason) throw error;
      return 'moved';
    }
  }

  /**
   * The records get this broker's time, so no limit on timestamps refuses them, and retention
   * counts from now.
   */
  async appendHere(request: DeliverScheduledRequest): Promise<void> {
    const { topic, topicId, partition, count, partitionCount } = request;
    const nowMs = this.#deps.clock.wallMs();
    const records = new Uint8Array(BATCH_HEADER_BYTES + request.records.length);
    records.set(request.records, BATCH_HEADER_BYTES);
    sealBatch(records, {
      baseOffset: 0,
      compression: Compression.none,
      isTransactional: false,
      isControl: false,
      recordCount: count,
      baseTimestamp: nowMs,
      maxTimestamp: nowMs,
      producer: { id: producerId(request.producerId), epoch: request.serial, baseSequence: 0 },
    });
    const item = { topic, topicId, partition, records, partitionCount };
    await this.#deps.produce.appendOwn(item, { isDelivery: true });
  }

  #describe(topic: TopicImage): TargetTopic {
    const { name, topicId, partitions, configs } = topic;
    const { metadata, topicDefaults } = this.#deps;
    const { image } = metadata;
    if (this.#cache?.image !== image) this.#cache = { image, topics: new Map() };
    const { topics } = this.#cache;
    if (!topics.has(topicId)) {
      const { config } = logConfigOf(image, configs, topicDefaults);
      topics.set(topicId, {
        name,
        topicId,
        prefix: prefixOf(topic),
        partitionCount: partitions.length,
        followsKeys: metadataLevel(image) >= GROWTHS_LEVEL,
        config,
      });
    }
    return topics.get(topicId)!;
  }
}
