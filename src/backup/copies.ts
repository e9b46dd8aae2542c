import { forEachLimited } from '../env/concurrency.ts';
import { DamageError } from '../object-store/store.ts';
import { type Archive, problemOf } from './archive.ts';
import type { Cluster } from './cluster.ts';
import {
  type Chunk,
  type ChunkFacts,
  chunkName,
  type Manifest,
  type PartitionBackup,
  type PartitionCopy,
  partitionsOf,
  type Unfinished,
  type Writer,
} from './manifest.ts';
import { merge, mergesOf, Packer } from './packs.ts';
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

/** What a continuous run hands from one backup to the next. */
export interface Series {
  readonly everyMs: number;
  /** A backup whose files need no check. */
  trusted: Manifest | undefined;
  /** The last backup that the run has made. */
  lastId?: string;
  /** The files that a merge could not read. */
  readonly damaged: Set<string>;
}

/** One backup that is being made. */
export interface Job {
  readonly writer: Writer;
  readonly clusterId: string;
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
  readonly #deps: BackupDeps;
  readonly #job: Job;
  readonly #base: Manifest | undefined;
  readonly #packer: Packer | undefined;
  readonly #beganMs: number;
  readonly #written = new Set<Chunk>();
  #dueMs: number;
  #isSaved = false;

  constructor(deps: BackupDeps, job: Job, base: Manifest | undefined) {
    const { clock, random } = deps.cluster.env;
    const { series } = job;
    this.#deps = deps;
    this.#job = job;
    this.#base = base;
    this.#beganMs = clock.wallMs();
    this.#packer = series && new Packer(deps.archive.store, random, this.#beganMs, series.everyMs);
    this.#dueMs = clock.monotonicMs() + (series ? SAVE_CONTINUOUS_MS : 0);
  }

  /** Takes what an interrupted run has copied, or else the base, as far as the files are there. */
  async load(): Promise<void> {
    const { archive, warn, cluster } = this.#deps;
    const { writer, series } = this.#job;
    const isTrusted = this.#base !== undefined && this.#base === series?.trusted;
    const saved = isTrusted
      ? undefined
      : await archive.unfinished(writer).catch(passOver(this.#deps));
    this.#isSaved = saved !== undefined;
    if (writer === 'full' && this.#goesOn(saved))
      warn('this goes on with an earlier --full, so it may have records that were erased since');
    const known = this.#goesOn(saved)
      ? Object.entries(saved.copies)
      : partitionsOf(writer === 'full' ? [] : (this.#base?.topics ?? []));
    for (const [folder, copy] of known) this.byFolder.set(folder, copy);
    if (isTrusted) return;
    const files = await archive.files('data/');
    const warnings = new Set<string>();
    for (const [folder, copy] of this.byFolder) {
      for (const [at, chunk] of copy.chunks.entries()) {
        const name = chunkName(folder, chunk);
        const file = files.get(name);
        const problem = series?.damaged.has(name)
          ? 'is damaged'
          : problemOf(file?.isTemporary ? { ...file, isArchived: true } : file, chunk);
        if (problem === undefined) continue;
        warnings.add(`${name} ${problem}, so its records are copied again`);
        const begunMs = cluster.env.clock.wallMs();
        this.byFolder.set(folder, { ...copy, begunMs, chunks: copy.chunks.slice(0, at) });
        break;
      }
    }
    for (const text of warnings) warn(text);
  }

  async write(folder: string, facts: ChunkFacts, batches: Uint8Array): Promise<Chunk> {
    if (!this.#packer) return await this.#deps.archive.writeChunk(folder, facts, batches);
    const chunk = await this.#packer.add(facts, batches);
    this.#written.add(chunk);
    return chunk;
  }

  async set(folder: string, copy: PartitionCopy): Promise<void> {
    this.byFolder.set(folder, copy);
    if (this.#deps.cluster.env.clock.monotonicMs() >= this.#dueMs) await this.save();
  }

  async save(): Promise<void> {
    const { clock } = this.#deps.cluster.env;
    const { writer, clusterId, series } = this.#job;
    const beganMs = clock.monotonicMs();
    this.#dueMs = Number.POSITIVE_INFINITY;
    const copies = structuredClone(Object.fromEntries(this.byFolder));
    await this.#packer?.flush();
    this.#isSaved = true;
    const unfinished = { clusterId, isFull: writer === 'full', base: this.#base?.id ?? '', copies };
    await this.#deps.archive.saveUnfinished(writer, unfinished);
    // A long list of chunks must not take the time of the records.
    const leastMs = series ? SAVE_CONTINUOUS_MS : SAVE_MS;
    this.#dueMs = beganMs + Math.max(leastMs, 20 * (clock.monotonicMs() - beganMs));
  }

  /** Merges small chunks for a third of the interval, and stores all packs. The rest can wait. */
  async pack(partitions: Map<string, PartitionBackup>): Promise<void> {
    const { archive, cluster, transfer } = this.#deps;
    const { series } = this.#job;
    const packer = this.#packer;
    if (series === undefined || packer === undefined) return;
    const endMs = cluster.env.clock.monotonicMs() + series.everyMs / 3;
    await forEachLimited([...partitions], AT_A_TIME, async ([folder, partition]) => {
      const chunks = [...partition.chunks];
      // A file that no manifest has ever named would outlast the next prune.
      const older = chunks.filter((chunk) => !this.#written.has(chunk));
      for (const run of mergesOf(older, this.#beganMs)) {
        if (cluster.env.clock.monotonicMs() > endMs) break;
        const merged = await merge(run, archive.readChunks(folder, run), packer);
        chunks.splice(chunks.indexOf(run[0]!), run.length, merged);
        await transfer.moved(merged.bytes, cluster.signal);
      }
      partitions.set(folder, { ...partition, chunks });
      this.byFolder.set(folder, { ...this.byFolder.get(folder)!, chunks });
    });
    await packer.flush();
  }

  async forget(): Promise<void> {
    if (this.#isSaved) await this.#deps.archive.removeUnfinished(this.#job.writer);
  }

  /** Only `--full` goes on with a `--full`, so one that can never end holds up no other backup. */
  #goesOn(saved: Unfinished | undefined): saved is Unfinished {
    if (saved?.clusterId !== this.#job.clusterId) return false;
    if (this.#job.writer === 'full' || this.#base === undefined) return true;
    return !saved.isFull && (saved.base ?? this.#base.id) === this.#base.id;
  }
}
