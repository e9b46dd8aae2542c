import { Errors, type ProtocolError } from '../model/errors.ts';

/** A way to assign partitions that a member supports, and what it says under it. */
export interface MemberProtocol {
  readonly name: string;
  readonly metadata: Uint8Array;
}

/** The identity that a member claims in a request. */
export interface MemberClaim {
  /** Empty if the coordinator has not given it an id yet. */
  readonly memberId: string;
  /** The lasting name of a static member; null for a dynamic one. */
  readonly instanceId: string | null;
}

export interface JoinRequest extends MemberClaim {
  readonly clientId: string;
  readonly clientHost: string;
  readonly sessionTimeoutMs: number;
  readonly rebalanceTimeoutMs: number;
  readonly protocolType: string;
  /** In order of preference. */
  readonly protocols: readonly MemberProtocol[];
  /** Whether a dynamic member first gets its id and then joins with it (KIP-394). */
  readonly needsKnownId: boolean;
  /** Whether the leader can be told to leave the assignment as it is (KIP-814). */
  readonly canSkipAssignment: boolean;
  /** The id that the member gets if it has none. */
  readonly newMemberId: string;
}

export interface JoinedMember {
  readonly memberId: string;
  readonly instanceId: string | null;
  readonly metadata: Uint8Array;
}

export interface JoinAnswer {
  readonly error: ProtocolError;
  readonly memberId: string;
  /** -1 if it has not joined. */
  readonly generation: number;
  readonly protocolType: string | null;
  readonly protocol: string | null;
  readonly leaderId: string;
  readonly skipsAssignment: boolean;
  /** Everybody, for the leader alone. */
  readonly members: readonly JoinedMember[];
}

export interface SyncRequest extends MemberClaim {
  readonly generation: number;
  /** Null if the client does not say. */
  readonly protocolType: string | null;
  readonly protocol: string | null;
  /** From the leader alone, by member id. */
  readonly assignments: ReadonlyMap<string, Uint8Array>;
}

export interface SyncAnswer {
  readonly error: ProtocolError;
  readonly protocolType: string | null;
  readonly protocol: string | null;
  readonly assignment: Uint8Array;
}

const NOTHING = new Uint8Array(0);

export const refusedJoin = (error: ProtocolError, memberId = ''): JoinAnswer => ({
  error,
  memberId,
  generation: -1,
  protocolType: null,
  protocol: null,
  leaderId: '',
  skipsAssignment: false,
  members: [],
});

export const refusedSync = (error: ProtocolError): SyncAnswer => ({
  error,
  protocolType: null,
  protocol: null,
  assignment: NOTHING,
});

/** Kafka's names of the states. */
export type ClassicState =
  | 'Empty'
  | 'PreparingRebalance'
  | 'CompletingRebalance'
  | 'Stable'
  | 'Dead';

export interface DescribedMember extends JoinedMember {
  readonly clientId: string;
  readonly clientHost: string;
  readonly assignment: Uint8Array;
}

export interface DescribedGroup {
  readonly error: ProtocolError;
  readonly groupId: string;
  readonly state: ClassicState | '';
  readonly protocolType: string;
  /** Empty unless the group is stable, as is what the members say and are assigned. */
  readonly protocol: string;
  readonly members: readonly DescribedMember[];
}

/** Kafka describes a group that nobody knows as dead. */
export const unknownGroup = (
  groupId: string,
  error: ProtocolError = Errors.NONE,
): DescribedGroup => ({
  error,
  groupId,
  state: error === Errors.NONE ? 'Dead' : '',
  protocolType: '',
  protocol: '',
  members: [],
});
