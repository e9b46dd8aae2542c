import { PeriodicTask } from '../../../base/env/periodic-task.ts';
import type { Clock, Random, Timers } from '../../../base/env/ports.ts';
import { randomId } from '../../../base/env/random-id.ts';
import { TimeSlices } from '../../../base/env/time-slices.ts';
import { nodeCaller } from '../../../base/model/caller.ts';
import { ApiError, Errors, type ProtocolError } from '../../../base/model/errors.ts';
import { type NodeId, partitionName, type TopicPartition } from '../../../base/model/ids.ts';
import type { Advice } from '../../../base/model/problems.ts';
import type { Refusal } from '../../../base/model/refusal.ts';
import { StateAccount } from '../../../base/model/state-account.ts';
import type { StateBudget } from '../../../base/model/state-budget.ts';
import type { Background } from '../../../base/telemetry/background.ts';
import type { Logger } from '../../../base/telemetry/logger.ts';
import type { ControllerApi } from '../../controller/api/controller-api.ts';
import type { NewTopic } from '../../controller/topics/create-topics.ts';
import { type Coverage, ShardHost, type ShardKind } from '../../coordinator/shard-host.ts';
import {
  type DescribedGroup,
  type JoinGroupResult,
  type JoinRequest,
  type LeaveClaim,
  type MemberClaim,
  refusedJoin,
  type SyncGroupResult,
  type SyncRequest,
  unknownGroup,
} from '../../group/classic-messages.ts';
import { type OffsetChange, type Requester, requestText } from '../../group/group-events.ts';
import type { GroupRecord } from '../../group/group-records.ts';
import type { GroupState, PartitionOffset } from '../../group/group-state.ts';
import { JOIN_EPOCH } from '../../group/modern-group.ts';
import type { HeartbeatResponse } from '../../group/modern-heartbeat.ts';
import type { DescribedModernGroup } from '../../group/modern-queries.ts';
import type { HeartbeatRequest } from '../../group/modern-request.ts';
import {
  activeStandby,
  GROUPS_TOPIC,
  type MetadataImage,
  TRANSACTIONS_TOPIC,
  topicByName,
} from '../../metadata/image.ts';
import { STANDBY_ADVICE } from '../../metadata/standby.ts';
import { orphanedCopies } from '../../metadata/store-copies.ts';
import type { Partition } from '../../replication/partition.ts';
import type { TopicListener } from '../topics/topic-listeners.ts';
import type { GroupConfig } from './group-config.ts';
import { GroupHistory } from './group-history.ts';
import { type GroupLagDeps, largestLags } from './group-lag.ts';
import { GroupMember, type MemberSink, type Membership } from './group-member.ts';
import type { GroupMeters } from './group-meters.ts';
import type { CommitRequest, OffsetsAsker, StableOffset, StableQuery } from './group-offsets.ts';
import { type GroupShardDeps, groupShard } from './group-runtime.ts';
import { GroupShard, type ListedGroup } from './group-shard.ts';

/** Longest id of a group, in UTF-16 units. */
const MAX_GROUP_ID = 1_024;
/** A member id holds at most this much of the client id. */
const MAX_NAME = 200;

export interface GroupCoordinatorDeps extends Pick<GroupLagDeps, 'endOffsets'> {
  readonly meters: GroupMeters;
  readonly logger: Logger;
  readonly access: GroupShardDeps['access'];
  readonly stateBudget: StateBudget;
  readonly clock: Clock;
  readonly clusterTime: GroupShardDeps['clusterTime'];
  readonly timers: Timers;
  readonly random: Random;
  readonly controller: Pick<ControllerApi, 'createTopics'>;
  readonly background: Background;
  /** The metadata that this broker has applied. */
  image(): MetadataImage;
  /** The replica of a partition of `__consumer_offsets` on this broker. */
  partition(index: number): Partition | undefined;
}

/**
 * The groups that this broker coordinates: those of the partitions of `__consumer_offsets` that it
 * leads. It finds the coordinator of any group.
 */
