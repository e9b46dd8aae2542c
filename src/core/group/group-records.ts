import type { ProducerId, TopicId, TopicPartition } from '../../base/model/ids.ts';
import type { TransactionMarker } from '../records/control-batch.ts';
import type { ModernRecord } from './modern-records.ts';

/** How far a group has read a partition. */
export interface CommittedOffset {
  /** The record to go on with: one past the last that was processed. */
  readonly offset: number;
  /** The leader epoch of the last processed record; -1 if the member sent none. */
  readonly leaderEpoch: number;
  /** Whatever the member has stored with the offset. */
  readonly metadata: string;
  /** When it was committed, in ms since 1970. */
  readonly committedMs: number;
  /** When it expires, if the commit asked for a retention time of its own. */
  readonly expiresMs?: number | undefined;
  /** A Kafka client has committed it, which may store none for a partition that it has not read. */
  readonly isOfKafka?: true | undefined;
  /**
   * The leader epoch came through Varve's API. Nothing checks that of a Kafka client, and one too low
   * would rewind the group. `isOfKafka` cannot tell, as old offsets lack it.
   */
  readonly hasOwnEpoch?: true | undefined;
  /** The id of the topic that was read: a recreated topic has no offsets. Null if unknown. */
  readonly topicId: TopicId | null;
}

/** A member of a classic group, as the log keeps it. */
export interface StoredMember {
  readonly memberId: string;
  /** Null for a dynamic member. */
  readonly instanceId: string | null;
  readonly clientId: string;
  readonly clientHost: string;
  readonly rebalanceTimeoutMs: number;
  readonly sessionTimeoutMs: number;
  /** The member's metadata for the chosen protocol. */
  readonly subscription: Uint8Array;
  /** Empty until the leader of the group has assigned something. */
  readonly assignment: Uint8Array;
}

/** A classic group, as the log keeps it. */
export interface StoredGroup {
  /** `consumer`, or another user of the protocol; empty if the group only has offsets. */
  readonly protocolType: string;
  readonly generation: number;
  readonly protocol: string | null;
  readonly leaderId: string | null;
  /** When the group came into this state, in ms since 1970. */
  readonly changedMs: number;
  readonly members: readonly StoredMember[];
}

/** A record in the log of groups. A null value is a tombstone. */
export type GroupRecord =
  | {
      readonly type: 'offset';
      readonly groupId: string;
      readonly partition: TopicPartition;
      readonly committed: CommittedOffset | null;
      /** Set for an offset that is pending until the transaction of this producer ends. */
      readonly producer?:
        | { readonly producerId: ProducerId; readonly producerEpoch: number }
        | undefined;
    }
  | { readonly type: 'marker'; readonly marker: TransactionMarker }
  | {
      readonly type: 'classic-group';
      readonly groupId: string;
      readonly group: StoredGroup | null;
    }
  | ModernRecord;
