import { ExpressionError, linearExpression } from '../../../base/codec/linear-expression.ts';
import type { Clock, Random, Timers } from '../../../base/env/ports.ts';
import { unskippedMs } from '../../../base/env/test-time.ts';
import { nodeCaller } from '../../../base/model/caller.ts';
import { ApiError, Errors, type ProtocolError } from '../../../base/model/errors.ts';
import type { NodeId, ProducerId, TopicPartition } from '../../../base/model/ids.ts';
import type { Advice } from '../../../base/model/problems.ts';
import type { StateBudget } from '../../../base/model/state-budget.ts';
import { toErrorMessage } from '../../../base/rpc/error-message.ts';
import type {
  EnlistRequest,
  FindOwnerRequest,
  FindOwnerResponse,
  TransactionPeerService,
} from '../../../base/rpc/generated/varve/internal/v1/transaction_peer.ts';
import type {
  OpenTransaction,
  TransactionDescription,
} from '../../../base/rpc/generated/varve/v1/transaction.ts';
import type { Background } from '../../../base/telemetry/background.ts';
import type { Logger } from '../../../base/telemetry/logger.ts';
import type { Metrics } from '../../../base/telemetry/metrics.ts';
import type { ControllerApi } from '../../controller/api/controller-api.ts';
import { type Coverage, ShardHost } from '../../coordinator/shard-host.ts';
import { GROUPS_TOPIC, TRANSACTIONS_TOPIC, topicByName } from '../../metadata/image.ts';
import type { Partition } from '../../replication/partition.ts';
import type { PartitionLookup } from '../../replication/partition-lookup.ts';
import type { ReplicaManager } from '../../replication/replica-manager.ts';
import type { EndRequest, EnlistedPartition } from '../../transaction/transaction-rules.ts';
import {
  isOpen,
  type ProducerEpoch,
  type Transaction,
  type TransactionRecord,
  type Transactions as TransactionStates,
} from '../../transaction/transaction-state.ts';
import type { BrokerConfig } from '../broker-config.ts';
import type { GroupConfig } from '../groups/group-config.ts';
import type { GroupCoordinator } from '../groups/group-coordinator.ts';
import type { CommitRequest } from '../groups/group-offsets.ts';
import { type PeerDeps, Peers, transactionPeerMethods } from '../peers/peer-services.ts';
import type { ProducerIds } from '../produce/producer-ids.ts';
import type { TopicListener } from '../topics/topic-listeners.ts';
import { checkHanging } from './check-hanging.ts';
import type { CommitHold } from './commit-hold.ts';
import { MarkerSender } from './marker-sender.ts';
import { MarkerWriter } from './marker-writer.ts';
import { type TransactionClaim, TransactionGate } from './transaction-gate.ts';
import { type TransactionMeters, transactionMeters } from './transaction-meters.ts';
import { TransactionShard, transactionShard, unknownId } from './transaction-shard.ts';

/** Fewer shards let more transactions share a commit. */
const MAX_SHARDS = 12;
/** The segment size also bounds an entry, and the largest transaction must fit into one. */
const SEGMENT_BYTES = 16 * 1024 * 1024;
/** Longest transactional id, in UTF-16 units. */
const MAX_ID_LENGTH = 1_024;
const LISTED_PER_TURN = 10_000;
/** The worst expression takes as long for one character as listing this many ids. */
const COST_OF_A_CHARACTER = 10;

export interface TransactionFilter {
  /** A regular expression that matches the whole id. */
  readonly pattern?: string | undefined;
  /** Only ids whose current or last transaction began longer ago. */
  readonly olderThanMs?: number | undefined;
}

export interface TransactionDeps extends PeerDeps {
  readonly config: BrokerConfig;
  readonly groupConfig: GroupConfig;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Random;
  readonly logger: Logger;
  readonly metrics: Metrics;
  readonly background: Background;
  readonly controller: Pick<ControllerApi, 'createTopics'>;
  readonly replicas: ReplicaManager;
  readonly lookup: PartitionLookup;
  readonly groups: GroupCoordinator;
  readonly producerIds: ProducerIds;
  readonly stateBudget: StateBudget;
  readonly commitHold: CommitHold;
  catchUp(signal: AbortSignal): Promise<void>;
}

