import type { Member } from './configuration.ts';
import type { Entry, SnapshotMeta } from './entry.ts';
import { entryBytes } from './entry.ts';
import type { RaftConfig } from './raft-config.ts';

/** A message with entries that the follower has not answered yet. */
interface InFlight {
  readonly lastIndex: number;
  readonly bytes: number;
}

/** A snapshot on its way to a follower, one piece at a time. */
export interface Transfer {
  readonly snapshot: SnapshotMeta;
  /** Where the current piece begins, which is being read or was sent. */
  offset: number;
  /** The driver is reading the piece. */
  isLoading: boolean;
  /** Ticks since the piece was sent. */
  ticks: number;
}

/**
 * What a leader knows about a follower's log, in one of three states.
 *
 * - `probe`: the leader does not know where the logs agree. It sends one message at a time and
 *   waits for the response.
 * - `replicate`: the leader sends entries ahead of the responses, within the in-flight limits.
 * - `snapshot`: the leader's log no longer has the entries that the follower needs.
 */
export class Progress {
  readonly member: Member;
  readonly #config: RaftConfig;
  /** The follower's log durably matches the leader's up to here; never falls, `< nextIndex`. */
  matchIndex = 0;
  /** The next entry to send. */
  nextIndex: number;
  /** The highest commit index that the follower can use from the appends sent to it. */
  sentCommitIndex = 0;
  /** The ticks since its last message. */
  silentTicks = 0;
  /** A response to a heartbeat has come since the last one was sent. */
  hasResponded = false;
  /** In state `probe`: the leader sends no entries before it hears from the follower. */
  isPaused = false;
  /** How many more appends the leader may send in this tick. Only learners have a limit. */
  appendsLeft: number = Number.POSITIVE_INFINITY;
  #state: 'probe' | 'replicate' = 'probe';
  #transfer: Transfer | null = null;
  /** Oldest first; their indexes rise. */
  #inFlight: InFlight[] = [];
  #inFlightBytes = 0;

  constructor(member: Member, config: RaftConfig, nextIndex: number) {
    this.member = member;
    this.#config = config;
    this.nextIndex = nextIndex;
  }

  get state(): 'probe' | 'replicate' | 'snapshot' {
    return this.#transfer === null ? this.#state : 'snapshot';
  }

  get transfer(): Transfer | null {
    return this.#transfer;
  }

  /** True if the leader may send another message with entries. */
  get hasCapacity(): boolean {
    if (this.#transfer !== null || this.appendsLeft <= 0) return false;
    if (this.#state === 'probe') return !this.isPaused;
    return (
      this.#inFlight.length < this.#config.inFlightMessagesMax &&
      this.#inFlightBytes < this.#config.inFlightBytesMax
    );
  }

  /** Records that an append with these entries, from `nextIndex` on, was sent. */
  sent(entries: readonly Entry[], commitIndex: number): void {
    this.sentCommitIndex = Math.max(this.sentCommitIndex, commitIndex);
    if (this.#state === 'probe') {
      this.isPaused = true;
      return;
    }
    const last = entries.at(-1);
    if (last === undefined) return;
    this.nextIndex = last.index + 1;
    const bytes = entries.reduce((sum, entry) => sum + entryBytes(entry), 0);
    this.#inFlight.push({ lastIndex: last.index, bytes });
    this.#inFlightBytes += bytes;
  }

  /** The follower's log matches up to `index`. True if the leader did not know that yet. */
  matched(index: number): boolean {
    const answered = this.#inFlight.findIndex(({ lastIndex }) => lastIndex > index);
    const done = this.#inFlight.splice(0, answered < 0 ? this.#inFlight.length : answered);
    for (const { bytes } of done) this.#inFlightBytes -= bytes;
    if (index <= this.matchIndex) return false;
    this.matchIndex = index;
    this.nextIndex = Math.max(this.nextIndex, index + 1);
    return true;
  }

  /**
   * The follower's log does not match at `prevIndex`. False if that is old news; otherwise the
   * leader must send again, from an earlier entry.
   */
  refused(prevIndex: number, hintIndex: number): boolean {
    if (this.#transfer !== null || prevIndex <= this.matchIndex) return false;
    if (this.#state === 'replicate') {
      this.becomeProbe();
      return true;
    }
    if (prevIndex !== this.nextIndex - 1) return false;
    this.nextIndex = Math.max(this.matchIndex + 1, Math.min(prevIndex, hintIndex + 1));
    this.isPaused = false;
    return true;
  }

  becomeProbe(): void {
    this.#reset('probe');
    this.nextIndex = this.matchIndex + 1;
  }

  becomeReplicate(): void {
    this.#reset('replicate');
    this.nextIndex = this.matchIndex + 1;
  }

  becomeSnapshot(snapshot: SnapshotMeta): void {
    this.#reset('probe');
    this.#transfer = { snapshot, offset: 0, isLoading: true, ticks: 0 };
  }

  #reset(state: 'probe' | 'replicate'): void {
    this.#state = state;
    this.#transfer = null;
    this.isPaused = false;
    this.#inFlight = [];
    this.#inFlightBytes = 0;
  }
}
