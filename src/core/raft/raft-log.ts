import { assert } from '../../base/model/assert.ts';
import { type LeaderEpoch, leaderEpoch } from '../../base/model/ids.ts';
import { ownBytes } from '../../base/model/own-bytes.ts';
import { type Configuration, NO_CONFIGURATION } from './configuration.ts';
import {
  type Entry,
  entryBytes,
  type NextChecksum,
  type Position,
  type SnapshotMeta,
} from './entry.ts';

const START: Position = { index: 0, epoch: leaderEpoch(0) };

/** The members from the entry at `index` on. */
interface ConfigurationAt {
  readonly index: number;
  readonly configuration: Configuration;
}

/**
 * The part of the log that compaction has not dropped, in memory, durable or not. A configuration
 * applies as soon as its entry is in the log, and no longer when that entry is truncated (thesis
 * 4.1).
 */
export class RaftLog {
  /** The committed entry right before the first one in memory. */
  #base: Position;
  /** Begins at `#base.index + 1` and has no gap. Epochs do not fall. */
  #entries: Entry[] = [];
  /** Sorted by index. The first is the configuration in force at `#base`. */
  #configurations: ConfigurationAt[];
  /** The newest snapshot; `#base.index <= #snapshot.last.index`. */
  #snapshot: SnapshotMeta | null;
  readonly #nextChecksum: NextChecksum | undefined;

