import type { LeaderEpoch } from '../../base/model/ids.ts';
import { isPossible } from './configuration.ts';
import type { Entry, Position, SnapshotMeta } from './entry.ts';

/** Asks for a vote (paper 5.2), or whether one would be given (pre-vote, thesis 9.6). */
export interface VoteRequest {
  readonly kind: 'vote';
  /** The epoch that the candidate wants to lead. A pre-candidate has not entered it yet. */
  readonly epoch: LeaderEpoch;
  readonly isPreVote: boolean;
  /**
   * The leader itself asked for this election, so a live leader is no reason to refuse (thesis
   * 4.2.3).
   */
  readonly isTransfer: boolean;
  /** The end of the candidate's log. */
  readonly last: Position;
}

export interface VoteResponse {
  readonly kind: 'vote-answer';
  /** The epoch of the request if the vote is granted, otherwise that of the answering node. */
  readonly epoch: LeaderEpoch;
  readonly isPreVote: boolean;
  readonly isGranted: boolean;
}

/** Entries that follow `prev` in the leader's log (paper 5.3). */
export interface Append {
  readonly kind: 'append';
  readonly epoch: LeaderEpoch;
  readonly prev: Position;
  readonly entries: readonly Entry[];
  readonly commitIndex: number;
}

/** The follower's log durably matches the leader's up to `matchIndex`. */
export interface AppendResponse {
  readonly kind: 'append-answer';
  readonly epoch: LeaderEpoch;
  readonly matchIndex: number;
}

/** The follower's log differs from the leader's at `prevIndex`, or ends before it. */
export interface AppendRefusal {
  readonly kind: 'append-refusal';
  readonly epoch: LeaderEpoch;
  readonly prevIndex: number;
  /** The last place where the follower's log may still match the leader's (paper 5.3, end). */
  readonly hint: Position;
}

export interface Heartbeat {
  readonly kind: 'heartbeat';
  readonly epoch: LeaderEpoch;
  /** Never beyond what the leader knows this follower to have. */
  readonly commitIndex: number;
  /** The number of the newest round of reads; 0 before the first (thesis 6.4). */
  readonly round: number;
}

/** Also tells the leader of an old epoch that there is a newer one. */
export interface HeartbeatResponse {
  readonly kind: 'heartbeat-answer';
  readonly epoch: LeaderEpoch;
  readonly round: number;
}

/** A piece of a snapshot (paper 7). */
export interface SnapshotChunk {
  readonly kind: 'snapshot-chunk';
  readonly epoch: LeaderEpoch;
  readonly snapshot: SnapshotMeta;
  /** Where `bytes` begin in the snapshot. */
  readonly offset: number;
  readonly bytes: Uint8Array;
  readonly isLast: boolean;
}

/**
 * Asks for the next piece of a snapshot. When the snapshot is complete or not needed, the follower
 * sends an `append-answer` instead.
 */
export interface SnapshotResponse {
  readonly kind: 'snapshot-answer';
  readonly epoch: LeaderEpoch;
  readonly snapshotIndex: number;
  readonly nextOffset: number;
}

/** The leader tells a voter to campaign at once (thesis 3.10). */
export interface TimeoutNow {
  readonly kind: 'timeout-now';
  readonly epoch: LeaderEpoch;
}

/** Messages by which followers recognise the leader of an epoch. */
export type LeaderMessage = Append | Heartbeat | SnapshotChunk;

export type RaftMessage =
  | VoteRequest
  | VoteResponse
  | LeaderMessage
  | AppendResponse
  | AppendRefusal
  | HeartbeatResponse
  | SnapshotResponse
  | TimeoutNow;

/** Epochs are stored as int32. */
export const MAX_EPOCH = 0x7fff_ffff;

export const isFromLeader = (message: RaftMessage): message is LeaderMessage =>
  message.kind === 'append' || message.kind === 'heartbeat' || message.kind === 'snapshot-chunk';

/** The entries that a message shows its leader to have. */
export function positionsOf(message: LeaderMessage): readonly Position[] {
  if (message.kind === 'append') return [message.prev, ...message.entries];
  return message.kind === 'snapshot-chunk' ? [message.snapshot.last] : [];
}

const isCount = (value: number): boolean => Number.isSafeInteger(value) && value >= 0;
const isEpoch = (value: number): boolean => isCount(value) && value <= MAX_EPOCH;
const isPosition = ({ index, epoch }: Position): boolean => isCount(index) && isEpoch(epoch);

/** False for a message that no correct node sends. The node ignores such a message. */
export function isWellFormed(message: RaftMessage): boolean {
  if (!isEpoch(message.epoch)) return false;
  switch (message.kind) {
    case 'vote':
      // A candidate asks for an epoch that is newer than every entry in its log.
      return isPosition(message.last) && message.last.epoch < message.epoch;
    case 'append':
      return isCount(message.commitIndex) && isRun(message);
    case 'append-answer':
      return isCount(message.matchIndex);
    case 'append-refusal':
      return isCount(message.prevIndex) && isPosition(message.hint);
    case 'heartbeat':
      return isCount(message.commitIndex) && isCount(message.round);
    case 'heartbeat-answer':
      return isCount(message.round);
    case 'snapshot-chunk':
      return isSnapshot(message.snapshot, message.epoch) && isCount(message.offset);
    case 'snapshot-answer':
      return isCount(message.snapshotIndex) && isCount(message.nextOffset);
    case 'vote-answer':
    case 'timeout-now':
      return true;
  }
}

/** True if the indexes have no gap, and the epochs neither fall nor exceed the leader's. */
function isRun({ epoch, prev, entries }: Append): boolean {
  if (!isPosition(prev)) return false;
  let before = prev;
  for (const entry of entries) {
    if (!isPosition(entry) || entry.index !== before.index + 1) return false;
    if (entry.epoch < before.epoch) return false;
    if (entry.kind === 'configuration' && !isPossible(entry.configuration)) return false;
    before = entry;
  }
  return before.epoch <= epoch;
}

const isSnapshot = (snapshot: SnapshotMeta, epoch: LeaderEpoch): boolean =>
  isPosition(snapshot.last) &&
  snapshot.last.index > 0 &&
  snapshot.last.epoch <= epoch &&
  isCount(snapshot.configurationIndex) &&
  snapshot.configurationIndex <= snapshot.last.index &&
  isPossible(snapshot.configuration);