export class GroupCoordinator implements TopicListener {
  readonly #config: GroupConfig;
  readonly #deps: GroupCoordinatorDeps;
  readonly #host: ShardHost<GroupState, GroupRecord, GroupShard>;
  readonly #history: GroupHistory;
  /** For heartbeats, of which a large group sends hundreds at once. */
  readonly #slices: TimeSlices;
  /** The metadata as the groups last saw them. */
  #image: MetadataImage | undefined;
  /** The ACLs that were enforced then. They decide what a regular expression stands for. */
  #acls: MetadataImage['access']['acls'] | undefined;
  readonly #stopping = new AbortController();

  constructor(config: GroupConfig, deps: GroupCoordinatorDeps) {
    this.#config = config;
    this.#deps = deps;
    this.#history = new GroupHistory(deps);
    this.#host = new ShardHost(groupShards(config, deps, this.#history), {
      ...deps,
      topic: () => topicByName(deps.image(), GROUPS_TOPIC),
      createTopic: (topic) => this.#createTopic(topic),
    });
    this.#slices = new TimeSlices(deps.clock, deps.timers);
    const { signal } = this.#stopping;
    new PeriodicTask(deps, {
      name: 'delete offsets of groups that have expired',
      intervalMs: config.retentionCheckMs,
      run: () => this.#expireOffsets(),
      firesOnSkip: true,
      signal,
    }).start();
    new PeriodicTask(deps, {
      name: 'measure the lag of consumer groups',
      intervalMs: config.lagIntervalMs,
      run: () => this.#measureLag(),
      isNeeded: () => config.lagMaxSeries > 0,
      signal,
    }).start();
  }

  /** Takes over the groups that this broker is to coordinate now. */
  follow(): void {
    this.#host.follow();
    const [before, image] = [this.#image, this.#deps.image()];
    const acls = this.#deps.access.mode === 'enforce' ? image.access.acls : undefined;
    this.#image = image;
    if (image.topics === before?.topics && acls === this.#acls) return;
    this.#acls = acls;
    const { loaded, nextTurn } = this.#host;
    for (const shard of loaded) shard.modern.topicsChanged();
    const copies = before ? orphanedCopies(before, image) : [];
    for (const { offsets } of copies.length > 0 ? loaded : [])
      this.#deps.background(
        'store the offsets of groups in the copy of a deleted store',
        offsets.copies.followDeletion(before!, copies, nextTurn),
      );
  }

  stop(): void {
    this.#stopping.abort();
    this.#host.stop();
    this.#history.log.flush();
  }

  whyStopped(partition: TopicPartition): Advice<string> | undefined {
    return this.#host.whyStopped(partition);
  }

  /**
   * The broker that coordinates a group. The topic of the groups is created when the first one
   * comes.
   *
   * @throws ApiError COORDINATOR_NOT_AVAILABLE if there is none at the moment
   */
  async find(groupId: string): Promise<NodeId> {
    checkGroupId(groupId);
    return await this.#host.find(groupId);
  }

  /**
   * Adds a member to a classic group. Only the group's coordinator serves this and the methods
   * below.
   *
   * @throws ApiError here and below: NOT_COORDINATOR or COORDINATOR_LOAD_IN_PROGRESS
   */
  async join(groupId: string, asked: Omit<JoinRequest, 'newMemberId'>): Promise<JoinGroupResult> {
    const { minSessionTimeoutMs, maxSessionTimeoutMs } = this.#config;
    const { sessionTimeoutMs, memberId, instanceId, clientId } = asked;
    if (sessionTimeoutMs < minSessionTimeoutMs || sessionTimeoutMs > maxSessionTimeoutMs) {
      return refusedJoin(Errors.INVALID_SESSION_TIMEOUT, memberId);
    }
    const shard = await this.#shardToBegin(named(groupId), Errors.INCONSISTENT_GROUP_PROTOCOL);
    const newMemberId = this.#newMemberId(instanceId ?? clientId);
    return await shard.join(groupId, { ...asked, newMemberId });
  }

  async sync(groupId: string, request: SyncRequest): Promise<SyncGroupResult> {
    return await (await this.shardOf(named(groupId))).sync(groupId, request);
  }

  async heartbeat(groupId: string, claim: MemberClaim, generation: number): Promise<ProtocolError> {
    return await (await this.shardOf(named(groupId))).heartbeat(groupId, claim, generation);
  }

  /** A heartbeat by the newer protocol (KIP-848); see `GroupShard.heartbeatModern`. */
  async heartbeatModern(request: HeartbeatRequest): Promise<HeartbeatResponse> {
    const memberId = request.memberId || this.#newMemberId(request.clientId);
    const shard = await this.#shardToBegin(request.groupId, Errors.GROUP_ID_NOT_FOUND);
    return await this.#slices.run(() => shard.heartbeatModern({ ...request, memberId }));
  }

  /**
   * Makes a member whose connection stays open. Its `join` adds it to the group.
   *
   * @param membership the member id is empty for a new member
   */
  async member(membership: Membership, sink: MemberSink): Promise<GroupMember> {
    const { minSessionTimeoutMs: min, maxSessionTimeoutMs: max } = this.#config;
    const { groupId, clientId, sessionTimeoutMs } = membership;
    if (sessionTimeoutMs !== undefined && (sessionTimeoutMs < min || sessionTimeoutMs > max)) {
      const detail = `a session time-out of ${sessionTimeoutMs} ms was asked for; it has to be from ${min} to ${max}`;
      throw new ApiError(Errors.INVALID_SESSION_TIMEOUT, detail);
    }
    if (!membership.subscribedTopicNames?.length && !membership.subscribedTopicRegex) {
      const detail = 'a member subscribes to topics, by name or by a regular expression';
      if (membership.memberEpoch === JOIN_EPOCH) throw new ApiError(Errors.INVALID_REQUEST, detail);
    }
    const shard = await this.#shardToBegin(named(groupId), Errors.INCONSISTENT_GROUP_PROTOCOL);
    const memberId = membership.memberId || this.#newMemberId(clientId);
    const memory = new StateAccount(this.#deps.stateBudget, 'streams', '');
    const deps = { timers: this.#deps.timers, slices: this.#slices, memory };
    return new GroupMember(shard, deps, { ...membership, memberId }, sink);
  }

  async describeModern(groupId: string): Promise<DescribedModernGroup> {
    const shard = await this.shardOf(named(groupId));
    const described = shard.describeModern(groupId);
    if (described !== undefined) return described;
    const isClassic = shard.describe(groupId).state !== 'Dead';
    const detail = `group ${groupId} ${isClassic ? 'uses the classic protocol' : 'does not exist'}`;
    throw new ApiError(Errors.GROUP_ID_NOT_FOUND, detail);
  }

  async leave(
    groupId: string,
    claims: readonly LeaveClaim[],
    caller?: Requester,
  ): Promise<readonly ProtocolError[]> {
    return await (await this.shardOf(named(groupId))).leave(groupId, claims, caller);
  }

  /** One outcome for each offset. */
  async commit(
    groupId: string,
    request: CommitRequest,
    caller?: Requester,
  ): Promise<readonly ProtocolError[]> {
    const shard = await this.shardToCommit(groupId);
    if (request.memberId !== '') return await shard.offsets.commit(groupId, request);
    const moves = movesOf(shard, groupId, request.offsets);
    const errors = await shard.offsets.commit(groupId, request);
    const changes = changesOf(moves, errors);
    if (changes.length === 0) return errors;
    const reason = `${requestText(caller)}${request.isRestore ? ', for a restore or an import' : ''}`;
    const mayBeRoutine =
      request.offsets.every(({ isOfKafka }) => isOfKafka) &&
      changes.every(({ before = -1, after }) => Number(after) > Number(before));
    shard.history.note(
      groupId,
      { kind: 'offsets-reset', subject: '', reason, changes },
      mayBeRoutine,
    );
    return errors;
  }

  shardToCommit(groupId: string): Promise<GroupShard> {
    return this.#shardToBegin(groupId, Errors.GROUP_ID_NOT_FOUND);
  }

  /**
   * The offsets at which a consumer may begin. It asks only once, so it gets none that a restore or
   * an import may still change. Of two items for a partition, the later one counts.
   */
  async stableOffsets(
    groupId: string,
    { asker, topics = [], ignoresTransactions }: StableQuery = {},
  ): Promise<readonly StableOffset[]> {
    // Before the read, as a topic may open during it.
    const image = this.#deps.image();
    const found = ignoresTransactions
      ? await this.offsets(groupId, asker)
      : await this.#afterTransactions(groupId, asker);
    const { offsets } = await this.shardOf(groupId);
    return [...found, ...offsets.listUnsettled(groupId, image, topics)];
  }

  /**
   * See `GroupOffsets.listStable`. A deposed coordinator would miss what transactions have
   * committed at the new one.
   */
  async #afterTransactions(groupId: string, asker?: OffsetsAsker): Promise<StableOffset[]> {
    this.#checkNoStandby();
    const shard = await this.shardOf(groupId);
    if (topicByName(this.#deps.image(), TRANSACTIONS_TOPIC) !== undefined) {
      const isCurrent = await this.#deps.partition(this.partitionOf(groupId))?.isCurrent();
      // The shard may have ended during the wait.
      if (isCurrent !== true || shard !== (await this.shardOf(groupId)))
        throw new ApiError(Errors.NOT_COORDINATOR);
    }
    return shard.offsets.listStable(groupId, asker);
  }

  async offsets(groupId: string, asker?: OffsetsAsker): Promise<readonly PartitionOffset[]> {
    this.#checkNoStandby();
    const { offsets } = await this.shardOf(groupId);
    if (offsets.list(groupId, asker).length === 0) await offsets.copies.reveal(groupId);
    return offsets.list(groupId, asker);
  }

  /** One outcome for each partition. */
  async deleteOffsets(
    groupId: string,
    partitions: readonly TopicPartition[],
    caller?: Requester,
  ): Promise<readonly ProtocolError[]> {
    const shard = await this.shardOf(named(groupId));
    const moves = movesOf(
      shard,
      groupId,
      partitions.map((partition) => ({ partition })),
    );
    const errors = await shard.offsets.delete(groupId, partitions);
    const [changes, reason] = [changesOf(moves, errors), requestText(caller)];
    if (changes.length > 0)
      shard.history.note(groupId, { kind: 'offsets-deleted', subject: '', reason, changes });
    return errors;
  }

  async describe(groupId: string): Promise<DescribedGroup> {
    try {
      return (await this.shardOf(groupId)).describe(groupId);
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      return unknownGroup(groupId, error.error);
    }
  }

  async delete(groupId: string, caller?: Requester): Promise<ProtocolError> {
    try {
      const { offsets, history } = await this.shardOf(groupId);
      const error = await offsets.deleteGroup(groupId);
      if (error === Errors.NONE)
        history.note(groupId, { kind: 'group-deleted', subject: '', reason: requestText(caller) });
      return error;
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      return error.error;
    }
  }

  async shardOf(groupId: string): Promise<GroupShard> {
    checkGroupId(groupId);
    return await this.#host.shardOf(groupId);
  }

  /** The shard of a partition of `__consumer_offsets`. */
  shardAt(index: number): Promise<GroupShard> {
    return this.#host.shardAt(index);
  }

  partitionOf(groupId: string): number {
    return this.#host.partitionOf(groupId);
  }

  /** All groups that this broker coordinates. */
  async list(): Promise<ListedGroup[]> {
    return (await this.#host.all()).flatMap((shard) => shard.list());
  }

  /** What `list` covers if it is called in this turn. */
  coverage(): Coverage {
    return this.#host.coverage();
  }

  /**
   * For requests that create a missing group. Kafka's clients know a queue as a share group, and a
   * group has one type.
   */
  async #shardToBegin(groupId: string, error: ProtocolError): Promise<GroupShard> {
    const shard = await this.shardOf(groupId);
    if (shard.knows(groupId)) return shard;
    shard.checkRoomFor(groupId);
    if (!this.#deps.image().queues.has(groupId)) return shard;
    const detail = `${groupId} is a queue or share group, not a consumer group; choose another name`;
    throw new ApiError(error, detail);
  }

  /**
   * Groups get their offsets with the promotion. A consumer that found none would skip or repeat
   * records. Clients retry this error.
   */
  #checkNoStandby(): void {
    if (activeStandby(this.#deps.image()) === undefined) return;
    throw new ApiError(
      Errors.COORDINATOR_LOAD_IN_PROGRESS,
      `this cluster is a standby, so it serves no groups; ${STANDBY_ADVICE}`,
    );
  }

  #newMemberId(name: string): string {
    return `${name.slice(0, MAX_NAME).toWellFormed()}-${randomId(this.#deps.random)}`;
  }

  async #createTopic(topic: NewTopic): Promise<Refusal | undefined> {
    const [created] = await this.#deps.controller.createTopics([topic], false, nodeCaller);
    return created?.error;
  }

  async #measureLag(): Promise<void> {
    const shards = this.#host.loaded
      .map(({ committed }) => committed)
      .filter(({ offsets }) => offsets.size > 0);
    const deps = { ...this.#deps, nextTurn: this.#host.nextTurn };
    this.#deps.meters.measuredLags(await largestLags(shards, this.#config.lagMaxSeries, deps));
  }

  async #expireOffsets(): Promise<void> {
    const { loaded, nextTurn } = this.#host;
    try {
      await Promise.all(loaded.map(({ offsets }) => offsets.expire(nextTurn)));
    } catch (error) {
      // If the shard has moved, its new coordinator will expire these offsets.
      if (!(error instanceof ApiError)) throw error;
    }
  }
}

const groupShards = (
  config: GroupConfig,
  deps: GroupCoordinatorDeps,
  history: GroupHistory,
): ShardKind<GroupState, GroupRecord, GroupShard> => ({
  topic: {
    name: GROUPS_TOPIC,
    keeps: 'consumer groups',
    partitionCount: config.offsetsPartitions,
    replicationFactor: config.offsetsReplicationFactor,
    segmentBytes: config.offsetsSegmentBytes,
  },
  shard: groupShard,
  stateKind: 'groups',
  commitTimeoutMs: config.commitTimeoutMs,
  open: (runtime, timers, _, memory) =>
    new GroupShard(config, runtime, memory, { ...deps, timers, history: history.open() }),
});

/** Call it before the offsets change. */
const movesOf = (
  { offsets }: GroupShard,
  groupId: string,
  wanted: readonly { readonly partition: TopicPartition; readonly offset?: number }[],
): OffsetChange[] =>
  wanted.map(({ partition, offset }) => ({
    name: partitionName(partition),
    before: offsets.committedOffset(groupId, partition)?.offset.toString(),
    after: offset?.toString(),
  }));

const changesOf = (
  moves: readonly OffsetChange[],
  errors: readonly ProtocolError[],
): OffsetChange[] =>
  moves.filter(({ before, after }, at) => errors[at] === Errors.NONE && before !== after);

function checkGroupId(groupId: string): void {
  if (groupId.length <= MAX_GROUP_ID) return;
  const detail = `a group id has at most ${MAX_GROUP_ID} characters, not ${groupId.length}`;
  throw new ApiError(Errors.INVALID_GROUP_ID, detail);
}

/** As in Kafka, the empty group id can keep offsets, for old clients, but it has no members. */
function named(groupId: string): string {
  if (groupId !== '') return groupId;
  throw new ApiError(Errors.INVALID_GROUP_ID, 'the group id is empty; give the group a name');
}
