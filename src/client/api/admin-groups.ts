import type { TopicPartition } from '../../base/model/ids.ts';
import type { VarveError } from '../errors.ts';
import type { EventChange } from './admin-cluster.ts';
import type { CallOptions, Outcome, ValidateOption } from './calls.ts';
import type { StartPosition, TopicChoice } from './consumer.ts';

/** A consumer group in a list. */
export interface GroupListing {
  /** What its members give as `group`. */
  readonly groupId: string;
  /** Kafka's name of its state, such as `Stable`, or `Empty` without members. */
  readonly state: string;
  /** `consumer`, or `classic` for members that use Kafka's older protocol. */
  readonly type: string;
  /** Node id of the broker that coordinates it. */
  readonly coordinatorId: number;
}

/** A consumer in a group. */
export interface GroupMember {
  /** Names the member within its group. */
  readonly memberId: string;
  /** The id of a static member; empty for none. */
  readonly instanceId: string;
  /** The name that the member's application gives itself. */
  readonly clientId: string;
  /** The member's address. */
  readonly host: string;
  /** The partitions that the member reads. */
  readonly partitions: readonly TopicPartition[];
}

/** How far a group has read a partition. */
export interface GroupPartition extends TopicPartition {
  /** Offset of the next record to process; -1 if the group has committed none. */
  readonly offset: number;
  /** The end offset of the partition; -1 if its leader does not respond. */
  readonly endOffset: number;
  /** Committed records that the log still has from `offset` on, or all without one; -1 if unknown. */
  readonly lag: number;
  /** Text that was stored with the offset. */
  readonly metadata: string;
  /** When it was committed, in ms since 1970; -1 if nothing is. */
  readonly committedMs: number;
  /** The member that reads the partition; empty for none. */
  readonly memberId: string;
}

/** A consumer group with its members and offsets. */
export interface GroupDescription extends Omit<GroupListing, 'coordinatorId'> {
  /** Empty while nobody reads. */
  readonly members: readonly GroupMember[];
  /**
   * The partitions that a member reads or that have a committed offset, and the others of their
   * topics that have records. Sorted by topic and index.
   */
  readonly partitions: readonly GroupPartition[];
  /** Set if all its offsets are of deleted topics. */
  readonly hasHiddenOffsets?: true;
  /** Set by `withEvents`, unless the coordinator is older than 0.6.0. */
  readonly history?: GroupHistory;
}

/** What the coordinator remembers of a group. Its log has what came before. */
export interface GroupHistory {
  /** It knows nothing of the time before, in ms since 1970. */
  readonly sinceMs: number;
  /** The oldest first. */
  readonly events: readonly GroupEvent[];
}

/** Something that has happened to a group. */
export interface GroupEvent {
  /** In ms since 1970. */
  readonly timeMs: number;
  /**
   * `member-joined`, `member-rejoined`, `member-left`, `member-expired`, `rebalance-began`,
   * `rebalance-ended`, `offsets-reset`, `offsets-deleted`, `group-deleted` or `partitions-added`.
   * More kinds may be added.
   */
  readonly kind: string;
  /** The id of the member, or the name of the topic. Empty for other kinds. */
  readonly subject: string;
  /** How many offsets it concerns; 1 for other kinds. */
  readonly count: number;
  /** The first few changes, without those of topics that the caller may not describe. */
  readonly changes: readonly EventChange[];
  /** Its cause, or who has asked for it. */
  readonly reason: string;
}

/** The result of `listGroups`. */
export interface GroupList {
  /** Sorted by id. */
  readonly groups: readonly GroupListing[];
  /** One for each broker that did not respond: the groups that it coordinates are missing. */
  readonly errors: readonly VarveError[];
}

/** Where a group or a queue is to go on. */
export interface Position {
  /** The name of the topic. */
  readonly topic: string;
  /** All partitions of the topic if it is missing. */
  readonly partition?: number;
  /** The position of the next record to process. */
  readonly to: StartPosition;
}

/** A new position for a group. */
export interface OffsetReset extends Position {
  /** Text to store with the offset. */
  readonly metadata?: string;
}

/** The offset that a group has from now on. */
export interface ResetOffset extends TopicPartition {
  /** The offset of the next record to process. */
  readonly offset: number;
  /** The offset before the reset; -1 for none. */
  readonly previousOffset: number;
}

/** The methods of `Admin` for consumer groups. */
export interface GroupMethods {
  /** The consumer groups of all brokers that answer. Fails if none does. */
  listGroups(options?: CallOptions): Promise<GroupList>;

  /**
   * A consumer group with its members, assignments and offsets. Fails with GROUP_ID_NOT_FOUND if
   * there is none.
   *
   * @param options `withEvents` adds its recent joins, expiries, rebalances and resets
   */
  describeGroup(
    groupId: string,
    options?: CallOptions & { readonly withEvents?: boolean },
  ): Promise<GroupDescription>;

  /**
   * Sets the offsets of a consumer group without members. Creates the group if it does not exist.
   * Fails with NON_EMPTY_GROUP while it has members. The group of a database projection is refused:
   * use `Client.rewindProjection`.
   *
   * @param options with `validateOnly` nothing is changed
   */
  resetGroupOffsets(
    groupId: string,
    resets: readonly OffsetReset[],
    options?: CallOptions & ValidateOption,
  ): Promise<Outcome<ResetOffset>[]>;

  /** Deletes a group's committed offsets, in topics that no member reads. */
  deleteGroupOffsets(
    groupId: string,
    partitions: readonly TopicChoice[],
    options?: CallOptions,
  ): Promise<Outcome<TopicPartition>[]>;

  /**
   * Deletes a consumer group without members, with all that it has committed. Fails with
   * NON_EMPTY_GROUP or GROUP_ID_NOT_FOUND.
   */
  deleteGroup(groupId: string, options?: CallOptions): Promise<void>;
}
