import type { Timer } from '../../env/ports.ts';
import { ClassicGroup } from '../../group/classic-group.ts';
import {
  type DescribedGroup,
  type JoinAnswer,
  type JoinRequest,
  type MemberClaim,
  refusedJoin,
  refusedSync,
  type SyncAnswer,
  type SyncRequest,
  unknownGroup,
} from '../../group/classic-messages.ts';
import { CONSUMER_PROTOCOL } from '../../group/consumer-protocol.ts';
import type { GroupRecord } from '../../group/group-records.ts';
import {
  type GroupState,
  groupIds,
  isKnownGroup,
  offsetsOf,
  type PartitionOffset,
} from '../../group/group-state.ts';
import { JOIN_EPOCH } from '../../group/modern-group.ts';
import type { HeartbeatResponse } from '../../group/modern-heartbeat.ts';
import {
  checkCommit,
  checkFetch,
  type DescribedModernGroup,
  describe,
  stateOf,
} from '../../group/modern-queries.ts';
import type { HeartbeatRequest } from '../../group/modern-request.ts';
import { deleteGroup } from '../../group/modern-upkeep.ts';
import {
  commitOffsets,
  expireGroup,
  hasMembers,
  isCurrent,
  type OffsetToCommit,
  readsTopic,
  simpleGroup,
  withoutGroup,
  withoutOffset,
} from '../../group/offset-rules.ts';
import { topicByName } from '../../metadata/image.ts';
import { ApiError, Errors, type ProtocolError } from '../../model/errors.ts';
import { partitionName, type TopicId, type TopicPartition } from '../../model/ids.ts';
import type { GroupConfig } from './group-config.ts';
import type { GroupRuntime, GroupShardParts } from './group-runtime.ts';
import { type HeartbeatOrigin, ModernMembers } from './modern-members.ts';

/** A commit of offsets by a member, or by a tool: then the claim is empty and the generation -1. */
export interface CommitRequest extends MemberClaim {
  readonly generation: number;
  readonly offsets: readonly OffsetToCommit[];
}

/** A member of a modern group that asks for offsets. A tool has no id and epoch -1. */
export interface OffsetsAsker {
  readonly memberId: string | null;
  readonly memberEpoch: number;
}

/** A group in a list. */
export interface ListedGroup {
  readonly groupId: string;
  readonly protocolType: string;
  readonly state: string;
  /** By which protocol its members share their work. */
  readonly type: 'classic' | 'consumer';
}

/** A group with members, and the timer for those who are silent. */
interface Active {
  readonly group: ClassicGroup;
  timer: Timer | undefined;
  /** When the timer fires. */
  timerMs: number;
  /** Since when members wait for their part; null while all have it. */
  unsettledSinceMs: number | null;
}

/** So many records go into one entry of the log, which has room for them however long their names are. */
const DELETIONS_AT_A_TIME = 100;

/**
 * The groups of one partition of `__consumer_offsets`, for as long as this broker coordinates them.
 *
 * Offsets and what a group has agreed on are in the log. Pending joins and heartbeat times are only in memory:
 * a new coordinator gives all members a new session.
 */
export class GroupShard {
  readonly #config: GroupConfig;
  readonly #runtime: GroupRuntime;
  readonly #parts: GroupShardParts;
  readonly #active = new Map<string, Active>();
  /** Members of groups by the newer protocol. */
  readonly modern: ModernMembers;
  #isEnded = false;

  constructor(config: GroupConfig, runtime: GroupRuntime, parts: GroupShardParts) {
    this.#config = config;
    this.#runtime = runtime;
    this.#parts = parts;
    // Members that have died meanwhile must be found out without anybody asking.
    for (const [groupId, { members }] of runtime.latest.classic) {
      if (members.length > 0) this.#activate(groupId);
    }
    this.modern = new ModernMembers(config, runtime, parts);
  }

