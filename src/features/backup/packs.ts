import { crc32c } from '../../base/codec/crc32c.ts';
import type { Random } from '../../base/env/ports.ts';
import { randomId } from '../../base/env/random-id.ts';
import type { Store } from '../../base/object-store/store.ts';
import {
  bytesOf,
  CHUNK_BYTES,
  type Chunk,
  type ChunkFacts,
  factsOf,
  packName,
} from './manifest.ts';

/** A larger chunk gets a pack of its own. */
const SHARED_BYTES = 128 * 1024;
const PACK_BYTES = 2 * 1024 * 1024;
/** A shared pack lasts this many times as long as one of the level below. */
const LEVEL_FACTOR = 8;
/** How many small packs of one partition are merged into one. */
const MERGED_PACKS = PACK_BYTES / SHARED_BYTES;

interface OpenPack {
  readonly id: string;
  readonly parts: Uint8Array[];
  bytes: number;
}

/**
 * Writes the chunks of one continuous backup. Small chunks of all partitions share files. No name
 * is used twice, so a prune at the same time cannot remove a file that was just written.
 */
export class Packer {
  readonly #store: Store;
  readonly #random: Random;
  readonly #nowMs: number;
  readonly #everyMs: number;
  /** By level. */
  readonly #open = new Map<number, OpenPack>();
  readonly #writes: Promise<void>[] = [];

  constructor(store: Store, random: Random, nowMs: number, everyMs: number) {
    this.#store = store;
    this.#random = random;
    this.#nowMs = nowMs;
    this.#everyMs = everyMs;
  }

  /** The chunk is stored only after `flush`. */
  async add(facts: ChunkFacts, batches: Uint8Array, level = 0): Promise<Chunk> {
    if (batches.length >= SHARED_BYTES) return await this.addAlone(facts, batches);
    const chunk = { ...facts, bytes: batches.length, crc: crc32c(batches) };
    const pack = this.#open.get(level) ?? { id: randomId(this.#random), parts: [], bytes: 0 };
    this.#open.set(level, pack);
    // All chunks of a level become due together, so their packs become free as a whole.
    const spanMs = this.#everyMs * LEVEL_FACTOR ** (level + 1);
    const dueMs = (Math.floor(this.#nowMs / spanMs) + 1) * spanMs;
    const shared = { at: pack.bytes, level, dueMs };
    pack.parts.push(batches);
    pack.bytes += batches.length;
    if (pack.bytes >= PACK_BYTES) await this.#write(level, pack);
    return { ...chunk, pack: pack.id, shared };
  }

  /** Stores the chunk at once, in a pack of its own. */
  async addAlone(facts: ChunkFacts, batches: Uint8Array): Promise<Chunk> {
    const chunk = {
      ...facts,
      bytes: batches.length,
      crc: crc32c(batches),
      pack: randomId(this.#random),
    };
    await this.#store.put(packName(chunk.pack), batches);
    return chunk;
  }

  /** Rejects if any chunk so far could not be stored. */
  async flush(): Promise<void> {
    for (const [level, pack] of this.#open) void this.#write(level, pack);
    await Promise.all(this.#writes);
  }

  #write(level: number, { id, parts }: OpenPack): Promise<void> {
    this.#open.delete(level);
    const writing = this.#store.put(packName(id), Buffer.concat(parts));
    this.#writes.push(writing);
    return writing;
  }
}

/** Decides which neighbours among the chunks of a partition become one chunk each. */
export function mergesOf(chunks: readonly Chunk[], nowMs: number): Chunk[][] {
  const small = runsOf(chunks, isMergeable);
  return small.flatMap((run) =>
    isFull(run) || run.filter(({ shared }) => !shared).length >= MERGED_PACKS
      ? [run]
      : runsOf(run, ({ shared }) => shared !== undefined && shared.dueMs <= nowMs),
  );
}

export const isMergeable = ({ pack, bytes }: Chunk): boolean =>
  pack !== undefined && bytes < PACK_BYTES;

const isFull = (run: readonly Chunk[]): boolean => bytesOf(run) > CHUNK_BYTES - PACK_BYTES;

export function runsOf(chunks: readonly Chunk[], belongs: (chunk: Chunk) => boolean): Chunk[][] {
  const runs: Chunk[][] = [];
  for (const chunk of chunks.filter(belongs)) {
    const run = runs.at(-1);
    if (run?.at(-1)?.to === chunk.from && !isFull(run)) run.push(chunk);
    else runs.push([chunk]);
  }
  return runs;
}

/** Writes neighbours again as one chunk. */
export async function merge(
  run: readonly Chunk[],
  contents: AsyncIterable<Uint8Array>,
  packer: Packer,
): Promise<Chunk> {
  const level = 1 + Math.max(...run.map(({ shared }) => shared?.level ?? 0));
  const parts = [];
  for await (const bytes of contents) parts.push(bytes);
  return await packer.add(factsOf(run), Buffer.concat(parts), level);
}
