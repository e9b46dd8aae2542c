import type { FileSystem, Random } from '../../../../base/env/ports.ts';
import { BloomFilter } from './bloom-filter.ts';
import { Entries, type Hash, type Pointer } from './entries.ts';
import { KeyFile } from './key-file.ts';
import {
  BLOCK_BYTES,
  BLOCK_ENTRIES,
  blockCountOf,
  encodeFooter,
  type KeyFileRange,
  keyFileName,
  sealBlock,
} from './key-file-format.ts';

/** The blocks of one read or write. The work between two of them takes a few milliseconds. */
export const CHUNK_BLOCKS = 64;

/** Entries in the order of a key file. */
export interface SortedSource {
  /** Upper bounds on the file's entries and distinct hashes. */
  readonly count: number;
  readonly hashCount: number;
  /**
   * Copies the next hash into `hash`, and returns its pointer. It returns `empty` if it must be
   * filled first, and `end` after the last entry.
   */
  next(hash: Hash): Pointer | 'empty' | 'end';
  fill(): Promise<void>;
}

export interface WriteTarget {
  readonly files: FileSystem;
  readonly random: Random;
  readonly folder: string;
  readonly signal: AbortSignal;
  readonly maxFilterBytes: number;
}

/**
 * Writes a key file and opens it. Its name need not be durable: without the file, the next start
 * reads the records again.
 */
export async function writeKeyFile(
  target: WriteTarget,
  range: KeyFileRange,
  source: SortedSource,
): Promise<KeyFile> {
  const { files, random, folder, signal } = target;
  const path = `${folder}/${keyFileName(range)}`;
  const file = await files.open(`${path}.tmp`, 'create');
  try {
    await file.truncate(0);
    const blocks = new BlockBuilder(source, random.uint32(), target.maxFilterBytes);
    let position = 0;
    for (let isLast = false; !isLast;) {
      signal.throwIfAborted();
      const state = blocks.fill();
      if (state === 'empty') {
        await source.fill();
        continue;
      }
      isLast = state === 'end';
      const chunk = blocks.takeChunk();
      const footer = isLast ? encodeFooter({ ...range, ...blocks.summary }) : [];
      await file.write(position, [chunk, ...footer]);
      position += chunk.length;
    }
    // Checksums would find what a power cut has torn, but perhaps only after the merged files are
    // gone.
    await file.sync();
    await file.close();
    await files.rename(file.path, path);
  } catch (error) {
    await file.close();
    await files.removeFile(file.path);
    throw error;
  }
  return await KeyFile.open(files, path);
}

/** Packs the entries of a source into blocks, a chunk at a time. */
class BlockBuilder {
  readonly summary: {
    salt: number;
    count: number;
    hashCount: number;
    firsts: Entries;
    filter: BloomFilter;
  };
  readonly #source: SortedSource;
  readonly #chunk: Uint8Array;
  readonly #blocks: Entries[];
  readonly #hash = new Uint32Array(4);
  readonly #lastHash = Entries.allocate(1);
  #takenBlocks = 0;

  constructor(source: SortedSource, salt: number, maxFilterBytes: number) {
    const blockCount = blockCountOf(source.count);
    const chunkBlocks = Math.min(CHUNK_BLOCKS, blockCount + 1);
    this.#source = source;
    this.#chunk = new Uint8Array(chunkBlocks * BLOCK_BYTES);
    this.#blocks = Array.from(
      { length: chunkBlocks },
      (_, at) => new Entries(this.#chunk.subarray(at * BLOCK_BYTES, (at + 1) * BLOCK_BYTES)),
    );
    this.summary = {
      salt,
      count: 0,
      hashCount: 0,
      firsts: Entries.allocate(blockCount),
      filter: BloomFilter.forCount(source.hashCount, maxFilterBytes),
    };
  }

  /** Takes entries until the chunk is `full`, or the source has none to give. */
  fill(): 'full' | 'empty' | 'end' {
    const { summary } = this;
    const hash = this.#hash;
    for (;;) {
      const index = Math.floor(summary.count / BLOCK_ENTRIES);
      const block = this.#blocks[index - this.#takenBlocks];
      if (block === undefined) return 'full';
      const pointer = this.#source.next(hash);
      if (typeof pointer === 'string') return pointer;
      const at = summary.count % BLOCK_ENTRIES;
      if (at === 0) summary.firsts.set(index, hash, pointer);
      block.set(at, hash, pointer);
      if (summary.count++ > 0 && this.#lastHash.compare(0, hash) === 0) continue;
      this.#lastHash.set(0, hash, 0);
      summary.filter.add(hash);
      summary.hashCount++;
    }
  }

  /** The blocks that were filled since the last call. They are valid until the next `fill`. */
  takeChunk(): Uint8Array {
    const count = blockCountOf(this.summary.count) - this.#takenBlocks;
    for (const { bytes } of this.#blocks.slice(0, count))
      sealBlock(bytes, this.summary.salt, this.#takenBlocks++);
    return this.#chunk.subarray(0, count * BLOCK_BYTES);
  }
}
