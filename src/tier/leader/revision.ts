import type { Random } from '../../env/ports.ts';
import { randomId } from '../../env/random-id.ts';
import type { EpochStart } from '../../log/format/leader-epochs.ts';
import type { TierPointer } from '../../metadata/tiers.ts';
import { assert } from '../../model/assert.ts';
import type { ChunkWriter } from '../format/chunk.ts';
import {
  bytesOf,
  type ChunkEntry,
  type Entry,
  endOf,
  indexAt,
  isGapless,
  maxTimestampOf,
  pageFormat,
  type Root,
  rootFormat,
} from '../format/manifest.ts';
import { type ObjectKind, objectName } from '../format/object-names.ts';
import type { PartitionObjects } from '../partition-objects.ts';

const CHUNKS_PER_PAGE = 512;

/** The part of a pointer that follows from its root. */
export type RootSummary = Omit<TierPointer, 'evictedTo' | 'evictedTimestampMs' | 'sweep'>;

/**
 * Writes the objects for the next commit of a partition. It removes nothing, also after a failure:
 * a commit whose response is lost may have succeeded.
 */
export class Revision {
  root: Root;
  readonly #number: number;
  readonly #objects: PartitionObjects;
  readonly #random: Random;
  readonly #chunksPerPage: number;

  constructor(
    number: number,
    root: Root,
    objects: PartitionObjects,
    random: Random,
    chunksPerPage: number = CHUNKS_PER_PAGE,
  ) {
    this.root = root;
    this.#number = number;
    this.#objects = objects;
    this.#random = random;
    this.#chunksPerPage = chunksPerPage;
  }

  async putChunk(writer: ChunkWriter, nowMs: number): Promise<ChunkEntry> {
    const { entry, object } = writer.finish(this.#newName('chunk'), nowMs);
    await this.#put(entry.name, object);
    return entry;
  }

  async append(chunks: readonly ChunkEntry[]): Promise<void> {
    const { pages } = this.root;
    const last = pages.length === 0 ? [] : await this.#objects.page(pages.at(-1)!);
    await this.#replacePage(Math.max(0, pages.length - 1), [...last, ...chunks]);
  }

  /** Puts chunks of one page in the place of those with the same offsets. */
  async replace(chunks: readonly ChunkEntry[]): Promise<void> {
    const at = indexAt(this.root.pages, chunks[0]!.baseOffset);
    const old = await this.#objects.page(this.root.pages[at]!);
    await this.#replacePage(
      at,
      old.map((each) => chunks.find(({ baseOffset }) => baseOffset === each.baseOffset) ?? each),
    );
  }

  /** Keeps only the chunks that have an offset of this range. */
  async keep(from: number, to: number = Number.POSITIVE_INFINITY): Promise<void> {
    const isKept = ({ baseOffset, endOffset }: Entry): boolean =>
      endOffset > from && baseOffset < to;
    const pages = this.root.pages.filter(isKept);
    this.root = { ...this.root, startOffset: from, pages };
    for (const [at, page] of pages.entries()) {
      if (page.baseOffset >= from && page.endOffset <= to) continue;
      const chunks = await this.#objects.page(page);
      if (!chunks.every(isKept)) await this.#replacePage(at, chunks.filter(isKept));
    }
    this.root = { ...this.root, erasedTo: Math.min(this.root.erasedTo, endOf(this.root)) };
  }

  /**
   * Writes the root.
   *
   * @param allEpochs those of the log
   * @param writerEpoch lets a restore from the bucket recognize the root of a deposed leader
   */
  async finish(allEpochs: readonly EpochStart[], writerEpoch?: number): Promise<RootSummary> {
    const { startOffset, erasureSinceMs, pages } = this.root;
    const endOffset = endOf(this.root);
    const epochs = allEpochs.filter((each) => pages.length > 0 && each.startOffset < endOffset);
    const root = pages.length === 0 ? '' : this.#newName('root', writerEpoch);
    if (root !== '') {
      assert(isGapless(pages) && pages[0]!.baseOffset <= startOffset, 'a manifest has no gap');
      await this.#put(root, rootFormat.encode(root, { ...this.root, epochs }));
    }
    const sums = { bytes: bytesOf(pages), maxTimestampMs: maxTimestampOf(pages) };
    const lastEpoch = epochs.at(-1)?.epoch ?? -1;
    return {
      revision: this.#number,
      root,
      startOffset,
      endOffset,
      lastEpoch,
      erasureSinceMs,
      ...sums,
    };
  }

  async #replacePage(at: number, all: readonly ChunkEntry[]): Promise<void> {
    assert(isGapless(all), 'a page has no gap');
    const pages: Entry[] = [];
    for (let first = 0; first < all.length; first += this.#chunksPerPage) {
      const chunks = all.slice(first, first + this.#chunksPerPage);
      const name = this.#newName('page');
      await this.#put(name, pageFormat.encode(name, chunks));
      pages.push({
        name,
        baseOffset: chunks[0]!.baseOffset,
        endOffset: chunks.at(-1)!.endOffset,
        bytes: bytesOf(chunks),
        maxTimestampMs: maxTimestampOf(chunks),
        markers: chunks.reduce((sum, { markers }) => sum + markers, 0),
      });
    }
    this.root = { ...this.root, pages: this.root.pages.toSpliced(at, 1, ...pages) };
  }

  #newName(kind: ObjectKind, stamp?: number): string {
    return objectName(this.#number, randomId(this.#random), kind, stamp);
  }

  #put(name: string, bytes: Uint8Array): Promise<void> {
    return this.#objects.bucket.put(this.#objects.folder + name, bytes);
  }
}
