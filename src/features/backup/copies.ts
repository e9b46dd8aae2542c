import { forEachLimited } from '../../base/env/concurrency.ts';
import { DamageError, RefusedError, StoreError } from '../../base/object-store/store.ts';
import type { Archive } from './archive.ts';
import { ChunkWriter } from './chunk-writer.ts';
import type { Cluster } from './cluster.ts';
import type { CutPartition } from './cut.ts';
import { firstBadFiles, listData, reuseProblemOf } from './file-check.ts';
import type { BadFile } from './file-walk.ts';
import { keysNeeded } from './keys.ts';
import {
  type Entry,
  type EntryLists,
  entriesIn,
  inlineChunks,
  isPage,
  type Manifest,
  type PartitionBackup,
  type PartitionCopy,
  partitionsOf,
  type Unfinished,
  type Writer,
} from './manifest.ts';
import { Pager } from './pager.ts';
import { rereadShare, shareOf } from './reread.ts';
import { AT_A_TIME, type Transfer } from './transfer.ts';

const SAVE_MS = 1_000;
/** Most continuous backups end sooner, and need no list of what they have so far. */
const SAVE_CONTINUOUS_MS = 20_000;

export interface BackupDeps {
  readonly cluster: Cluster;
  readonly archive: Archive;
  readonly transfer: Transfer;
  warn(text: string): void;
}

export interface CreateDeps extends BackupDeps {
  /** The names of the topics that a new backup leaves out. */
  readonly excluded?: readonly string[] | undefined;
  /** Confirms a first backup in a folder that has lost the earlier ones. */
  readonly force?: boolean | undefined;
}

/** What a continuous run hands from one backup to the next. */
export interface Series {
  readonly everyMs: number;
  /** A backup whose files need no check. */
  trusted: Manifest | undefined;
  /** The last backup that the run has made. */
  lastId?: string;
  /** The files that could not be read, or that a check has found bad. */
  readonly damaged: Set<string>;
  /** The folders of partitions whose pages may name such a file. */
  readonly suspects: Set<string>;
}

/** One backup that is being made. */
export interface BackupSpec {
  readonly writer: Writer;
  readonly clusterId: string;
  /** Whether the destination is a folder in which the cluster knows of backups. */
  readonly expectsBackups: boolean;
  readonly series?: Series;
}

export const passOver =
  ({ warn }: BackupDeps) =>
  (error: unknown): undefined => {
    if (!(error instanceof DamageError)) throw error;
    warn(`${error.message}, so this backup does not build on it`);
  };

/** The copies of partitions so far. It saves them now and then, for a run after an interruption. */
export class Copies {
  readonly byFolder: Map<string, PartitionCopy> = new Map();
  /** Empty without encryption. */
  keys: Pick<Manifest, 'keyIds'> = {};
  rereadTo: Manifest['rereadTo'];
  readonly chunks: ChunkWriter;
  readonly #deps: BackupDeps;
  readonly #spec: BackupSpec;
  readonly #base: Manifest | undefined;
  #dueMs: number;
  #isSaved = false;

  constructor(deps: BackupDeps, spec: BackupSpec, base: Manifest | undefined) {
    const { clock } = deps.cluster.env;
    const { series } = spec;
    this.#deps = deps;
    this.#spec = spec;
    this.#base = base;
    this.rereadTo = base?.rereadTo;
    this.chunks = new ChunkWriter(deps, series?.everyMs);
    this.#dueMs = clock.monotonicMs() + (series ? SAVE_CONTINUOUS_MS : 0);
  }

