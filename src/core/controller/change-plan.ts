import type { Random } from '../../base/env/ports.ts';
import { assert } from '../../base/model/assert.ts';
import { PARTITION_AGES_LEVEL } from '../../base/model/features.ts';
import type { NodeId, TopicId } from '../../base/model/ids.ts';
import { type Refusal, refuse } from '../../base/model/refusal.ts';
import {
  isActive,
  type MetadataImage,
  metadataLevel,
  replayAll,
  topicState,
} from '../metadata/image.ts';
import type { MetadataRecord, PartitionRecord } from '../metadata/metadata-records.ts';
import type { QueueImage } from '../metadata/queues.ts';
import { NO_NODES } from '../metadata/record-fields.ts';
import { firstLeaderEpoch } from '../metadata/recovery-gaps.ts';
import { markRecords } from '../metadata/repair.ts';
import type { ControllerConfig } from './controller-config.ts';
import { MemoryAdmission } from './memory-admission.ts';
import { MemoryLoad } from './memory-load.ts';
import { ReplicaTotals } from './partitions/replica-totals.ts';
import type { TopicConfigRules } from './topics/topic-configs.ts';
import { tryRecords } from './trial.ts';

/** What decisions need besides the metadata. */
export interface DecisionContext {
  readonly config: ControllerConfig;
  readonly random: Random;
  readonly configRules: TopicConfigRules;
  /** The voters of the metadata quorum. Some may not have registered as brokers yet. */
  readonly voters: readonly NodeId[];
  readonly features: ControllerFeatures;
}

/** All that the controller asks of the features. `server/wiring/` supplies it. */
export interface ControllerFeatures {
  /** Adds what must be in the same entry as a change, whichever request has brought that about. */
  followChange(plan: ChangePlan, before: MetadataImage, context: DecisionContext): void;
  /**
   * Changes a queue with the settings of its group.
   *
   * @throws ApiError
   */
  followGroupSettings(
    plan: ChangePlan,
    queue: QueueImage,
    changed: ReadonlyMap<string, string | null>,
    context: DecisionContext,
  ): void;
  /** Adds what the metadata of an older level lack. */
  migrate(plan: ChangePlan, fromLevel: number, policy?: ControllerConfig['access']): void;
}

/** What only the active controller knows of the brokers. */
export interface Observed {
  /** Whether it has been away for so long that it counts as lost. */
  isGone(nodeId: NodeId): boolean;
  /** How much its disk may still get; below 0 if it is too full. */
  roomOf(nodeId: NodeId): number;
}

const NOTHING_OBSERVED: Observed = { isGone: () => false, roomOf: () => Number.POSITIVE_INFINITY };

/**
 * The most records of one request. A request is one entry of the log, and all others wait while it
 * is processed. It is enough for the largest topic with all its settings.
 */
const MAX_RECORDS_PER_REQUEST = 20_000;

/**
 * Collects the changes of one request. Each item is checked against the metadata as the items
 * before it leave it.
 */
export class ChangePlan {
  /** Where the records will be in the log. */
  readonly position: number;
  readonly observed: Observed;
  /** The controller's time; missing in a draft. */
  readonly wallMs: number | undefined;
  readonly #totals: ReplicaTotals;
  readonly #records: MetadataRecord[] = [];
  readonly #memory: MemoryAdmission | undefined;
  #image: MetadataImage;

  /** @param stateHeapBytes see `ControllerConfig` */
  constructor(
    image: MetadataImage,
    position: number,
    stateHeapBytes?: number,
    observed: Observed = NOTHING_OBSERVED,
    wallMs?: number,
    { totals, load }: Tallies = newTallies(),
  ) {
    this.#totals = totals;
    this.wallMs = wallMs;
    this.observed = observed;
    this.#memory =
      stateHeapBytes === undefined ? undefined : new MemoryAdmission(stateHeapBytes, load);
    this.#image = image;
    this.position = position;
  }

  /** The metadata including the changes so far. */
  get image(): MetadataImage {
    return this.#image;
  }

  get totals(): ReturnType<ReplicaTotals['of']> {
    return this.#totals.of(this.#image);
  }

  get records(): readonly MetadataRecord[] {
    return this.#records;
  }

  /** Returns an error if `count` more records are too many. Call it before building them. */
  checkCapacity(count: number): Refusal | null {
    if (this.#records.length + count <= MAX_RECORDS_PER_REQUEST) return null;
    return refuse(
      'POLICY_VIOLATION',
      `the request changes too much at once, at most ${MAX_RECORDS_PER_REQUEST} topics, partitions and settings are possible`,
    );
  }

  /**
   * Adds all records of an item, or none if the request gets too large or nodes could not apply
   * them, or have no memory for them.
   */
  add(records: readonly MetadataRecord[]): Refusal | null {
    const refusal = this.checkCapacity(records.length);
    if (refusal !== null) return refusal;
    const tried = tryRecords(this.#image, records, this.position);
    if ('error' in tried) return tried;
    const lack = this.#memory?.check(this.#image, tried.image, tried.records);
    if (lack) return lack;
    this.#image = tried.image;
    for (const record of tried.records) this.#records.push(record);
    return null;
  }

  /** Adds changes that must accompany those so far, without a limit. */
  addWithoutLimit(records: readonly MetadataRecord[]): void {
    this.#image = replayAll(this.#image, records, this.position);
    for (const record of records) this.#records.push(record);
  }
}

/** Pins the partitions of a topic from `firstIndex` on, whose brokers a request has chosen. */
export function pinNew(plan: ChangePlan, topicId: TopicId, firstIndex: number): void {
  const { image } = plan;
  const marks = image.topics
    .get(topicId)!
    .partitions.flatMap((_, index) =>
      index < firstIndex ? [] : markRecords(image, topicId, index, { isPinned: true }),
    );
  plan.addWithoutLimit(marks);
}

/**
 * Makes the records of new partitions, numbered from `firstIndex`. The first replica in service
 * leads. Replicas that are out of service join the in-sync set later.
 *
 * @param isRestored their records come from another cluster
 */
export function newPartitions(
  { image, wallMs }: ChangePlan,
  topicId: TopicId,
  firstIndex: number,
  placed: readonly (readonly NodeId[])[],
  isRestored: boolean = topicState(image.topics.get(topicId)) === 'restoring',
): PartitionRecord[] {
  const { brokers, topics } = image;
  const isDated =
    wallMs !== undefined && !isRestored && metadataLevel(image) >= PARTITION_AGES_LEVEL;
  const active = new Set([...brokers.values()].filter(isActive).map(({ nodeId }) => nodeId));
  const leaderEpoch = firstLeaderEpoch(topics.get(topicId));
  return placed.map((replicas, i) => {
    const isr = replicas.filter((node) => active.has(node));
    assert(isr.length > 0, 'a new partition has a replica in service');
    return {
      type: 'partition',
      topicId,
      index: firstIndex + i,
      replicas,
      isr,
      eligible: NO_NODES,
      adding: NO_NODES,
      removing: NO_NODES,
      leader: isr[0]!,
      leaderEpoch,
      partitionEpoch: 0,
      ...(isDated && { createdMs: Math.floor(wallMs) }),
    };
  });
}

/** Sums over the metadata. Plans that share them need not count all topics and queues again. */
export interface Tallies {
  readonly totals: ReplicaTotals;
  readonly load: MemoryLoad;
}

export const newTallies = (): Tallies => ({ totals: new ReplicaTotals(), load: new MemoryLoad() });
