import { Errors, type ProtocolError } from '../../base/model/errors.ts';
import type { MemberOrigin } from './group-events.ts';

/** An assignment protocol that a member supports, with the member's metadata for it. */
export interface MemberProtocol {
  readonly name: string;
  readonly metadata: Uint8Array;
}

/** The identity that a member claims in a request. */
export interface MemberClaim {
  /** Empty if the coordinator has not given it an id yet. */
  readonly memberId: string;
  /** The instance id of a static member; null for a dynamic one. */
  readonly instanceId: string | null;
}

export interface LeaveClaim extends MemberClaim {
  /** Why the member leaves, in the client's words. */
  readonly reason?: string | null;
}

export interface JoinRequest extends MemberClaim, MemberOrigin {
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

export interface JoinGroupResult {
  readonly error: ProtocolError;
  readonly memberId: string;
  /** -1 if it has not joined. */
  readonly generation: number;
  readonly protocolType: string | null;
  readonly protocol: string | null;
  readonly leaderId: string;
  readonly skipsAssignment: boolean;
  /** All members in the leader's response; empty in the others. */
  readonly members: readonly JoinedMember[];
}

export interface SyncRequest extends MemberClaim {
  readonly generation: number;
  /** Null if the client does not say. */
  readonly protocolType: string | null;
  readonly protocol: string | null;
  /** By member id. Only the leader sends them. */
  readonly assignments: ReadonlyMap<string, Uint8Array>;
}

export interface SyncGroupResult {
  readonly error: ProtocolError;
  readonly protocolType: string | null;
  readonly protocol: string | null;
  readonly assignment: Uint8Array;
}

const NOTHING = new Uint8Array(0);

export const refusedJoin = (error: ProtocolError, memberId = ''): JoinGroupResult => ({
  error,
  memberId,
  generation: -1,
  protocolType: null,
  protocol: null,
  leaderId: '',
  skipsAssignment: false,
  members: [],
});

export const refusedSync = (error: ProtocolError): SyncGroupResult => ({
  error,
  protocolType: null,
  protocol: null,
  assignment: NOTHING,
});

/** Kafka's names of the states. */
export type ClassicState =
  'Empty' | 'PreparingRebalance' | 'CompletingRebalance' | 'Stable' | 'Dead';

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
  /** Empty unless the group is stable, as are the members' metadata and assignments. */
  readonly protocol: string;
  readonly members: readonly DescribedMember[];
}

/** Kafka describes an unknown group as dead. */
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
