import type { Clock, FileSystem, DiskSpace as Space } from '../../../base/env/ports.ts';
import type { LogReporter } from '../log-reporter.ts';

export interface DiskSpaceSettings {
  /** Path of the data directory. */
  readonly directory: string;
  /** Bytes to keep free; -1 chooses a share of the disk. */
  readonly reserveBytes: number;
}

export interface DiskSpaceDeps {
  readonly files: FileSystem;
  readonly clock: Clock;
  readonly reporter: LogReporter;
  /** Bytes that were appended but are not in the files yet. */
  unwrittenBytes(): number;
  /** Called after each check with the free space beyond the reserve. */
  onChecked?(spareBytes: number): void;
}

const GIB = 1024 ** 3;
/** The reserve is at most this share of the disk. */
const RESERVED_SHARE = 1 / 20;
/**
 * The share of the free space that appends may use until the next check. Other brokers may use the
 * same disk.
 */
const SHARE_PER_LOOK = 1 / 4;
/**
 * After a shortage, records are accepted again when the space beyond the reserve exceeds this share
 * of the reserve.
 */
const RESUME_SHARE = 1 / 8;
/** How often appends check the free space, in ms. */
const LOOK_MS = 1_000;
/** The check interval when space is short. */
const SHORT_LOOK_MS = 50;

/** What a write is for. All but `records` lead to free space, so they may use the reserve. */
export type DiskUse = 'records' | 'dead letters' | 'tombstones' | 'coordination' | 'compaction';

/**
 * The tenths of the reserve, or of its last GiB, that each use leaves to those below it. A follower
 * leaves one less, so that it takes what a leader with an equal disk has taken. The last tenth is
 * for the metadata, checkpoints and indexes.
 */
const TENTHS_LEFT = { 'dead letters': 7, tombstones: 5, coordination: 3, compaction: 1 } as const;

/**
 * Keeps a reserve of the disk free for the metadata and other writes that must not fail: a failed
 * write takes the whole data directory out of service. Each check of the free space allows a number
 * of bytes until the next one.
 */
export class DiskSpace {
  readonly #settings: DiskSpaceSettings;
  readonly #deps: DiskSpaceDeps;
  #freeBytes = Number.POSITIVE_INFINITY;
  #totalBytes = Number.POSITIVE_INFINITY;
  #reserveBytes = 0;
  /** What had yet to be written at the last check. */
  #unwrittenBytes = 0;
  /** The bytes that the last check allowed. */
  #allowedBytes = Number.POSITIVE_INFINITY;
  /** The bytes appended since the last check began. */
  #takenBytes = 0;
  /** The largest append since the last check for which the disk was too full. */
  #refusedBytes = 0;
  #lookedMs = Number.NEGATIVE_INFINITY;
  #looking: Promise<void> | undefined;
  #isShort = false;

  constructor(settings: DiskSpaceSettings, deps: DiskSpaceDeps) {
    this.#settings = settings;
    this.#deps = deps;
  }

