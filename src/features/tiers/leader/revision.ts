import type { Random } from '../../../base/env/ports.ts';
import { randomId } from '../../../base/env/random-id.ts';
import { assert } from '../../../base/model/assert.ts';
import { CHUNKS_PER_PAGE, PageEditor } from '../../../base/object-store/pages.ts';
import type { EpochStart } from '../../../core/log/format/leader-epochs.ts';
import type { TierPointer } from '../../../core/metadata/tiers.ts';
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
  readonly #editor: PageEditor<ChunkEntry, Entry>;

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
    this.#editor = new PageEditor<ChunkEntry, Entry>({
      itemsPerPage: chunksPerPage,
      rangeOf: ({ baseOffset, endOffset }) => [baseOffset, endOffset],
      read: (page) => objects.page(page),
      write: (chunks) => this.#putPage(chunks),
    });
  }

  async putChunk(writer: ChunkWriter, nowMs: number): Promise<ChunkEntry> {
    const { entry, object } = writer.finish(this.#newName('chunk'), nowMs);
    await this.#put(entry.name, object);
    return entry;
  }

  async append(chunks: readonly ChunkEntry[]): Promise<void> {
    const pages = await this.#editor.append(this.root.pages, chunks);
    this.root = { ...this.root, pages };
  }

  /** Puts chunks of one page in the place of those with the same offsets. */
  async replace(chunks: readonly ChunkEntry[]): Promise<void> {
    const at = indexAt(this.root.pages, chunks[0]!.baseOffset);
    const old = await this.#objects.page(this.root.pages[at]!);
    const pages = await this.#editor.replace(
      this.root.pages,
      at,
      old.map((each) => chunks.find(({ baseOffset }) => baseOffset === each.baseOffset) ?? each),
    );
    this.root = { ...this.root, pages };
  }

  /** Keeps only the chunks that have an offset of this range. */
  async keep(from: number, to: number = Number.POSITIVE_INFINITY): Promise<void> {
    const pages = await this.#editor.keep(this.root.pages, from, to);
    this.root = { ...this.root, startOffset: from, pages };
    this.root = { ...this.root, erasedTo: Math.min(this.root.erasedTo, endOf(this.root)) };
  }

  /**
   * Writes the root.
   *
   * @param allEpochs those of the log
   * @param writerEpoch lets a restore from the bucket recognize the root of a deposed leader
   */
  async finish(allEpochs: readonly EpochStart[], writerEpoch: number): Promise<RootSummary> {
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

  async #putPage(chunks: readonly ChunkEntry[]): Promise<Entry> {
    assert(isGapless(chunks), 'a page has no gap');
    const name = this.#newName('page');
    await this.#put(name, pageFormat.encode(name, chunks));
    return {
      name,
      baseOffset: chunks[0]!.baseOffset,
      endOffset: chunks.at(-1)!.endOffset,
      bytes: bytesOf(chunks),
      maxTimestampMs: maxTimestampOf(chunks),
      markers: chunks.reduce((sum, { markers }) => sum + markers, 0),
    };
  }

  #newName(kind: ObjectKind, stamp?: number): string {
    return objectName(this.#number, randomId(this.#random), kind, stamp);
  }

  #put(name: string, bytes: Uint8Array): Promise<void> {
    return this.#objects.bucket.put(this.#objects.folder + name, bytes);
  }
}
