import { DamageError } from '../../base/object-store/store.ts';
import type { Archive } from './archive.ts';
import type { Cluster } from './cluster.ts';
import { type Chunk, type ChunkFacts, type Entry, factsOf, inlineChunks } from './manifest.ts';
import { isMergeable, merge, mergesOf, Packer, runsOf } from './packs.ts';
import type { Transfer } from './transfer.ts';

interface ChunkWriterDeps {
  readonly archive: Archive;
  readonly cluster: Cluster;
  readonly transfer: Transfer;
  warn(text: string): void;
}

/** Stores the chunks of one backup. A continuous backup packs small ones, and merges them later. */
export class ChunkWriter {
  readonly #deps: ChunkWriterDeps;
  readonly #packer: Packer | undefined;
  readonly #beganMs: number;
  readonly #written = new WeakSet<Chunk>();

  /** @param everyMs the interval of a continuous backup */
  constructor(deps: ChunkWriterDeps, everyMs: number | undefined) {
    const { clock, random } = deps.cluster.env;
    this.#deps = deps;
    this.#beganMs = clock.wallMs();
    if (everyMs !== undefined)
      this.#packer = new Packer(deps.archive.store, random, this.#beganMs, everyMs);
  }

  async write(folder: string, facts: ChunkFacts, batches: Uint8Array): Promise<Chunk> {
    if (!this.#packer) return await this.#deps.archive.writeChunk(folder, facts, batches);
    const chunk = await this.#packer.add(facts, batches);
    this.#written.add(chunk);
    return chunk;
  }

  /** Stores all packs. */
  async flush(): Promise<void> {
    await this.#packer?.flush();
  }

  /** For a continuous backup: merges the small chunks that are due, until a monotonic time. */
  async merged(folder: string, entries: readonly Entry[], endMs: number): Promise<Entry[]> {
    const { archive, cluster, transfer } = this.#deps;
    const chunks = [...entries];
    // A file that no manifest has ever named would outlast the next prune.
    const older = inlineChunks(chunks).filter((chunk) => !this.#written.has(chunk));
    for (const run of mergesOf(older, this.#beganMs)) {
      if (cluster.env.clock.monotonicMs() > endMs) break;
      const merged = await merge(run, archive.readChunks(folder, run), this.#packer!);
      chunks.splice(chunks.indexOf(run[0]!), run.length, merged);
      await transfer.moved(merged.bytes, cluster.signal);
    }
    return chunks;
  }

  /** Those that no longer change: the last may be read again, and small ones may be merged. */
  settled(inline: readonly Chunk[]): Chunk[] {
    // A pack that no manifest has ever named would outlast the next prune.
    const isNew = (chunk: Chunk): boolean => chunk.shared !== undefined && this.#written.has(chunk);
    const firstNew = inline.findIndex(isNew);
    const older = inline.slice(0, firstNew < 0 ? inline.length - 1 : firstNew);
    const count = older.findLastIndex((chunk) => !isMergeable(chunk)) + 1;
    return inline.slice(0, Math.max(count, inline.length - this.#deps.archive.paging.maxInline));
  }

  /** In a page, a chunk would keep a shared pack for good, with the deleted records of others. */
  async unshared(folder: string, settled: readonly Chunk[]): Promise<Chunk[]> {
    const { archive, warn } = this.#deps;
    const chunks = [...settled];
    for (const run of runsOf(settled, ({ shared }) => shared !== undefined)) {
      if (run.some((chunk) => this.#written.has(chunk))) await this.#packer?.flush();
      try {
        const parts = [];
        for await (const bytes of archive.readChunks(folder, run)) parts.push(bytes);
        const [facts, batches] = [factsOf(run), Buffer.concat(parts)];
        const alone = await (this.#packer?.addAlone(facts, batches) ??
          archive.writeChunk(folder, facts, batches));
        chunks.splice(chunks.indexOf(run[0]!), run.length, alone);
      } catch (error) {
        // Only a continuous run remembers the damage, and copies those records again.
        if (this.#packer !== undefined || !(error instanceof DamageError)) throw error;
        warn(`${error.message}, and this backup needs it; run "varve backup create --full"`);
      }
    }
    return chunks;
  }
}
