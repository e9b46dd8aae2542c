import type { LeaderEpoch } from '../../base/model/ids.ts';
import type { ChangeRefusal, Member } from './configuration.ts';
import type { Entry, HardState, Position, SnapshotMeta } from './entry.ts';
import type { RaftMessage } from './messages.ts';

export type RoleName = 'follower' | 'pre-candidate' | 'candidate' | 'leader';

/**
 * The driver writes this after all earlier batches, as one synced batch, in this order: hard state,
 * deletion, entries or chunk. `persisted(sequence)` reports that this batch and all before it are
 * durable.
 */
export interface Persist {
  readonly kind: 'persist';
  /** Counts 1, 2, 3, … from the start of the node. */
  readonly sequence: number;
  readonly hardState: HardState | null;
  /** This entry and all after it are deleted before `entries` are written. */
  readonly truncateFrom: number | null;
  readonly entries: readonly Entry[];
  /**
   * A piece of a snapshot. A piece at offset 0 replaces everything that was received before. The
   * batch with the last piece also replaces the whole log with the snapshot.
   */
  readonly chunk: ReceivedChunk | null;
}

export interface ReceivedChunk {
  readonly snapshot: SnapshotMeta;
  readonly offset: number;
  readonly bytes: Uint8Array;
  readonly isLast: boolean;
}

/** Why a message was ignored. */
export type IgnoreReason =
  /** No correct node sends it: the peer is broken or hostile. */
  | 'impossible'
  /** A leader lacks entries that this node knows to be committed. It leads copies of the voters. */
  | 'other-history'
  /** The message's epoch is over. */
  | 'stale'
  /** The message is addressed to a directory that this node does not have, or no longer has. */
  | 'wrong-directory'
  /** A response from a node that is not a member, or no longer one. */
  | 'unknown-sender'
  /** A candidate asks for a vote while there is a leader. */
  | 'leader-alive'
  /** Nothing here waits for it: it is late, a duplicate, or meant for another role. */
  | 'unexpected';

export type RaftEffect =
  | Persist
  | { readonly kind: 'send'; readonly to: Member; readonly message: RaftMessage }
  /**
   * These entries are committed, and durable here. Each index comes once while the node runs, in
   * order.
   */
  | { readonly kind: 'apply'; readonly entries: readonly Entry[] }
  /** The state machine must load the snapshot that just became durable. Later entries follow. */
  | { readonly kind: 'restore'; readonly snapshot: SnapshotMeta }
  /** The driver may delete entries up to here from the disk, at any time and without a sync. */
  | { readonly kind: 'forget'; readonly throughIndex: number }
  /** The read may be answered from any state that has applied at least `index`. */
  | { readonly kind: 'read-ready'; readonly requestId: number; readonly index: number }
  /** The node lost the leadership first. Ask again, perhaps another node. */
  | { readonly kind: 'read-failed'; readonly requestId: number }
  /**
   * The driver must read a piece of a snapshot, of at most `bytesMax`, and give it to
   * `chunkLoaded`. It gives `null` if the snapshot is gone or ends before `offset`; only a broken
   * follower asks for a piece beyond the end.
   */
  | {
      readonly kind: 'load-chunk';
      readonly to: Member;
      readonly snapshot: SnapshotMeta;
      readonly offset: number;
      readonly bytesMax: number;
    }
  /**
   * The role, epoch or leader has changed. When a leader becomes something else, its proposals that
   * are not applied yet may still be committed, or may be lost. Only later entries of the log tell
   * which.
   */
  | {
      readonly kind: 'became';
      readonly role: RoleName;
      readonly epoch: LeaderEpoch;
      readonly leader: Member | null;
    }
  /** The transfer took too long, and this node goes on leading. */
  | { readonly kind: 'transfer-given-up'; readonly to: Member }
  | { readonly kind: 'ignored'; readonly from: Member; readonly reason: IgnoreReason };

/** Why a node refuses a request. A refused request has changed nothing. */
export type RefusalReason =
  | ChangeRefusal
  | 'not-leader'
  /** The leader is handing its leadership over. */
  | 'transferring'
  /** Too many bytes are not committed yet: try again later. */
  | 'too-much-uncommitted'
  /** An earlier membership change is not committed yet. */
  | 'change-in-progress'
  /** The leader has not committed an entry of its epoch yet (the 2015 correction of thesis 4.1). */
  | 'epoch-not-committed'
  /** The learner lacks entries that were committed when the last heartbeats were sent. */
  | 'not-caught-up';

export interface Accepted {
  readonly refused: null;
  /** The end of the log. After a proposal this is its last entry. */
  readonly last: Position;
  readonly effects: readonly RaftEffect[];
}

export interface Refused {
  readonly refused: RefusalReason;
  /** The leader, if this node knows it. */
  readonly leader: Member | null;
}

export type Outcome = Accepted | Refused;