/**
 * A broker's part in transactions. It coordinates the ids of the partitions of
 * `__transaction_state` that it leads, and guards and ends transactions in all partitions that it
 * leads. Its methods throw `ApiError`.
 */
export class Transactions implements TopicListener {
  readonly gate: TransactionGate;
  /** For other brokers, and for this one. */
  readonly service: TransactionPeerService;
  readonly #deps: TransactionDeps;
  readonly #host: ShardHost<TransactionStates, TransactionRecord, TransactionShard>;
  readonly #peers: Peers<TransactionPeerService>;
  readonly #sender: MarkerSender;
  readonly #writer: MarkerWriter;

  constructor(deps: TransactionDeps) {
    const { replicas, background } = deps;
    const image = () => replicas.image;
    this.#deps = deps;
    this.#writer = new MarkerWriter({ ...deps, image });
    this.service = {
      enlist: (request) => this.#enlistHere(request),
      findOwner: (request) => this.#findOwnerHere(request),
      writeMarkers: async ({ markers }) => ({
        markers: await Promise.all(
          markers.map((each) => this.#writer.write(each).then(() => ({}), failedMarker)),
        ),
      }),
    };
    this.#peers = new Peers(transactionPeerMethods, this.service, deps);
    this.#sender = new MarkerSender({ ...deps, image, at: (nodeId) => this.#peers.at(nodeId) });
    const meters = transactionMeters(
      deps.metrics,
      () => deps.config.transactionMaxTimeoutMs,
      () => this.listOpen()[0]?.ageMs ?? 0,
    );
    this.#host = makeHost(deps, this.#sender, meters);
    this.gate = new TransactionGate(
      async (request) =>
        await this.#peers.at(await this.find(request.transactionalId)).enlist(request),
      background,
    );
  }

  follow(): void {
    this.#host.follow();
    this.#sender.follow();
  }

  retainedFrom(partition: Partition): number {
    return partition.lastStableOffset;
  }

  stop(): void {
    this.#host.stop();
    this.#sender.stop();
  }

  whyStopped(partition: TopicPartition): Advice<string> | undefined {
    return this.#host.whyStopped(partition);
  }

  /**
   * Resolves when this broker coordinates the ids of a partition, and has begun to write their
   * missing markers.
   */
  async loaded(index: number): Promise<void> {
    await this.#host.shardAt(index);
  }

  /** The broker that coordinates an id. The first call creates the topic. */
  async find(transactionalId: string): Promise<NodeId> {
    return await this.#host.find(this.#checked(transactionalId));
  }

  /**
   * Gives the id to a producer, and fences those before it. Only its coordinator serves this and
   * the next four.
   *
   * @param claim what a producer that recovers has had; null for a new one
   */
  async init(
    transactionalId: string,
    claim: ProducerEpoch | null,
    timeoutMs: number,
  ): Promise<ProducerEpoch> {
    const maxMs = this.#deps.config.transactionMaxTimeoutMs;
    if (!(timeoutMs >= 1 && timeoutMs <= maxMs)) {
      const detail = `a transaction time-out of ${timeoutMs} ms was asked for; it has to be from 1 to ${maxMs} (transaction.max.timeout.ms)`;
      throw new ApiError(Errors.INVALID_TRANSACTION_TIMEOUT, detail);
    }
    if (claim !== null && (claim.producerId < 0 || claim.producerEpoch < 0)) {
      const detail = `no producer has had id ${claim.producerId} with epoch ${claim.producerEpoch}: neither can be negative`;
      throw new ApiError(Errors.INVALID_REQUEST, detail);
    }
    return await (await this.#shardOf(transactionalId)).init(transactionalId, claim, timeoutMs);
  }

  /** Adds partitions to the transaction, as clients of the first protocol ask. */
  async add(
    transactionalId: string,
    claim: ProducerEpoch,
    partitions: readonly EnlistedPartition[],
  ): Promise<void> {
    await (await this.#shardOf(transactionalId)).enlist(transactionalId, claim, {
      partitions,
      adds: true,
    });
  }

  /** Resolves when the outcome is final, with the epoch of the next transaction. */
  async end(transactionalId: string, request: EndRequest): Promise<ProducerEpoch> {
    const shard = await this.#shardOf(transactionalId);
    const next = await shard.endTransaction(transactionalId, request);
    // A backup that holds the markers lacks this transaction, so it must lack what the response
    // causes.
    await this.#deps.commitHold.over;
    return next;
  }

  /** Aborts as a timeout does. Returns false if the id has no ongoing transaction. */
  async abort(transactionalId: string): Promise<boolean> {
    return await (await this.#shardOf(transactionalId)).abort(transactionalId);
  }

  async describe(transactionalId: string): Promise<TransactionDescription> {
    const known = await (await this.#shardOf(transactionalId)).describe(transactionalId);
    if (known === undefined) throw unknownId(transactionalId);
    const partitions = known.topics.flatMap(({ topic, partitions }) =>
      partitions.map((partition) => ({ topic, partition })),
    );
    return { ...listed(transactionalId, known), partitions };
  }

  /** The ids that this broker coordinates, without their partitions. */
  async list(
    onlyOpen: boolean,
    { pattern, olderThanMs = -Infinity }: TransactionFilter = {},
  ): Promise<TransactionDescription[]> {
    const matches = pattern === undefined ? undefined : matcherOf(pattern);
    const beforeMs = unskippedMs(this.#deps.clock) - olderThanMs;
    const found: TransactionDescription[] = [];
    let cost = 0;
    for (const { committed } of await this.#host.all()) {
      for (const [id, transaction] of committed) {
        const isWanted = (!onlyOpen || isOpen(transaction)) && transaction.startedMs < beforeMs;
        if (isWanted && matches?.(id) !== false) found.push(listed(id, transaction));
        cost += matches === undefined ? 1 : id.length * COST_OF_A_CHARACTER;
        if (cost < LISTED_PER_TURN) continue;
        cost = 0;
        await this.#host.nextTurn();
      }
    }
    return found;
  }

  /** What `list` covers if it is called in this turn. */
  coverage(): Coverage {
    return this.#host.coverage();
  }

  /**
   * The transactions that have no marker in the partitions that this broker leads, the oldest
   * first.
   */
  listOpen(): OpenTransaction[] {
    const nowMs = this.#deps.clock.wallMs();
    const found: OpenTransaction[] = [];
    for (const { isLed, isDeleted, log, topicPartition } of this.#deps.replicas.partitions()) {
      if (!isLed || isDeleted || !log.hasTransactions) continue;
      for (const { producerId, producerEpoch, firstOffset, openedMs } of log.openTransactions) {
        const ageMs = Math.max(0, nowMs - openedMs);
        found.push({ ...topicPartition, producerId, producerEpoch, firstOffset, ageMs });
      }
    }
    return found.sort((a, b) => b.ageMs - a.ageMs);
  }

  /** See `MarkerWriter.abortHanging`. */
  abortHanging(partition: TopicPartition, producer: ProducerEpoch): Promise<void> {
    return this.#writer.abortHanging(partition, producer, () => {
      const { image } = this.#deps.replicas;
      const { topicId = '' } = topicByName(image, partition.topic) ?? {};
      const request = { producerId: producer.producerId, topicId, partition: partition.partition };
      return checkHanging(image, (nodeId) => this.#peers.at(nodeId), request);
    });
  }

  /**
   * Commits offsets as part of a transaction, at the coordinator of the group. One outcome for each
   * offset.
   */
  async commitOffsets(
    groupId: string,
    request: CommitRequest,
    claim: TransactionClaim,
  ): Promise<readonly ProtocolError[]> {
    const { groups, replicas } = this.#deps;
    const { offsets } = await groups.shardToCommit(groupId);
    const partition = replicas.partition(GROUPS_TOPIC, groups.partitionOf(groupId));
    if (partition === undefined) throw new ApiError(Errors.NOT_COORDINATOR);
    return await new Promise((resolve, reject) => {
      this.gate.admit(partition, claim, (refusal) => {
        if (refusal === null) return resolve(offsets.commit(groupId, request, claim));
        // NOT_COORDINATOR would be about the wrong coordinator.
        const error = refusal.error.retriable ? Errors.COORDINATOR_LOAD_IN_PROGRESS : refusal.error;
        reject(new ApiError(error, refusal.detail));
      });
    });
  }

  async #enlistHere({
    transactionalId,
    producerId,
    producerEpoch,
    partitions,
    adds,
  }: EnlistRequest) {
    const claim = { producerId: producerId as ProducerId, producerEpoch };
    const asked = { partitions: partitions as readonly EnlistedPartition[], adds };
    return await (await this.#shardOf(transactionalId)).enlist(transactionalId, claim, asked);
  }

  async #findOwnerHere({
    producerId,
    topicId,
    partition,
  }: FindOwnerRequest): Promise<FindOwnerResponse> {
    const searched = this.coverage().listedPartitions;
    for (const { transactionalId, producerId: own } of await this.list(true)) {
      if (own !== producerId) continue;
      const known = await (await this.#shardOf(transactionalId)).describe(transactionalId);
      // The producer may have gone on to transactions that do not touch this partition.
      if (
        known?.topics.some(
          (each) => each.topicId === topicId && each.partitions.includes(partition),
        )
      )
        return { transactionalId, searched };
    }
    return { transactionalId: '', searched };
  }

  #shardOf(transactionalId: string): Promise<TransactionShard> {
    return this.#host.shardOf(this.#checked(transactionalId));
  }