  /**
   * The space at the last check, which may be long ago if nothing was appended; infinite if
   * unknown.
   */
  get lastSeen(): Space {
    return { freeBytes: this.#freeBytes, totalBytes: this.#totalBytes };
  }

  /** The same without the reserve: what replicas can use. */
  get usable(): Space {
    return withoutReserve(this.lastSeen, this.#settings.reserveBytes);
  }

  /** Whether the last check found no space for records. */
  get isShort(): boolean {
    return this.#isShort;
  }

  /**
   * What the last check lacked to find twice the reserve free. Space that is made by then keeps
   * records from being refused.
   */
  get missingBytes(): number {
    return Math.max(2 * this.#reserveBytes - this.#freeBytes, this.#isShort ? 1 : 0);
  }

  /**
   * Like `missingBytes`, but for four times the reserve, so that tiered topics give way before a
   * purge is due.
   */
  get bytesToEvict(): number {
    return Math.max(4 * this.#reserveBytes - this.#freeBytes, this.missingBytes);
  }

  /** Reserves bytes for an append. Returns an error text if there is no space for them. */
  // Hot path: called once for each append.
  take(bytes: number): string | null {
    const left = this.#allowedBytes - this.#takenBytes;
    const isThere = bytes <= left;
    if (isThere) this.#takenBytes += bytes;
    const everyMs = isThere && left > this.#allowedBytes / 2 ? LOOK_MS : SHORT_LOOK_MS;
    if (this.#deps.clock.monotonicMs() - this.#lookedMs >= everyMs) void this.refresh();
    if (isThere) return null;
    return `the disk of the broker has ${this.#freeBytes} bytes free, and ${this.#reserveBytes} are kept free (log.disk.free.min.bytes); nothing was stored`;
  }

  /** Like `take`, but within the reserve, too. Returns false if this use has no space. */
  takeFromReserve(bytes: number, use: DiskUse, isFollower = false): boolean {
    if (use === 'records' && !isFollower) return false;
    const isThere =
      this.#takenBytes + bytes <= this.#availableBytesFor(use, isFollower) * SHARE_PER_LOOK;
    if (isThere) this.#takenBytes += bytes;
    return isThere;
  }

  /** How large a new segment of the cleaner may get. It never brings a disk to refuse records. */
  get bytesForCompaction(): number {
    return this.#isShort ? this.#availableBytesFor('compaction', false) : this.#allowedBytes;
  }

  #availableBytesFor(use: DiskUse, isFollower: boolean): number {
    const tenth = Math.min(this.#reserveBytes, GIB) / 10;
    const left = use === 'records' ? this.#reserveBytes : TENTHS_LEFT[use] * tenth;
    return this.#freeBytes - this.#unwrittenBytes - left + (isFollower ? tenth : 0);
  }

  /**
   * Reports an append that `take` has refused. Returns true if the disk is too full for it, and
   * false if other appends have only used up what the last check allowed.
   */
  refused(bytes: number): boolean {
    if (bytes <= this.#allowedBytes) return false;
    this.#refusedBytes = Math.max(this.#refusedBytes, bytes);
    return true;
  }

  /** Updates the free space. Never rejects. */
  refresh(): Promise<void> {
    this.#looking ??= this.#refresh().finally(() => {
      this.#looking = undefined;
    });
    return this.#looking;
  }

  async #refresh(): Promise<void> {
    const { files, clock, reporter } = this.#deps;
    const { directory } = this.#settings;
    const unwrittenBytes = this.#deps.unwrittenBytes();
    this.#lookedMs = clock.monotonicMs();
    const takenBefore = this.#takenBytes;
    try {
      const space = await files.space(directory);
      this.#found(space.freeBytes, space.totalBytes, unwrittenBytes);
    } catch (err) {
      // If the disk is really full, a write will fail.
      reporter.warn({ err, path: directory }, 'it is not known how much space the disk has');
      this.#allowedBytes = Number.POSITIVE_INFINITY;
    }
    this.#takenBytes -= takenBefore;
  }

  #found(freeBytes: number, totalBytes: number, unwrittenBytes: number): void {
    const { reserveBytes, directory: path } = this.#settings;
    const reserve = reserveOf(reserveBytes, totalBytes);
    const usableBytes = freeBytes - unwrittenBytes - reserve;
    const isShort =
      usableBytes <= (this.#isShort ? reserve * RESUME_SHARE : 0) ||
      usableBytes * SHARE_PER_LOOK < this.#refusedBytes;
    this.#refusedBytes = 0;
    this.#freeBytes = freeBytes;
    this.#unwrittenBytes = unwrittenBytes;
    this.#totalBytes = totalBytes;
    this.#reserveBytes = Math.floor(reserve);
    this.#allowedBytes = isShort ? 0 : usableBytes * SHARE_PER_LOOK;
    this.#deps.onChecked?.(freeBytes - reserve);
    if (isShort === this.#isShort) return;
    this.#isShort = isShort;
    const fields = { path, freeBytes, reserveBytes: this.#reserveBytes };
    const { reporter } = this.#deps;
    if (isShort) reporter.warn(fields, 'the disk is full: no records are taken until it has space');
    else reporter.info(fields, 'the disk has space again: records are taken');
  }
}

/** @param setting `log.disk.free.min.bytes` */
const reserveOf = (setting: number, totalBytes: number): number =>
  setting < 0 ? Math.min(GIB, totalBytes * RESERVED_SHARE) : setting;

/** @param setting `log.disk.free.min.bytes` */
export function withoutReserve({ freeBytes, totalBytes }: Space, setting: number): Space {
  const reserve = Math.floor(reserveOf(setting, totalBytes));
  return {
    freeBytes: Math.max(0, freeBytes - reserve),
    totalBytes: Math.max(0, totalBytes - reserve),
  };
}