  constructor(snapshot: SnapshotMeta | null, entries: readonly Entry[], next?: NextChecksum) {
    this.#nextChecksum = next;
    this.#snapshot = snapshot;
    this.#base = snapshot?.last ?? START;
    this.#configurations = [configurationOf(snapshot)];
    this.append(entries.filter(({ index }) => index > this.#base.index));
  }

  /** The newest snapshot, for a follower that needs entries that were dropped. */
  get snapshot(): SnapshotMeta | null {
    return this.#snapshot;
  }

  get base(): Position {
    return this.#base;
  }

  get last(): Position {
    return this.#entries.at(-1) ?? this.#base;
  }

  /** The members, as of the end of the log. */
  get configuration(): Configuration {
    return this.#configurations.at(-1)!.configuration;
  }

  /** The log index of `configuration`. */
  get configurationIndex(): number {
    return this.#configurations.at(-1)!.index;
  }

  /** The members before the newest change that is still in the log. */
  get previousConfiguration(): Configuration {
    return (this.#configurations.at(-2) ?? this.#configurations[0]!).configuration;
  }

  /** The epoch of an entry; `undefined` if the log does not have it. */
  epochAt(index: number): LeaderEpoch | undefined {
    if (index === this.#base.index) return this.#base.epoch;
    return this.entryAt(index)?.epoch;
  }

  /** `undefined` if the log does not have the entry. */
  positionAt(index: number): Position | undefined {
    const known = index === this.#base.index ? this.#base : this.entryAt(index);
    if (known === undefined) return undefined;
    const { epoch, checksum } = known;
    return checksum === undefined ? { index, epoch } : { index, epoch, checksum };
  }

  entryAt(index: number): Entry | undefined {
    return this.#entries[index - this.#base.index - 1];
  }

  /** True if no log can have both this entry and those of this log up to `commitIndex`. */
  contradicts({ index, epoch, checksum }: Position, commitIndex: number): boolean {
    const own = this.positionAt(index);
    if (own?.epoch === epoch && own.checksum !== undefined && checksum !== undefined)
      return own.checksum !== checksum;
    if (index > commitIndex) return epoch < this.epochAt(commitIndex)!;
    return (this.epochAt(index) ?? epoch) !== epoch;
  }

  /** True if this very entry is in the log, or was the last one dropped. */
  has({ index, epoch }: Position): boolean {
    return this.epochAt(index) === epoch;
  }

  /**
   * True if a log that ends at this position is at least as complete as this one. Only a candidate
   * with such a log gets a vote (paper 5.4.1).
   */
  isCoveredBy({ index, epoch }: Position): boolean {
    const last = this.last;
    return epoch > last.epoch || (epoch === last.epoch && index >= last.index);
  }

  append(entries: readonly Entry[]): void {
    for (const entry of entries) {
      const last = this.last;
      assert(entry.index === last.index + 1, 'a log has no gap');
      assert(entry.epoch >= last.epoch, 'epochs in a log do not fall');
      const own = entry.kind === 'command' ? { ...entry, bytes: ownBytes(entry.bytes) } : entry;
      const next = this.#nextChecksum;
      this.#entries.push(next ? { ...own, checksum: next(last.checksum, entry) } : own);
      if (entry.kind === 'configuration') this.#configurations.push(entry);
    }
  }

  /** Removes this entry and all after it, and undoes their membership changes. */
  truncateFrom(index: number): void {
    assert(index > this.#base.index && index <= this.last.index, 'what is cut off is in the log');
    this.#entries.length = index - this.#base.index - 1;
    this.#configurations = this.#configurations.filter(
      (change, at) => at === 0 || change.index < index,
    );
  }

  /** Entries from `from` on, up to `bytesMax` bytes, but at least one entry if there is one. */
  slice(from: number, bytesMax: number): Entry[] {
    assert(from > this.#base.index, 'entries are read that were not dropped');
    const start = from - this.#base.index - 1;
    let end = start;
    for (let bytes = 0; end < this.#entries.length; end++) {
      bytes += entryBytes(this.#entries[end]!);
      if (bytes > bytesMax && end > start) break;
    }
    return this.#entries.slice(start, end);
  }

  /** Entries from `from` to `through`, both inclusive. */
  range(from: number, through: number): readonly Entry[] {
    assert(
      from > this.#base.index && through <= this.last.index,
      'entries are read that are there',
    );
    return this.#entries.slice(from - this.#base.index - 1, through - this.#base.index);
  }

  /**
   * The last place at or before `limit` whose epoch is not newer than that of `limit`. A log that
   * has `limit` may match this one up to there, and nowhere later. So each refusal skips whole
   * epochs (paper 5.3, end).
   */
  lastAtMost(limit: Position): Position {
    let index = Math.min(limit.index, this.last.index);
    while (index > this.#base.index && this.epochAt(index)! > limit.epoch) index--;
    return { index, epoch: this.epochAt(index) ?? START.epoch };
  }

  /** Describes a snapshot of everything up to an entry; `null` if the entry is gone. */
  describeSnapshot(index: number): SnapshotMeta | null {
    const last = this.positionAt(index);
    if (last === undefined) return null;
    const inForce = this.#configurations.findLast((change) => change.index <= index);
    const { configuration, index: configurationIndex } = inForce ?? this.#configurations[0]!;
    return { last, configuration, configurationIndex };
  }

  /**
   * Records a new snapshot and drops the entries that it covers, except the last `kept`, as far as
   * those fit into `keptBytes`. True if it has dropped any.
   */
  compact(snapshot: SnapshotMeta, kept: number, keptBytes: number): boolean {
    // Meanwhile the leader has sent a newer snapshot.
    if (snapshot.last.index < (this.#snapshot?.last.index ?? 0)) return false;
    assert(this.has(snapshot.last), 'a snapshot is taken of what is in the log');
    this.#snapshot = snapshot;
    let through = snapshot.last.index;
    const lowest = Math.max(through - kept, this.#base.index);
    for (let bytes = 0; through > lowest; through--) {
      bytes += entryBytes(this.entryAt(through)!);
      if (bytes > keptBytes) break;
    }
    if (through <= this.#base.index) return false;
    const first = this.describeSnapshot(through);
    assert(first !== null, 'what is dropped is in the log');
    this.#entries = this.#entries.slice(through - this.#base.index);
    this.#base = first.last;
    this.#configurations = [
      configurationOf(first),
      ...this.#configurations.filter(({ index }) => index > through),
    ];
    return true;
  }

  /** Replaces the whole log with a snapshot from the leader. */
  restore(snapshot: SnapshotMeta): void {
    assert(!this.has(snapshot.last), 'a log that has the last entry of a snapshot is kept');
    this.#snapshot = snapshot;
    this.#base = snapshot.last;
    this.#entries = [];
    this.#configurations = [configurationOf(snapshot)];
  }

  /**
   * The index in `entries` of the first one that this log lacks, or -1. The entries must follow an
   * entry that this log has.
   */
  firstMissing(entries: readonly Entry[]): number {
    return entries.findIndex((entry) => !this.has(entry));
  }
}

const configurationOf = (snapshot: SnapshotMeta | null): ConfigurationAt => ({
  index: snapshot?.configurationIndex ?? 0,
  configuration: snapshot?.configuration ?? NO_CONFIGURATION,
});
