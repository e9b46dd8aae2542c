import type { Timers } from '../../../base/env/ports.ts';
import type { TimeSlices } from '../../../base/env/time-slices.ts';
import { ApiError, Errors, type ProtocolError } from '../../../base/model/errors.ts';
import { FIXED_BYTES } from '../../../base/model/fixed-costs.ts';
import { partitionName, type TopicId, type TopicPartition } from '../../../base/model/ids.ts';
import type { StateAccount } from '../../../base/model/state-account.ts';
import { type Continuation, unfinishedText } from '../../group/copied-offsets.ts';
import type { Assignment, TopicPartitions } from '../../group/modern-assignment.ts';
import { AWAY_EPOCH, LEAVE_EPOCH } from '../../group/modern-group.ts';
import type { HeartbeatResponse } from '../../group/modern-heartbeat.ts';
import type { HeartbeatRequest } from '../../group/modern-request.ts';
import type { OffsetToCommit } from '../../group/offset-rules.ts';
import type { GroupShard } from './group-shard.ts';

/** What a member sends to join a group, or to go on after it has lost its connection. */
export interface Membership
  extends Omit<HeartbeatRequest, 'ownedPartitions' | 'serverAssignor' | 'rebalanceTimeoutMs'> {
  readonly rebalanceTimeoutMs: number;
  /** Missing for the default of the broker. */
  readonly sessionTimeoutMs: number | undefined;
  /** It reads the copy of an event store from the start, although the group has read the source. */
  readonly fromEarliest?: boolean | undefined;
  /** The partitions that the member still reads; empty for a new member. */
  readonly ownedPartitions: readonly TopicPartitions[];
}

/** A partition that a member may read. */
export interface AssignedPartition extends TopicPartition {
  readonly topicId: TopicId;
  /** The offset at which the group goes on, or -1 if it has committed none. */
  readonly committedOffset: number;
  readonly committedMetadata: string;
  readonly committedLeaderEpoch?: number;
  readonly repeatsSource?: boolean;
}

/** An update that the coordinator sends to a member. */
export interface MemberNews {
  readonly memberId: string;
  readonly memberEpoch: number;
  /** All partitions that the member may read, or null if they have not changed. */
  readonly assignment: readonly AssignedPartition[] | null;
  /** The number of assignments that were sent on this connection. */
  readonly assignmentNumber: number;
}

export interface MemberSink {
  /** The member has other partitions or another epoch now. */
  changed(news: MemberNews): void;
  /** The member was removed from the group, or its coordinator has moved. */
  failed(error: unknown): void;
}

interface GroupMemberDeps {
  readonly timers: Timers;
  readonly slices: TimeSlices;
  /** Of this member alone. */
  readonly memory: StateAccount;
}

/**
 * A member whose connection stays open, so that it hears of changes at once. The group treats it as
 * any KIP-848 member: after a change, this class sends a heartbeat in its name.
 */
export class GroupMember {
  readonly #shard: GroupShard;
  readonly #timers: Timers;
  readonly #slices: TimeSlices;
  readonly #memory: StateAccount;
  readonly #membership: Membership;
  readonly #sink: MemberSink;
  #memberEpoch: number;
  #assignmentNumber = 0;
  /** Settles when the last heartbeat is answered. */
  #lastHeartbeat: Promise<unknown> = Promise.resolve();
  #unwatch: () => void = () => {};
  /** The partitions that the group has given to the member. */
  #assignment: Assignment = new Map();
  /** The partitions that the member knows of, as topic id and index. */
  #told: ReadonlySet<string>;
  /**
   * The member gets the others later. A transaction of their last owner is about to commit their
   * offsets, their topic is closed, or they are in the copy of a store that the group has yet to finish.
   */
  #heldBack: readonly AssignedPartition[] = [];
  #unwatchOffsets: () => void = () => {};
  #isLookDue = false;
  #isClosed = false;