  /** Takes what an interrupted run has copied, or else the base, as far as the files are there. */
  async load(): Promise<void> {
    const { archive, warn } = this.#deps;
    const { writer, series } = this.#spec;
    const isTrusted = this.#base !== undefined && this.#base === series?.trusted;
    const saved = isTrusted
      ? undefined
      : await archive.unfinished(writer).catch(passOver(this.#deps));
    this.#isSaved = saved !== undefined;
    if (writer === 'full' && this.#goesOn(saved))
      warn('this goes on with an earlier --full, so it may have records that were erased since');
    const base = writer === 'full' ? undefined : this.#base;
    this.keys = keysNeeded(archive.store, this.#goesOn(saved) ? saved : base);
    const known = this.#goesOn(saved)
      ? Object.entries(saved.copies)
      : partitionsOf(base?.topics ?? []);
    for (const [folder, copy] of known) this.byFolder.set(folder, copy);
    if (!isTrusted || series!.suspects.size > 0) await this.#cutAtBadFiles(isTrusted);
  }

  async #cutAtBadFiles(isTrusted: boolean): Promise<void> {
    const { archive, warn, cluster } = this.#deps;
    const { series } = this.#spec;
    const all = entriesIn(this.byFolder);
    const corrupt = isTrusted ? [] : await this.#reread(all);
    const problems = new Map(corrupt.map(({ name, problem }) => [name, problem]));
    const suspects = new Set([...(series?.suspects ?? []), ...corrupt.map(({ folder }) => folder)]);
    // A continuous run checks a long history in the background, and passes on what it finds.
    const stored = series && archive.isLong(all) ? undefined : await listData(archive);
    const lists = all.map(
      ([folder, entries]) =>
        [folder, stored || suspects.has(folder) ? entries : inlineChunks(entries)] as const,
    );
    const bad = await firstBadFiles(archive, lists, ({ name, entry }) =>
      series?.damaged.has(name)
        ? 'is damaged'
        : ((stored && reuseProblemOf(stored.get(name), entry)) ?? problems.get(name)),
    );
    for (const { folder, entry } of bad) {
      const copy = this.byFolder.get(folder)!;
      const chunks = await this.#pager(folder).keep(copy.chunks, 0, entry.from);
      this.byFolder.set(folder, { ...copy, begunMs: cluster.env.clock.wallMs(), chunks });
      // It stays a suspect, as this backup may fail.
      suspects.delete(folder);
    }
    for (const folder of suspects) series?.suspects.delete(folder);
    for (const text of new Set(bad.map(({ name, problem }) => `${name} ${problem}`)))
      warn(`${text}, so its records are copied again`);
  }

  async #reread(lists: EntryLists): Promise<readonly BadFile[]> {
    const bytes = shareOf(lists, this.#spec.series !== undefined);
    try {
      const { bad, rereadTo } = await rereadShare(this.#deps, lists, this.rereadTo, bytes);
      this.rereadTo = rereadTo;
      return bad;
    } catch (error) {
      // An archived file cannot be read, and the listing names it. The next backup reads this share.
      if (error instanceof StoreError && !(error instanceof RefusedError)) return [];
      throw error;
    }
  }

  /** Drops the chunks in pages whose records the logs have deleted. */
  async trim(logs: readonly CutPartition[]): Promise<void> {
    const paged = logs.filter(({ folder }) => this.byFolder.get(folder)?.chunks.some(isPage));
    let failure: unknown;
    await forEachLimited(paged, AT_A_TIME, async ({ folder, startOffset }) => {
      if (failure !== undefined) return;
      const copy = this.byFolder.get(folder)!;
      try {
        const chunks = await this.#pager(folder).keep(copy.chunks, startOffset);
        this.byFolder.set(folder, { ...copy, chunks });
      } catch (error) {
        failure ??= error;
      }
    });
    // Only now, as no file may be written after the lease has ended.
    if (failure !== undefined) throw failure;
  }

  /** Returns the copy, of which some chunks may have moved into pages. */
  async set(folder: string, copy: PartitionCopy): Promise<PartitionCopy> {
    this.byFolder.set(folder, copy);
    const chunks = await this.moveToPages(folder, this.#deps.archive.paging.chunksPerPage);
    if (this.#deps.cluster.env.clock.monotonicMs() >= this.#dueMs) await this.save();
    return { ...copy, chunks };
  }

  /** Moves the chunks that no longer change into pages, if there are `least`. Returns all entries. */
  async moveToPages(
    folder: string,
    least: number = this.#deps.archive.paging.minMoved,
  ): Promise<readonly Entry[]> {
    const copy = this.byFolder.get(folder)!;
    const settled = this.chunks.settled(inlineChunks(copy.chunks));
    if (settled.length < least) return copy.chunks;
    const chunks = await this.#pager(folder).append(
      copy.chunks,
      await this.chunks.unshared(folder, settled),
    );
    this.byFolder.set(folder, { ...copy, chunks });
    return chunks;
  }

  #pager(folder: string): Pager {
    return new Pager(this.#deps.archive, folder, this.#deps.cluster.env.random);
  }

  async save(): Promise<void> {
    const { clock } = this.#deps.cluster.env;
    const { writer, clusterId, series } = this.#spec;
    const beganMs = clock.monotonicMs();
    this.#dueMs = Number.POSITIVE_INFINITY;
    const copies = Object.fromEntries(this.byFolder);
    await this.chunks.flush();
    this.#isSaved = true;
    const unfinished = { clusterId, isFull: writer === 'full', base: this.#base?.id ?? '', copies };
    await this.#deps.archive.saveUnfinished(writer, { ...unfinished, ...this.keys });
    // A long list of chunks must not take the time of the records.
    const leastMs = series ? SAVE_CONTINUOUS_MS : SAVE_MS;
    this.#dueMs = beganMs + Math.max(leastMs, 20 * (clock.monotonicMs() - beganMs));
  }

  /** Merges small chunks for a third of the interval, and stores all packs. The rest can wait. */
  async pack(partitions: Map<string, PartitionBackup>): Promise<void> {
    const { cluster } = this.#deps;
    const { series } = this.#spec;
    if (series === undefined) return;
    const endMs = cluster.env.clock.monotonicMs() + series.everyMs / 3;
    await forEachLimited([...partitions], AT_A_TIME, async ([folder, partition]) => {
      const chunks = await this.chunks.merged(folder, partition.chunks, endMs);
      partitions.set(folder, { ...partition, chunks });
      this.byFolder.set(folder, { ...this.byFolder.get(folder)!, chunks });
    });
    await this.chunks.flush();
  }

  async forget(): Promise<void> {
    if (this.#isSaved) await this.#deps.archive.removeUnfinished(this.#spec.writer);
  }

  /** Only `--full` goes on with a `--full`, so one that can never end holds up no other backup. */
  #goesOn(saved: Unfinished | undefined): saved is Unfinished {
    if (saved?.clusterId !== this.#spec.clusterId) return false;
    if (this.#spec.writer === 'full' || this.#base === undefined) return true;
    return !saved.isFull && (saved.base ?? this.#base.id) === this.#base.id;
  }
}
