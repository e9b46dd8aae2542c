import type { PartitionId } from '../../base/model/ids.ts';
import type { ByteRange } from '../../base/object-store/store.ts';
import type { TierPointer } from '../../core/metadata/tiers.ts';
import type { Bucket } from './bucket.ts';
import { type Block, checkBlocks, indexFormat, keysFormat } from './format/chunk.ts';
import {
  bytesOf,
  type ChunkEntry,
  type Entry,
  emptyRoot,
  indexAt,
  pageFormat,
  type Root,
  rootFormat,
} from './format/manifest.ts';
import type { NamedPart } from './format/named-part.ts';
import { partitionFolder } from './format/object-names.ts';
import { type LoadCache, type Loaded, when } from './load-cache.ts';

/** About what an entry or a block takes in memory. */
const ITEM_BYTES = 200;

/** Reads the objects of one partition, and checks them. All methods throw `StoreError`. */
export class PartitionObjects {
  readonly folder: string;
  readonly bucket: Bucket;
  readonly #id: PartitionId;
  readonly #cache: LoadCache | undefined;

  /** @param cache for roots, pages and indexes */
  constructor(id: PartitionId, bucket: Bucket, cache?: LoadCache) {
    this.folder = partitionFolder(id);
    this.bucket = bucket;
    this.#id = id;
    this.#cache = cache;
  }

  /** For work that must notice a lost object, which the cache would hide. */
  get uncached(): PartitionObjects {
    return new PartitionObjects(this.#id, this.bucket);
  }

  rootOf({ root, startOffset }: TierPointer): Loaded<Root> {
    return root === '' ? emptyRoot(startOffset) : this.root(root);
  }

  root(name: string): Loaded<Root> {
    return this.#cached(name, rootFormat, ({ pages, epochs }) => pages.length + epochs.length);
  }

  page({ name }: Entry): Loaded<readonly ChunkEntry[]> {
    return this.#cached(name, pageFormat, ({ length }) => length);
  }

  index({ name, bytes, indexBytes }: ChunkEntry): Loaded<readonly Block[]> {
    return this.#cached(name, indexFormat, ({ length }) => length, {
      start: bytes,
      length: indexBytes,
    });
  }

  keyHashes({ name, bytes, indexBytes, keyBytes }: ChunkEntry): Promise<readonly number[]> {
    return this.#read(name, keysFormat, { start: bytes + indexBytes, length: keyBytes });
  }

  /** The batches of blocks that follow each other. */
  batches({ name }: ChunkEntry, blocks: readonly Block[]): Promise<Uint8Array> {
    const checked = (bytes: Uint8Array): Uint8Array => {
      checkBlocks(blocks, bytes);
      return bytes;
    };
    return this.bucket.read(this.folder + name, checked, {
      start: blocks[0]!.position,
      length: bytesOf(blocks),
    });
  }

  /** @param at an offset that the root covers */
  chunkAt({ pages }: Root, at: number): Loaded<ChunkEntry> {
    return when(this.page(pages[indexAt(pages, at)]!), (chunks) => chunks[indexAt(chunks, at)]!);
  }

  /** The chunks that pass a test, in order. It reads only the pages that pass it, too. */
  async *chunks(
    root: Root,
    isWanted: (entry: Entry) => boolean = () => true,
  ): AsyncGenerator<ChunkEntry, undefined> {
    for (const page of root.pages)
      if (isWanted(page)) yield* (await this.page(page)).filter(isWanted);
  }

  /** The names of a root and of all that it lists. */
  async namesUnder(name: string): Promise<Set<string>> {
    if (name === '') return new Set();
    const root = await this.root(name);
    const names = new Set([name, ...root.pages.map((page) => page.name)]);
    for await (const chunk of this.chunks(root)) names.add(chunk.name);
    return names;
  }

  #cached<T>(
    name: string,
    format: NamedPart<T>,
    countOf: (value: T) => number,
    range?: ByteRange,
  ): Loaded<T> {
    const load = () => this.#read(name, format, range);
    return this.#cache?.get(name, load, (value) => countOf(value) * ITEM_BYTES) ?? load();
  }

  #read<T>(name: string, { decode }: NamedPart<T>, range?: ByteRange): Promise<T> {
    return this.bucket.read(this.folder + name, (bytes) => decode(name, bytes), range);
  }
}