  /** Members wait no longer: this broker does not coordinate them any more. */
  end(): void {
    this.#isEnded = true;
    for (const { group, timer } of this.#active.values()) {
      timer?.cancel();
      group.abandon(Errors.NOT_COORDINATOR, this.#nowMs);
    }
    this.#active.clear();
    this.modern.end();
  }

  join(groupId: string, request: JoinRequest): Promise<JoinAnswer> {
    const refused = (error: ProtocolError): JoinAnswer => refusedJoin(error, request.memberId);
    if (request.memberId !== '' && !this.#knows(groupId)) {
      return Promise.resolve(refused(Errors.UNKNOWN_MEMBER_ID));
    }
    const modern = this.#runtime.latest.modern.get(groupId);
    if (modern !== undefined) {
      if (modern.members.size > 0)
        return orRefused(this.modern.joinClassic(modern, request), refused);
      try {
        this.#runtime.append(deleteGroup(modern));
      } catch (error) {
        return Promise.resolve(refused(errorOf(error)));
      }
    }
    return this.#ask(groupId, refused, (group, reply) => group.join(request, this.#nowMs, reply));
  }

  sync(groupId: string, request: SyncRequest): Promise<SyncAnswer> {
    const modern = this.#runtime.latest.modern.get(groupId);
    if (modern !== undefined)
      return orRefused(this.modern.syncClassic(modern, request), refusedSync);
    if (!this.#knows(groupId)) return Promise.resolve(refusedSync(Errors.UNKNOWN_MEMBER_ID));
    return this.#ask(groupId, refusedSync, (group, reply) =>
      group.sync(request, this.#nowMs, reply),
    );
  }

  heartbeat(groupId: string, claim: MemberClaim, generation: number): Promise<ProtocolError> {
    this.modern.downgrade(groupId);
    const modern = this.#runtime.latest.modern.get(groupId);
    if (modern !== undefined)
      return this.modern.heartbeatClassic(modern, claim, generation).catch(errorOf);
    if (!this.#knows(groupId)) return Promise.resolve(Errors.UNKNOWN_MEMBER_ID);
    return this.#ask(
      groupId,
      (error) => error,
      (group, reply) => reply(group.heartbeat(claim, generation, this.#nowMs)),
    );
  }

  leave(groupId: string, claims: readonly MemberClaim[]): Promise<readonly ProtocolError[]> {
    const refused = (error: ProtocolError): readonly ProtocolError[] => claims.map(() => error);
    const modern = this.#runtime.latest.modern.get(groupId);
    if (modern !== undefined) return orRefused(this.modern.leaveClassic(modern, claims), refused);
    if (!this.#knows(groupId)) return Promise.resolve(refused(Errors.UNKNOWN_MEMBER_ID));
    return this.#ask(groupId, refused, (group, reply) => reply(group.leave(claims, this.#nowMs)));
  }

  /**
   * A heartbeat by the newer protocol.
   *
   * @throws ApiError if the member is refused, or has to join again
   */
  heartbeatModern(request: HeartbeatRequest, origin?: HeartbeatOrigin): Promise<HeartbeatResponse> {
    const { groupId, memberEpoch } = request;
    const classic = this.#active.get(groupId)?.group;
    if (memberEpoch === JOIN_EPOCH && classic?.state.endsWith('Rebalance')) {
      // Nobody knows yet who reads what. All clients try again after this error.
      const detail = `the classic members of group ${groupId} are rebalancing; try again`;
      return Promise.reject(new ApiError(Errors.COORDINATOR_LOAD_IN_PROGRESS, detail));
    }
    const answer = this.modern.heartbeat(request, origin);
    if (this.#runtime.latest.modern.has(groupId)) this.#forget(groupId);
    return answer.catch(rethrow);
  }

  /** One outcome for each offset. */
  async commit(groupId: string, request: CommitRequest): Promise<readonly ProtocolError[]> {
    const { offsets } = request;
    const error = this.#checkCommit(groupId, request);
    if (error !== Errors.NONE) return offsets.map(() => error);
    const beganMs = this.#nowMs;
    try {
      return await this.#runtime.write((state) => {
        const nowMs = this.#parts.clock.wallMs();
        const { records, errors } = commitOffsets(
          groupId,
          offsets,
          this.#parts.image(),
          this.#config.maxMetadataBytes,
          nowMs,
        );
        const isNew = records.length > 0 && !isKnownGroup(state, groupId);
        return {
          records: isNew ? [simpleGroup(groupId, nowMs), ...records] : records,
          response: errors,
        };
      });
    } catch (error) {
      const failed = errorOf(error);
      return offsets.map(() => failed);
    } finally {
      this.#parts.meters.committed(this.#nowMs - beganMs);
      this.#settle(groupId);
    }
  }

  #checkCommit(groupId: string, request: CommitRequest): ProtocolError {
    const { memberId, generation, offsets } = request;
    const modern = this.#runtime.latest.modern.get(groupId);
    if (modern !== undefined) {
      const image = this.#parts.image();
      // Unknown partitions get an error of their own.
      const known = offsets.flatMap(({ partition: { topic: name, partition } }) => {
        const topic = topicByName(image, name);
        return topic?.partitions[partition]
          ? { topicId: topic.topicId, partitions: [partition] }
          : [];
      });
      try {
        checkCommit(modern, memberId, generation, known);
        return Errors.NONE;
      } catch (error) {
        return errorOf(error);
      }
    }
    if (!this.#knows(groupId)) return generation < 0 ? Errors.NONE : Errors.ILLEGAL_GENERATION;
    return this.#activate(groupId).group.checkCommit(request, generation, this.#nowMs);
  }

  /** The offsets that a group has committed for topics that still exist. */
  offsets(groupId: string, asker?: OffsetsAsker): PartitionOffset[] {
    const modern = this.#runtime.latest.modern.get(groupId);
    if (modern && asker) checkFetch(modern, asker.memberId, asker.memberEpoch);
    const image = this.#parts.image();
    return [...offsetsOf(this.#runtime.committed, groupId).values()].filter((each) =>
      isCurrent(image, each),
    );
  }

  committedOffset(groupId: string, partition: TopicPartition): PartitionOffset | undefined {
    const known = offsetsOf(this.#runtime.committed, groupId).get(partitionName(partition));
    return known !== undefined && isCurrent(this.#parts.image(), known) ? known : undefined;
  }

  topicName(topicId: TopicId): string | undefined {
    return this.#parts.image().topics.get(topicId)?.name;
  }

  /** Deletes offsets of topics that no member reads. One outcome for each partition. */
  deleteOffsets(groupId: string, partitions: readonly TopicPartition[]): Promise<ProtocolError[]> {
    return this.#runtime
      .write((state) => {
        if (!isKnownGroup(state, groupId)) throw new ApiError(Errors.GROUP_ID_NOT_FOUND);
        const isRead = readsTopic(state, groupId);
        const deleted = partitions.filter(({ topic }) => !isRead(topic));
        return {
          records: deleted.map((partition) => withoutOffset(groupId, partition)),
          response: partitions.map(({ topic }) =>
            isRead(topic) ? Errors.GROUP_SUBSCRIBED_TO_TOPIC : Errors.NONE,
          ),
        };
      })
      .catch(rethrow);
  }

  /** Deletes a group without members, with its offsets. */
  async delete(groupId: string): Promise<ProtocolError> {
    if (!this.#knows(groupId)) return Errors.GROUP_ID_NOT_FOUND;
    try {
      await this.#delete((state) => {
        // A member may also join between two entries of the deletion.
        const isJoined = this.#active.get(groupId)?.group.isAbandoned === false;
        if (isJoined || hasMembers(state, groupId)) throw new ApiError(Errors.NON_EMPTY_GROUP);
        return withoutGroup(state, groupId);
      });
      return Errors.NONE;
    } catch (error) {
      return errorOf(error);
    }
  }

  describe(groupId: string): DescribedGroup {
    if (!this.#knows(groupId) || this.#runtime.latest.modern.has(groupId)) {
      return unknownGroup(groupId);
    }
    const described = this.#activate(groupId).group.describe();
    this.#settle(groupId);
    return described;
  }

  /** Undefined if the group is none by the newer protocol. */
  describeModern(groupId: string): DescribedModernGroup | undefined {
    const group = this.#runtime.committed.modern.get(groupId);
    return group && describe(group, 'uniform');
  }

  list(): ListedGroup[] {
    const { committed } = this.#runtime;
    const { classic, modern } = committed;
    return [...new Set([...groupIds(committed), ...this.#active.keys()])].map((groupId) => {
      const consumers = modern.get(groupId);
      if (consumers !== undefined) {
        return {
          groupId,
          protocolType: CONSUMER_PROTOCOL,
          state: stateOf(consumers),
          type: 'consumer',
        };
      }
      const group = this.#active.get(groupId)?.group;
      const protocolType = group?.protocolType ?? classic.get(groupId)?.protocolType ?? '';
      return { groupId, protocolType, state: group?.state ?? 'Empty', type: 'classic' };
    });
  }

  /**
   * Deletes what has expired.
   *
   * @param nextTurn resolves when it is the turn of the next group: to look at all at once would stop everything else
   */
  async expireOffsets(nextTurn: () => Promise<void>): Promise<void> {
    const retentionMs = this.#config.retentionMinutes * 60_000;
    for (const groupId of groupIds(this.#runtime.latest)) {
      await nextTurn();
      if (this.#isEnded) return;
      // Somebody is about to join it.
      if (this.#active.get(groupId)?.group.isEmpty) continue;
      await this.#delete((state) => {
        const { clock, image } = this.#parts;
        return expireGroup(state, groupId, image(), retentionMs, clock.wallMs());
      });
    }
  }

  /** Writes deletions in entries of bounded size, until there are none left. */
  async #delete(deletions: (state: GroupState) => readonly GroupRecord[]): Promise<void> {
    for (let isDone = false; !isDone; ) {
      isDone = await this.#runtime.write((state) => {
        const records = deletions(state);
        const isLast = records.length <= DELETIONS_AT_A_TIME;
        return { records: records.slice(0, DELETIONS_AT_A_TIME), response: isLast };
      });
    }
  }

  get #nowMs(): number {
    return this.#parts.clock.monotonicMs();
  }

  #knows(groupId: string): boolean {
    return this.#active.has(groupId) || isKnownGroup(this.#runtime.latest, groupId);
  }

  /**
   * Asks a group. The answer leaves when all is committed that was stored before it. If the log refuses what the group wants
   * to store, all its members start again from what is there.
   */
  async #ask<Answer>(
    groupId: string,
    refused: (error: ProtocolError) => Answer,
    question: (group: ClassicGroup, reply: (answer: Answer) => void) => void,
  ): Promise<Answer> {
    const { promise, resolve } = Promise.withResolvers<Answer>();
    const reply = (answer: Answer): void =>
      resolve(
        this.#runtime.whenLatest().then(
          () => answer,
          (error: unknown) => refused(errorOf(error)),
        ),
      );
    this.#guarded(
      groupId,
      (group) => question(group, reply),
      (error) => resolve(refused(error)),
    );
    return await promise;
  }

