import { ByteReader, CorruptError } from '../../../../base/codec/reader.ts';
import type { File, FileSystem } from '../../../../base/env/ports.ts';
import { Entries, type Hash, type Pointer, type PointerRange } from './entries.ts';
import {
  BLOCK_BYTES,
  BLOCK_ENTRIES,
  blockCountOf,
  checkBlock,
  decodeFooter,
  type KeyFileFooter,
} from './key-file-format.ts';

/** An open key file. Its footer is in memory. Its methods throw `CorruptError` or `FileError`. */
export class KeyFile {
  readonly path: string;
  readonly footer: KeyFileFooter;
  readonly blockCount: number;
  readonly #file: File;

  private constructor(file: File, footer: KeyFileFooter) {
    this.path = file.path;
    this.footer = footer;
    this.blockCount = blockCountOf(footer.count);
    this.#file = file;
  }

  static async open(files: FileSystem, path: string): Promise<KeyFile> {
    const file = await files.open(path, 'read');
    try {
      const end = (await file.size()) - 4;
      const length = new ByteReader(await file.read(Math.max(0, end), 4)).uint32();
      if (length > end) throw new CorruptError(`the footer claims ${length} bytes`);
      return new KeyFile(file, decodeFooter(await file.read(end - length, length)));
    } catch (error) {
      await file.close();
      throw error;
    }
  }

  /** False if the file certainly has no such pointer. It reads nothing. */
  mayHave(hash: Hash, { from, to }: PointerRange): boolean {
    const { baseOffset, endOffset, filter } = this.footer;
    return from < endOffset * 4 && to > baseOffset * 4 && filter.mayHave(hash);
  }

  async find(hash: Hash, { from, to, isBackwards, limit }: PointerRange): Promise<Pointer[]> {
    const { firsts } = this.footer;
    const first = Math.max(0, firsts.countBefore(this.blockCount, hash, from) - 1);
    const last = firsts.countBefore(this.blockCount, hash, to) - 1;
    const found: Pointer[] = [];
    for (let step = 0; step <= last - first && found.length < limit; step++) {
      const index = isBackwards ? last - step : first + step;
      const block = (await this.readBlocks(index, 1))[0]!;
      const count = this.countIn(index);
      const low = block.countBefore(count, hash, from);
      const high = block.countBefore(count, hash, to);
      for (let taken = 0; taken < high - low && found.length < limit; taken++) {
        found.push(block.pointer(isBackwards ? high - 1 - taken : low + taken));
      }
    }
    return found;
  }

  /** The number of entries in a block. */
  countIn(index: number): number {
    return Math.min(BLOCK_ENTRIES, this.footer.count - index * BLOCK_ENTRIES);
  }

  async readBlocks(first: number, count: number): Promise<Entries[]> {
    const length = count * BLOCK_BYTES;
    // Memory of its own is aligned, as `Entries` needs it.
    const bytes = await this.#file.read(first * BLOCK_BYTES, length, new Uint8Array(length));
    return Array.from({ length: count }, (_, at) => {
      const block = bytes.subarray(at * BLOCK_BYTES, (at + 1) * BLOCK_BYTES);
      checkBlock(block, this.footer.salt, first + at);
      return new Entries(block);
    });
  }

  close(): Promise<void> {
    return this.#file.close();
  }
}
