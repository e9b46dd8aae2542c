import { Semaphore } from '../../../base/env/concurrency.ts';
import type { File, FileSystem } from '../../../base/env/ports.ts';
import type { StateHolder, StatePool } from '../../../base/model/state-budget.ts';
import { IndexMismatchError } from '../disk/disk-health.ts';
import type { SegmentIndexes } from '../format/segment-indexes.ts';
import type { Damage } from '../format/segment-inspection.ts';
import type { LogReports } from '../log-reports.ts';
import { loadIndexes, rebuildIndexes } from './index-files.ts';
import { indexHolder, mustThin } from './index-memory.ts';
import { ReadEnds } from './read-ends.ts';
import type { Segment } from './segment.ts';

/** Indexes are read whole, up to 20 MiB, and only then thinned to fit the budget. */
const LOADS_AT_A_TIME = 4;

/** A segment that is open for reading. Valid only inside the callback of `use`. */
export interface OpenSegment {
  readonly file: File;
  readonly indexes: SegmentIndexes;
  readonly ends: ReadEnds;
}

interface Entry {
  /** Resolves when `open` is set. */
  readonly opened: Promise<void>;
  /** Replaced when its indexes are thinned. Running reads keep the old one. */
  open?: OpenSegment;
  readonly holder: StateHolder;
  users: number;
  /** Nobody has begun to use it since the last `closeStale`. */
  isStale: boolean;
  /** Removed from the table. The last user closes the file. */
  isRetired: boolean;
}

export interface SegmentReadersSettings {
  /** How many segments stay open. Segments in use may exceed it. */
  limit(): number;
  /** Charged with the indexes of finished segments. */
  readonly pool: StatePool;
}

/**
 * Keeps segments open for reading, and closes the least recently used first. A file is closed only
 * after its last read. So a reader of a segment that is being deleted still gets its bytes, and
 * never those of another file with the same handle.
 */
export class SegmentReaders {
  readonly #settings: SegmentReadersSettings;
  readonly #files: FileSystem;
  readonly #reporter: LogReports;
  /** Least recently used first. */
  readonly #entries = new Map<Segment, Entry>();
  readonly #loads = new Semaphore(LOADS_AT_A_TIME);

  constructor(settings: SegmentReadersSettings, files: FileSystem, reporter: LogReports) {
    this.#settings = settings;
    this.#files = files;
    this.#reporter = reporter;
  }

  get openCount(): number {
    return this.#entries.size;
  }