  #guarded(
    groupId: string,
    change: (group: ClassicGroup) => void,
    onFailure: (error: ProtocolError) => void,
  ): void {
    const active = this.#activate(groupId);
    try {
      change(active.group);
      this.#settle(groupId);
    } catch (thrown) {
      this.#forget(groupId);
      const error = errorOf(thrown);
      active.group.abandon(error, this.#nowMs);
      onFailure(error);
      // The stored members need their timers, also if none of them ever asks again.
      if (this.#runtime.latest.classic.get(groupId)?.members.length) this.#activate(groupId);
    }
  }

  #activate(groupId: string): Active {
    const known = this.#active.get(groupId);
    if (known !== undefined) return known;
    const { latest } = this.#runtime;
    const group = new ClassicGroup(
      groupId,
      this.#config,
      (stored) => {
        const changedMs = this.#parts.clock.wallMs();
        const record = { type: 'classic-group', groupId, group: { ...stored, changedMs } } as const;
        this.#runtime.append([record]);
      },
      latest.classic.get(groupId) ?? null,
      this.#nowMs,
    );
    const active: Active = {
      group,
      timer: undefined,
      timerMs: Number.POSITIVE_INFINITY,
      unsettledSinceMs: null,
    };
    this.#active.set(groupId, active);
    this.#arm(groupId, active);
    return active;
  }

  #forget(groupId: string): void {
    this.#active.get(groupId)?.timer?.cancel();
    this.#active.delete(groupId);
  }

  /** After each change of a group: it may have ended, or need its timer earlier. */
  #settle(groupId: string): void {
    const active = this.#active.get(groupId);
    if (active === undefined) return;
    this.#measure(active);
    if (active.group.isAbandoned) this.#forget(groupId);
    else this.#arm(groupId, active);
  }

  #measure(active: Active): void {
    const { state } = active.group;
    if (state.endsWith('Rebalance')) active.unsettledSinceMs ??= this.#nowMs;
    else if (active.unsettledSinceMs !== null) {
      if (state === 'Stable') this.#parts.meters.rebalanced(this.#nowMs - active.unsettledSinceMs);
      active.unsettledSinceMs = null;
    }
  }

  /** A timer that fires too early does no harm: heartbeats need not move it. */
  #arm(groupId: string, active: Active): void {
    const { deadlineMs } = active.group;
    if (deadlineMs >= active.timerMs || this.#isEnded) return;
    active.timer?.cancel();
    active.timerMs = deadlineMs;
    active.timer = this.#parts.timers.after(Math.max(0, deadlineMs - this.#nowMs), () => {
      active.timerMs = Number.POSITIVE_INFINITY;
      this.#guarded(
        groupId,
        (group) => group.expire(this.#nowMs),
        () => {},
      );
    });
  }
}

const orRefused = <Answer>(
  answer: Promise<Answer>,
  refused: (error: ProtocolError) => Answer,
): Promise<Answer> => answer.catch((error: unknown) => refused(errorOf(error)));

function rethrow(thrown: unknown): never {
  const error = errorOf(thrown);
  const given = thrown as ApiError;
  throw error === given.error ? given : new ApiError(error, given.message);
}

/** The error that members get when the log of the groups refuses a write. */
function errorOf(error: unknown): ProtocolError {
  if (!(error instanceof ApiError)) throw error;
  switch (error.error) {
    case Errors.NOT_LEADER_OR_FOLLOWER:
    case Errors.FENCED_LEADER_EPOCH:
    case Errors.KAFKA_STORAGE_ERROR:
      return Errors.NOT_COORDINATOR;
    case Errors.NOT_ENOUGH_REPLICAS:
    case Errors.REQUEST_TIMED_OUT:
    case Errors.DISK_FULL:
    case Errors.BROKER_OVERLOADED:
      return Errors.COORDINATOR_NOT_AVAILABLE;
    default:
      return error.error;
  }
}