  #checked(transactionalId: string): string {
    const { length } = transactionalId;
    if (length < 1 || length > MAX_ID_LENGTH) {
      const detail = `a transactional id has from 1 to ${MAX_ID_LENGTH} characters, not ${length}`;
      throw new ApiError(Errors.INVALID_REQUEST, detail);
    }
    return transactionalId;
  }
}

function makeHost(
  deps: TransactionDeps,
  sender: MarkerSender,
  meters: TransactionMeters,
): ShardHost<TransactionStates, TransactionRecord, TransactionShard> {
  const { config, groupConfig, replicas, controller, producerIds } = deps;
  const partition = (index: number) => replicas.partition(TRANSACTIONS_TOPIC, index);
  const markers: Pick<MarkerSender, 'send'> = {
    send: (...args) => deps.commitHold.run(() => sender.send(...args)),
  };
  return new ShardHost(
    {
      topic: {
        name: TRANSACTIONS_TOPIC,
        keeps: 'transactions',
        partitionCount: Math.min(groupConfig.offsetsPartitions, MAX_SHARDS),
        replicationFactor: groupConfig.offsetsReplicationFactor,
        segmentBytes: SEGMENT_BYTES,
      },
      shard: transactionShard,
      stateKind: 'transactions',
      commitTimeoutMs: groupConfig.commitTimeoutMs,
      open: (runtime, timers, index, memory) =>
        new TransactionShard(runtime, {
          ...deps,
          timers,
          markers,
          meters,
          memory,
          coordinatorEpoch: partition(index)!.leaderEpoch,
          // Not from the image, which may be ahead of this leader epoch.
          uncleanEpoch: partition(index)!.follower.protectedFrom,
          isCurrent: () => partition(index)?.isCurrent() ?? false,
          idExpirationMs: config.transactionalIdExpirationMs,
          nextProducerId: (above) => producerIds.next(above),
        }),
    },
    {
      ...deps,
      partition,
      topic: () => topicByName(replicas.image, TRANSACTIONS_TOPIC),
      createTopic: async (topic) =>
        (await controller.createTopics([topic], false, nodeCaller))[0]?.error,
    },
  );
}

const listed = (
  transactionalId: string,
  { status: state, producerId, producerEpoch, timeoutMs, startedMs }: Transaction,
): TransactionDescription => ({
  transactionalId,
  state,
  producerId,
  producerEpoch,
  timeoutMs,
  startedMs,
  partitions: [],
});

function matcherOf(pattern: string): (id: string) => boolean {
  try {
    return linearExpression(pattern);
  } catch (cause) {
    if (!(cause instanceof ExpressionError)) throw cause;
    const detail = `the regular expression ${JSON.stringify(pattern.slice(0, 100))} is not valid: ${cause.message}`;
    throw new ApiError(Errors.INVALID_REGULAR_EXPRESSION, detail, { cause });
  }
}

function failedMarker(error: unknown) {
  if (!(error instanceof ApiError)) throw error;
  return { error: toErrorMessage(error.error, error.message) };
}
