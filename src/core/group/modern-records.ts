import type { MemberProtocol } from './classic-messages.ts';
import type { Assignment, AssignmentEpochs } from './modern-assignment.ts';

/** The details that a member sends about itself. */
export interface MemberMetadata {
  /** Null for a dynamic member. */
  readonly instanceId: string | null;
  readonly rackId: string | null;
  readonly clientId: string;
  readonly clientHost: string;
  /** Sorted, without repetitions. */
  readonly subscribedTopicNames: readonly string[];
  readonly subscribedTopicRegex: string | null;
  /** How long the member may take to give up partitions. */
  readonly rebalanceTimeoutMs: number;
  /** The assignor that the member prefers; null for no preference. */
  readonly serverAssignor: string | null;
  /** How long the member may be silent; missing for the default of the broker. */
  readonly sessionTimeoutMs?: number | undefined;
  /** Only for a member that speaks the classic protocol. */
  readonly classic?: ClassicMetadata | undefined;
}

/** The details that a classic member of a modern group sent in its JoinGroup request. */
export interface ClassicMetadata {
  readonly sessionTimeoutMs: number;
  readonly protocols: readonly MemberProtocol[];
}

/**
 * How far a member is on its way to its target. `unrevoked`: it still has to give up partitions.
 * `unreleased`: it waits for partitions that other members have not given up yet.
 */
export type MemberState = 'stable' | 'unrevoked' | 'unreleased';

/** The partitions that a member may read now. */
export interface MemberAssignment {
  /** The target that the member has reached; -2 while a static member is away. */
  readonly memberEpoch: number;
  /** The previous epoch, which the member sends if it has missed a response. */
  readonly previousMemberEpoch: number;
  readonly state: MemberState;
  readonly assigned: Assignment;
  /** The member must give up these partitions, and has not confirmed that yet. */
  readonly pendingRevocation: Assignment;
  /** Covers assigned and revoked partitions. A missing entry means the member epoch. */
  readonly assignmentEpochs?: AssignmentEpochs | undefined;
}

/** The topics that a regular expression matched. */
export interface ResolvedExpression {
  /** Sorted. */
  readonly topics: readonly string[];
  /** The version of the metadata that it was matched against. */
  readonly version: number;
  readonly timestamp: number;
}

/** A modern group (KIP-848) writes the same records as Kafka does. A null value is a tombstone. */
export type ModernRecord =
  | {
      readonly type: 'modern-group';
      readonly groupId: string;
      readonly value: {
        readonly epoch: number;
        /** Changes with the topics that the group reads (`hashOfTopics`). */
        readonly metadataHash: bigint;
        /** In ms since 1970. The offsets of a group without members expire from here on. */
        readonly changedMs: number;
      } | null;
    }
  | {
      readonly type: 'modern-member';
      readonly groupId: string;
      readonly memberId: string;
      readonly value: MemberMetadata | null;
    }
  | {
      readonly type: 'target-epoch';
      readonly groupId: string;
      /** The group epoch for which the targets were computed. */
      readonly value: number | null;
    }
  | {
      readonly type: 'member-target';
      readonly groupId: string;
      readonly memberId: string;
      readonly value: Assignment | null;
    }
  | {
      readonly type: 'member-assignment';
      readonly groupId: string;
      readonly memberId: string;
      readonly value: MemberAssignment | null;
    }
  | {
      readonly type: 'subscription-expression';
      readonly groupId: string;
      readonly expression: string;
      readonly value: ResolvedExpression | null;
    };
