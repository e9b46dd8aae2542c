import { assert } from '../../base/model/assert.ts';
import type { NextChecksum } from './entry.ts';

/** Settings of a node. The settings in ticks must be the same on all nodes of a cluster. */
export interface RaftConfig {
  /**
   * Shortest election timeout in ticks, several times `heartbeatTicks`. A follower that hears from
   * no leader campaigns after a random time of one to two of these timeouts. A leader that hears
   * from no majority for one timeout resigns. A node that heard from a leader within the last
   * timeout votes for no other node.
   */
  readonly electionTicks: number;
  /** Ticks between two heartbeats of a leader. */
  readonly heartbeatTicks: number;
  /**
   * Ticks between heartbeats while all members have the whole log, and no read or transfer is under
   * way.
   */
  readonly quietHeartbeatTicks: number;
  /**
   * Most bytes of entries in one message, and of a piece of a snapshot. A larger entry is sent
   * alone.
   */
  readonly messageBytesMax: number;
  /** Most messages with entries that a follower may leave unanswered. */
  readonly inFlightMessagesMax: number;
  /** Most bytes of entries that a follower may leave unanswered. One message may go beyond. */
  readonly inFlightBytesMax: number;
  /**
   * The learners that have caught up share about this many appends in a tick. Each gets at least
   * one. Without a limit, a burst with an entry from each broker costs the square of the brokers.
   */
  readonly learnerAppendsMax: number;
  /**
   * Most bytes of uncommitted entries on a leader, which refuses proposals beyond that. If all
   * entries are committed, it accepts one proposal of any size.
   */
  readonly uncommittedBytesMax: number;
  /**
   * How many entries that a snapshot covers stay in memory, so that slow followers need no
   * snapshot.
   */
  readonly entriesKept: number;
  /** Most bytes of those entries. */
  readonly bytesKept: number;
  /** Without it the log has no checksums. */
  readonly nextChecksum?: NextChecksum | undefined;
}

export const DEFAULT_RAFT_CONFIG: RaftConfig = {
  electionTicks: 10,
  heartbeatTicks: 2,
  quietHeartbeatTicks: 4,
  messageBytesMax: 1024 * 1024,
  inFlightMessagesMax: 64,
  inFlightBytesMax: 8 * 1024 * 1024,
  learnerAppendsMax: 200,
  uncommittedBytesMax: 64 * 1024 * 1024,
  entriesKept: 1_000,
  bytesKept: 4 * 1024 * 1024,
};

/** Asserts the limits of the settings. The caller has already checked what users configured. */
export function validateRaftConfig(config: RaftConfig): void {
  const isWhole = (value: number, least: number) => Number.isSafeInteger(value) && value >= least;
  assert(isWhole(config.heartbeatTicks, 1), 'heartbeatTicks is a whole number from 1');
  assert(
    isWhole(config.quietHeartbeatTicks, config.heartbeatTicks),
    'quietHeartbeatTicks is a whole number, at least heartbeatTicks',
  );
  assert(
    isWhole(config.electionTicks, 2 * config.quietHeartbeatTicks),
    'electionTicks is a whole number, at least twice quietHeartbeatTicks',
  );
  assert(isWhole(config.messageBytesMax, 1), 'messageBytesMax is a whole number from 1');
  assert(isWhole(config.inFlightMessagesMax, 1), 'inFlightMessagesMax is a whole number from 1');
  assert(isWhole(config.inFlightBytesMax, 1), 'inFlightBytesMax is a whole number from 1');
  assert(isWhole(config.learnerAppendsMax, 1), 'learnerAppendsMax is a whole number from 1');
  assert(isWhole(config.uncommittedBytesMax, 1), 'uncommittedBytesMax is a whole number from 1');
  assert(isWhole(config.entriesKept, 0), 'entriesKept is a whole number from 0');
  assert(isWhole(config.bytesKept, 0), 'bytesKept is a whole number from 0');
}