  /**
   * Runs `work` with the open segment. If a wrong index entry misled `work`, it rebuilds the
   * indexes and runs `work` again.
   */
  async use<T>(
    segment: Segment,
    indexIntervalBytes: number,
    work: (open: OpenSegment) => Promise<T>,
  ): Promise<T> {
    try {
      return await this.#useOnce(segment, indexIntervalBytes, work);
    } catch (error) {
      // Indexes in memory were built from the batches, so the segment itself is damaged.
      if (!(error instanceof IndexMismatchError) || segment.indexes !== null) throw error;
      await this.#useOnce(segment, indexIntervalBytes, async ({ file }) => {
        const { indexes, damages } = await rebuildIndexes(segment, file, indexIntervalBytes);
        this.#reportDamages(segment, damages);
        this.#adopt(segment, indexes, error.message);
      });
      await this.forget(segment);
      return await this.#useOnce(segment, indexIntervalBytes, work);
    }
  }

  /** Closes a segment that is deleted or changed, as soon as its last read is done. */
  async forget(segment: Segment): Promise<void> {
    const entry = this.#entries.get(segment);
    if (entry === undefined) return;
    this.#retire(segment, entry);
    if (entry.users === 0) await close(entry);
  }

  /**
   * Runs `swap`, which replaces the files of `old` by that of `fresh`. A running read of an old
   * segment keeps its old file. Reads of the new segment wait until its file is in place.
   */
  async replace(
    old: readonly Segment[],
    fresh: Segment,
    indexIntervalBytes: number,
    swap: () => Promise<void>,
  ): Promise<void> {
    const swapped = Promise.withResolvers<void>();
    const opened = swapped.promise.then(() => this.#open(fresh, indexIntervalBytes));
    const entry = this.#newEntry(fresh, opened);
    // Without a reader its rejection would be unhandled.
    entry.opened.catch(() => {});
    entry.users++;
    this.#entries.set(fresh, entry);
    // Waits for files that are being opened, as their names are about to belong to another file.
    for (const segment of old) await this.#entries.get(segment)?.opened.catch(() => {});
    for (const segment of old) await this.forget(segment);
    try {
      await swap();
      swapped.resolve();
    } catch (error) {
      swapped.reject(error);
      throw error;
    } finally {
      entry.users--;
    }
  }

  /** Closes all segments that are not being read, to free their file handles. */
  closeIdle(): void {
    for (const [segment, entry] of this.#entries) this.#closeIfIdle(segment, entry);
  }

  /**
   * Closes the segments that nobody has used since the last call. That frees their indexes, and the
   * disk space of one that was opened while it was being deleted.
   */
  closeStale(): void {
    for (const [segment, entry] of this.#entries) {
      if (entry.isStale) this.#closeIfIdle(segment, entry);
      entry.isStale = true;
    }
  }

  /** Charges the indexes of an open segment, once its log no longer holds them. */
  charge(segment: Segment): void {
    const entry = this.#entries.get(segment);
    if (entry?.open !== undefined && segment.indexes === null)
      this.#settings.pool.charge(entry.holder, entry.open.indexes.memoryBytes);
  }

  /** To close a segment instead of thinning its indexes would make each read load them again. */
  #newEntry(segment: Segment, opening: Promise<OpenSegment>): Entry {
    const take = (open: OpenSegment): void => {
      entry.open = open;
      this.charge(segment);
    };
    const thin = (): void => take({ ...entry.open!, indexes: entry.open!.indexes.thinned() });
    const { pool } = this.#settings;
    const holder = indexHolder(pool, () => entry.open?.indexes, thin);
    const opened = opening.then((open) => {
      take(open);
      // Many segments may be opened before the pool evicts.
      while (segment.indexes === null && pool.freeBytes < 0 && mustThin(pool, entry.open!.indexes))
        thin();
    });
    const entry: Entry = { opened, holder, users: 0, isStale: false, isRetired: false };
    return entry;
  }

  async #useOnce<T>(
    segment: Segment,
    indexIntervalBytes: number,
    work: (open: OpenSegment) => Promise<T>,
  ): Promise<T> {
    const entry =
      this.#entries.get(segment) ??
      this.#newEntry(segment, this.#open(segment, indexIntervalBytes));
    this.#entries.delete(segment);
    this.#entries.set(segment, entry);
    entry.users++;
    entry.isStale = false;
    this.#closeSurplus();
    try {
      await entry.opened;
      return await work(entry.open!);
    } catch (error) {
      // The file may not have opened, or its index may be wrong. The next reader opens it again.
      if (this.#entries.get(segment) === entry) this.#retire(segment, entry);
      throw error;
    } finally {
      entry.users--;
      if (entry.isRetired && entry.users === 0) await close(entry);
    }
  }

  async #open(segment: Segment, indexIntervalBytes: number): Promise<OpenSegment> {
    const file = await this.#files.open(segment.path('.log'), 'read');
    try {
      const ends = new ReadEnds();
      if (segment.indexes !== null) return { file, indexes: segment.indexes, ends };
      const loaded = await this.#loads.run(() =>
        loadIndexes(this.#files, segment, file, indexIntervalBytes),
      );
      this.#reportDamages(segment, loaded.damages);
      if (loaded.problem !== null) this.#adopt(segment, loaded.indexes, loaded.problem);
      return { file, indexes: loaded.indexes, ends };
    } catch (error) {
      await file.close();
      throw error;
    }
  }

  #reportDamages(segment: Segment, damages: readonly Damage[]): void {
    for (const damage of damages) this.#reporter.damaged(segment.path('.log'), damage, 'read');
  }

  /** Replaces the indexes by rebuilt ones. The next flush cycle of the log saves them. */
  #adopt(segment: Segment, indexes: SegmentIndexes, problem: string): void {
    this.#reporter.rebuilt('index', segment.path('.index'), problem);
    segment.indexes = indexes;
    segment.hasClaimedTimes = false;
    // The index files are rewritten completely.
    segment.savedOffsetEntries = 0;
    segment.savedTimeEntries = 0;
    segment.isFinished = false;
  }

  #closeSurplus(): void {
    const limit = this.#settings.limit();
    for (const [segment, entry] of this.#entries) {
      if (this.#entries.size <= limit) return;
      this.#closeIfIdle(segment, entry);
    }
  }

  #closeIfIdle(segment: Segment, entry: Entry): void {
    if (entry.users > 0) return;
    this.#retire(segment, entry);
    void close(entry);
  }

  #retire(segment: Segment, entry: Entry): void {
    entry.isRetired = true;
    this.#settings.pool.release(entry.holder);
    this.#entries.delete(segment);
  }
}

async function close(entry: Entry): Promise<void> {
  try {
    await entry.opened;
    await entry.open!.file.close();
  } catch {
    // The file may never have opened, and a file that is only read can lose nothing.
  }
}