  constructor(
    shard: GroupShard,
    { timers, slices, memory }: GroupMemberDeps,
    membership: Membership,
    sink: MemberSink,
  ) {
    this.#shard = shard;
    this.#timers = timers;
    this.#slices = slices;
    this.#memory = memory;
    this.#membership = membership;
    this.#sink = sink;
    this.#memberEpoch = membership.memberEpoch;
    this.#told = new Set(
      membership.ownedPartitions.flatMap(({ topicId, partitions }) =>
        partitions.map((partition) => keyOf({ topicId, partition })),
      ),
    );
  }

  get groupId(): string {
    return this.#membership.groupId;
  }

  /** @throws ApiError if the member is refused */
  join(): Promise<MemberNews> {
    const { groupId, memberId, ownedPartitions, subscribedTopicNames: names } = this.#membership;
    this.#memory.charge(FIXED_BYTES.subscribedName * (names?.length ?? 0));
    this.#unwatch = this.#shard.modern.watch(groupId, memberId, {
      changed: () => this.#lookSoon(),
      replaced: () =>
        this.#fail(new ApiError(Errors.NETWORK_EXCEPTION, 'the member has opened a newer stream')),
    });
    return this.#serially(() => this.#tell(ownedPartitions, { joining: this.#membership }));
  }

  /**
   * Takes a heartbeat of the member.
   *
   * @param owned the partitions that it reads, if they have changed
   * @param assignmentNumber the assignment that `owned` follows from; 0 for the newest
   * @throws ApiError if it is not a member any more
   */
  heartbeat(owned: readonly TopicPartitions[] | null, assignmentNumber = 0): Promise<MemberNews> {
    return this.#serially(() => {
      // An outdated list lacks partitions that the member is about to read. They must not count as
      // given up.
      const isOutdated = assignmentNumber !== 0 && assignmentNumber < this.#assignmentNumber;
      return this.#tell(isOutdated ? null : owned);
    });
  }

  /** Commits offsets, by default only of partitions that the member has. One outcome for each. */
  async commit(
    all: readonly OffsetToCommit[],
    scope: 'owned' | 'any' = 'owned',
  ): Promise<readonly ProtocolError[]> {
    const { groupId, memberId, instanceId } = this.#membership;
    const { modern } = this.#shard;
    const generation = modern.epochOf(groupId, memberId) ?? this.#memberEpoch;
    // A commit that comes late must not undo those of the next member.
    const isOwned = all.map(
      ({ partition }) => scope === 'any' || modern.owns(groupId, memberId, partition),
    );
    const offsets = all.filter((_, at) => isOwned[at]);
    const claim = { memberId, instanceId, generation, offsets };
    const errors = (await this.#shard.offsets.commit(groupId, claim)).values();
    return isOwned.map((owned) => (owned ? errors.next().value! : Errors.STALE_MEMBER_EPOCH));
  }

  /**
   * Other members get its partitions at once. Those of a static member stay reserved until its
   * session ends.
   */
  async leave(): Promise<void> {
    this.close();
    const epoch = this.#membership.instanceId === null ? LEAVE_EPOCH : AWAY_EPOCH;
    await this.#shard.heartbeatModern(this.#request(null, epoch));
  }

  /** The connection has ended. The member may come back within its session. */
  close(): void {
    this.#isClosed = true;
    this.#memory.charge(0);
    this.#unwatch();
    this.#unwatchOffsets();
  }

  /** Runs one heartbeat at a time, so that a newer assignment never overtakes an older one. */
  #serially<T>(heartbeat: () => Promise<T>): Promise<T> {
    const result = this.#lastHeartbeat.then(() =>
      this.#slices.run(() => {
        if (this.#isClosed)
          throw new ApiError(Errors.NETWORK_EXCEPTION, 'the connection has ended');
        return heartbeat();
      }),
    );
    this.#lastHeartbeat = result.catch(() => {});
    return result;
  }

  #fail(error: unknown): void {
    if (this.#isClosed) return;
    this.close();
    this.#sink.failed(error);
  }

  async #tell(
    owned: readonly TopicPartitions[] | null,
    { joining, isLook = false }: { joining?: Membership; isLook?: boolean } = {},
  ): Promise<MemberNews> {
    const { groupId, memberId } = this.#membership;
    const known = joining === undefined ? this.#shard.modern.epochOf(groupId, memberId) : undefined;
    const request = this.#request(owned, known ?? this.#memberEpoch, joining);
    const told = await this.#shard.heartbeatModern(request, { isLook });
    this.#memberEpoch = told.memberEpoch;
    try {
      return this.#newsOf(told);
    } catch (error) {
      // A refused member must not keep its partitions for a session, nor prevent a reset.
      this.#unwatch();
      await this.#shard.heartbeatModern(this.#request(null, LEAVE_EPOCH));
      throw error;
    }
  }

  #newsOf({ memberId, memberEpoch, assignment }: HeartbeatResponse): MemberNews {
    const isChanged = assignment !== null || this.#hasReleased();
    if (isChanged) this.#assignmentNumber++;
    this.#assignment = assignment ?? this.#assignment;
    const assignmentNumber = this.#assignmentNumber;
    return {
      memberId,
      memberEpoch,
      assignmentNumber,
      assignment: isChanged ? this.#toTell() : null,
    };
  }

  #toTell(): AssignedPartition[] {
    const { offsets } = this.#shard;
    const inCopy = memoized((topic) =>
      offsets.copies[this.#membership.fromEarliest ? 'find' : 'begin'](this.groupId, topic),
    );
    const { told = [], heldBack = [] } = Object.groupBy(
      this.#partitionsOf(this.#assignment),
      (each) =>
        !this.#told.has(keyOf(each)) && this.#mustWait(each, inCopy) ? 'heldBack' : 'told',
    );
    [this.#told, this.#heldBack] = [new Set(told.map(keyOf)), heldBack];
    this.#unwatchOffsets();
    if (heldBack.length > 0 && !this.#isClosed) {
      this.#unwatchOffsets = offsets.onCommitted(() => {
        if (this.#hasReleased()) this.#lookSoon();
      });
    }
    const added = new Set(offsets.beginAdded(this.groupId).map(partitionName));
    return told.map((each) => {
      if (added.has(partitionName(each))) return { ...each, committedOffset: 0 };
      return each.committedOffset < 0 ? this.#placed(each, inCopy) : each;
    });
  }

  #mustWait(partition: AssignedPartition, inCopy: CopyLookup): boolean {
    const { offsets } = this.#shard;
    if (offsets.isPending(this.groupId, partition) || offsets.isClosed(partition.topic))
      return true;
    if (partition.committedOffset >= 0 || this.#membership.fromEarliest) return false;
    return inCopy(partition.topic)?.kind === 'waiting';
  }

  /** Places a partition without an offset. Throws `ApiError` if the group must not begin there. */
  #placed(assigned: AssignedPartition, inCopy: CopyLookup): AssignedPartition {
    const { topic, partition } = assigned;
    const found = inCopy(topic);
    if (found && this.#membership.fromEarliest) return { ...assigned, repeatsSource: true };
    if (found?.kind === 'unfinished')
      throw new ApiError(
        Errors.POLICY_VIOLATION,
        unfinishedText(this.groupId, topic, found.source),
      );
    if (found?.kind !== 'finished') return assigned;
    return { ...assigned, committedOffset: found.offsets[partition]! };
  }

  #hasReleased(): boolean {
    if (this.#heldBack.length === 0) return false;
    const inCopy = memoized((topic) => this.#shard.offsets.copies.find(this.groupId, topic));
    return this.#heldBack.some((each) => !this.#mustWait(each, inCopy));
  }

  #partitionsOf(assignment: Assignment): AssignedPartition[] {
    const { groupId } = this.#membership;
    return [...assignment].flatMap(([topicId, partitions]) => {
      const topic = this.#shard.topicName(topicId);
      // The topic was deleted a moment ago. The group will get a new assignment.
      if (topic === undefined) return [];
      return partitions.map((partition) => {
        const {
          offset = -1,
          metadata = '',
          leaderEpoch = -1,
          hasOwnEpoch,
        } = this.#shard.offsets.committedOffset(groupId, { topic, partition }) ?? {};
        return {
          topic,
          topicId,
          partition,
          committedOffset: offset,
          committedMetadata: metadata,
          ...(hasOwnEpoch && { committedLeaderEpoch: leaderEpoch }),
        };
      });
    });
  }

  #request(
    ownedPartitions: readonly TopicPartitions[] | null,
    memberEpoch: number,
    joining?: Membership,
  ): HeartbeatRequest {
    const { groupId, memberId, instanceId, clientId, clientHost, caller } = this.#membership;
    return {
      groupId,
      memberId,
      memberEpoch,
      instanceId,
      clientId,
      clientHost,
      ownedPartitions,
      caller,
      rackId: joining?.rackId ?? null,
      rebalanceTimeoutMs: joining?.rebalanceTimeoutMs ?? null,
      subscribedTopicNames: joining?.subscribedTopicNames ?? null,
      subscribedTopicRegex: joining?.subscribedTopicRegex ?? null,
      serverAssignor: null,
      sessionTimeoutMs: joining?.sessionTimeoutMs,
      takesOverInstance:
        instanceId !== null && this.#shard.modern.isDisconnected(groupId, instanceId),
    };
  }

  /** The member gets one message for all changes of a turn. */
  #lookSoon(): void {
    if (this.#isLookDue || this.#isClosed) return;
    this.#isLookDue = true;
    this.#timers.nextTurn(() => {
      this.#serially(() => this.#look()).catch((error: unknown) => this.#fail(error));
    });
  }

  async #look(): Promise<void> {
    this.#isLookDue = false;
    const before = this.#memberEpoch;
    const news = await this.#tell(null, { isLook: true });
    // A member that reconnects with an old epoch is fenced, so a new epoch alone is news, too.
    const isNews = news.assignment !== null || news.memberEpoch !== before;
    if (isNews && !this.#isClosed) this.#sink.changed(news);
  }
}

type CopyLookup = (topic: string) => Continuation | undefined;

function memoized(find: CopyLookup): CopyLookup {
  const known = new Map<string, Continuation | undefined>();
  return (topic) => (known.has(topic) ? known : known.set(topic, find(topic))).get(topic);
}

const keyOf = ({
  topicId,
  partition,
}: {
  readonly topicId: TopicId;
  readonly partition: number;
}): string => `${topicId} ${partition}`;
