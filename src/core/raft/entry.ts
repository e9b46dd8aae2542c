import type { LeaderEpoch } from '../../base/model/ids.ts';
import type { Configuration, Member } from './configuration.ts';

/**
 * A place in a log. Index and epoch together identify one entry in all logs (log matching, paper
 * 5.3).
 */
export interface Position {
  readonly index: number;
  readonly epoch: LeaderEpoch;
  /**
   * Of the log up to here. It tells two entries apart where copies of the voters have used an epoch
   * again. Missing where the log has none.
   */
  readonly checksum?: number | undefined;
}

/** The checksum of a log that ends with `entry`, from that of the log before it. */
export type NextChecksum = (previous: number | undefined, entry: Entry) => number | undefined;

export interface CommandEntry extends Position {
  readonly kind: 'command';
  readonly bytes: Uint8Array;
}

/**
 * The members from this entry on. It holds the whole list, so that no older entry is needed to read
 * it.
 */
export interface ConfigurationEntry extends Position {
  readonly kind: 'configuration';
  readonly configuration: Configuration;
}

/**
 * The first entry of an epoch. Committing it also commits the entries before it (paper 5.4.2, 8).
 */
export interface EmptyEntry extends Position {
  readonly kind: 'empty';
}

export type Entry = CommandEntry | ConfigurationEntry | EmptyEntry;

/** The state that a voter must never lose (paper figure 2). */
export interface HardState {
  /** The highest epoch that this node has seen. It never falls. */
  readonly epoch: LeaderEpoch;
  /** The one member that this node has voted for in `epoch`, if any. */
  readonly votedFor: Member | null;
}

/** Describes a snapshot. The state itself belongs to the driver. */
export interface SnapshotMeta {
  /**
   * The last entry that the snapshot covers. Index 0 and epoch 0 stand for the empty state in which
   * a cluster is formed.
   */
  readonly last: Position;
  /** The members as of `last`. */
  readonly configuration: Configuration;
  /** The log index of that configuration; 0 for the first. */
  readonly configurationIndex: number;
}

/** All state that was durable when the process ended. */
export interface StoredState {
  readonly hardState: HardState;
  /** `null` on a node that has not received a configuration yet. */
  readonly snapshot: SnapshotMeta | null;
  /** The entries after the snapshot, without a gap. Older entries are ignored. */
  readonly entries: readonly Entry[];
}

/** Approximate size of an entry without the bytes of its command. */
const ENTRY_OVERHEAD_BYTES = 24;
const MEMBER_BYTES = 40;

/** Approximate size of an entry in a message. */
export function entryBytes(entry: Entry): number {
  switch (entry.kind) {
    case 'command':
      return ENTRY_OVERHEAD_BYTES + entry.bytes.length;
    case 'configuration': {
      const { voters, learners } = entry.configuration;
      return ENTRY_OVERHEAD_BYTES + MEMBER_BYTES * (voters.length + learners.length);
    }
    case 'empty':
      return ENTRY_OVERHEAD_BYTES;
  }
}
