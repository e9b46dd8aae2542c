import { mapLimited } from '../../../base/env/concurrency.ts';
import { TimeSlices } from '../../../base/env/time-slices.ts';
import { offset } from '../../../base/model/ids.ts';
import { DamageError } from '../../../base/object-store/store.ts';
import { BatchCleaner } from '../../../core/log/compaction/batch-cleaner.ts';
import type { TopicLogConfig } from '../../../core/log/topic-config.ts';
import { BatchView } from '../../../core/records/batch-view.ts';
import { markersIn } from '../../../core/records/erase-marker.ts';
import { emptyBatch } from '../../../core/records/rebuild-batch.ts';
import { splitBatches } from '../../../core/records/validate-batch.ts';
import { ChunkWriter, hashOfKey } from '../format/chunk.ts';
import { type ChunkEntry, indexAt, type Root } from '../format/manifest.ts';
import type { PartitionObjects } from '../partition-objects.ts';
import type { TierDeps } from '../tier-deps.ts';
import type { Revision } from './revision.ts';
import type { Uploader } from './uploader.ts';

/** The memory for the keys of one pass. Further markers wait for the next. */
const KEYS_BYTES = 32 * 1024 * 1024;
const KEY_OVERHEAD_BYTES = 128;
const READS_AT_A_TIME = 8;

/** When the markers of a chunk were written, at the latest. */
export const markedMs = ({ maxTimestampMs, uploadedMs }: ChunkEntry): number =>
  Math.max(1, Math.min(maxTimestampMs, uploadedMs));

/** A pass costs a request for each chunk, so markers gather for half of the time that they may take. */
export const erasureDelayMs = ({
  minCompactionLagMs,
  maxCompactionLagMs,
}: TopicLogConfig): number => Math.max(minCompactionLagMs, maxCompactionLagMs / 2);

const textOf = (key: Uint8Array): string => Buffer.from(key).toString('latin1');

/**
 * Removes from the chunks of an event store what some uploaded markers have erased. It does not ask
 * the key index, which lacks the events that were erased on a disk before this replica copied them.
 */
export class ErasurePass {
  readonly #objects: PartitionObjects;
  readonly #uploader: Uploader;
  readonly #slices: TimeSlices;
  /** The offset of the last marker of each key. */
  readonly #markers = new Map<string, number>();
  readonly #hashes = new Set<number>();
  /** The pass has the markers before this offset. */
  #endOffset = 0;
  #searchedTo = 0;
  #keyBytes = 0;
  /** Chunks of one page that may have erased events. The caller removes those that are done. */
  suspects: ChunkEntry[] = [];
  /** Set if the pass had to leave out a lost object. */
  damage: DamageError | undefined;
  /** Whether `readMarkers` has come to its end. */
  hasMarkers = false;

  constructor(objects: PartitionObjects, uploader: Uploader, { clock, timers }: TierDeps) {
    this.#objects = objects;
    this.#uploader = uploader;
    this.#slices = new TimeSlices(clock, timers);
  }

  get isDone(): boolean {
    return this.suspects.length === 0 && this.#searchedTo >= this.#endOffset;
  }

  /** Whether the memory for keys ran out before the markers did. */
  get isFull(): boolean {
    return this.#keyBytes >= KEYS_BYTES;
  }

  /** Reserves space for the markers that follow. */
  beginAgain(): void {
    this.#markers.clear();
    this.#hashes.clear();
    this.#keyBytes = 0;
    this.#searchedTo = 0;
    this.hasMarkers = false;
  }

  /**
   * Begins the pass. After a failure it goes on where it was.
   *
   * @param untilMs later markers wait, as a client may still repeat an append that they erase
   */
  async readMarkers(root: Root, untilMs: number): Promise<void> {
    for await (const chunk of this.#marked(root, Math.max(root.erasedTo, this.#endOffset))) {
      if (markedMs(chunk) > untilMs || this.isFull) break;
      const read = this.#uploader.semaphore.run(() =>
        this.#visit(chunk, (batch) => {
          for (const { key, offset: at } of markersIn(batch)) {
            this.#markers.set(textOf(key), at);
            this.#hashes.add(hashOfKey(key));
            this.#keyBytes += key.length + KEY_OVERHEAD_BYTES;
          }
        }),
      );
      await this.#ifWhole(() => read);
      this.#endOffset = chunk.endOffset;
    }
    this.hasMarkers = true;
  }

  /** Looks for `suspects` in the next chunks. */
  async search({ pages }: Root): Promise<void> {
    const entry = pages[indexAt(pages, this.#searchedTo)]!;
    const page = (await this.#ifWhole(() => this.#objects.page(entry))) ?? [];
    const first = indexAt(page, this.#searchedTo);
    const chunks = page
      .slice(first, first + READS_AT_A_TIME)
      .filter(({ baseOffset }) => baseOffset < this.#endOffset);
    const hashes = await Promise.all(
      chunks.map((chunk) => this.#ifWhole(() => this.#objects.keyHashes(chunk))),
    );
    this.suspects = chunks.filter((_, at) => hashes[at]?.some((hash) => this.#hashes.has(hash)));
    this.#searchedTo = (chunks.at(-1) ?? entry).endOffset;
  }

  /** Writes the `suspects` again, without the erased events. */
  async rewrite(revision: Revision): Promise<void> {
    const rewritten = await mapLimited(this.suspects, 2, async ({ baseOffset }) => {
      // A commit whose response was lost may have replaced the chunk.
      const chunk = await this.#objects.chunkAt(revision.root, baseOffset);
      return await this.#uploader.semaphore.run(() =>
        this.#ifWhole(() => this.#rewriteOne(revision, chunk)),
      );
    });
    const changed = rewritten.filter((each) => each !== undefined);
    if (changed.length > 0) await revision.replace(changed);
  }

  /** Notes that the chunks obey the markers of this pass. */
  async finish(revision: Revision): Promise<void> {
    const erasedTo = Math.max(revision.root.erasedTo, this.#endOffset);
    const { value: next } = await this.#marked(revision.root, erasedTo).next();
    revision.root = { ...revision.root, erasedTo, erasureSinceMs: next ? markedMs(next) : 0 };
  }

  async #ifWhole<T>(read: () => T | Promise<T>): Promise<T | undefined> {
    try {
      return await read();
    } catch (error) {
      if (!(error instanceof DamageError)) throw error;
      this.damage = error;
      return undefined;
    }
  }

  #marked(root: Root, from: number): AsyncGenerator<ChunkEntry, undefined> {
    return this.#objects.chunks(root, ({ markers, endOffset }) => markers > 0 && endOffset > from);
  }

  async #rewriteOne(revision: Revision, chunk: ChunkEntry): Promise<ChunkEntry | undefined> {
    const cleaner = new BatchCleaner({
      newestOffsets: { newest: (key) => this.#markers.get(textOf(key)) ?? -1 },
      firstDirtyOffset: offset(0),
      endOffset: offset(this.#endOffset),
      nowMs: -1,
      deleteHorizonMs: -1,
      lastOffset: -1,
      pinnedBatches: new Set(),
      isAborted: () => false,
    });
    const writer = new ChunkWriter(chunk.bytes, true);
    let isChanged = false;
    await this.#visit(chunk, (batch) => {
      const loses = cleaner.removesFrom(batch);
      const kept = loses
        ? new BatchView(cleaner.clean(batch)?.bytes ?? emptyBatch(batch), 0)
        : batch;
      writer.add(kept, kept.maxTimestamp);
      isChanged ||= loses;
    });
    return isChanged ? await this.#uploader.put(revision, writer) : undefined;
  }

  async #visit(chunk: ChunkEntry, take: (batch: BatchView) => void): Promise<void> {
    const blocks = await this.#objects.index(chunk);
    const all = await this.#objects.batches(chunk, blocks);
    for (const { position, bytes } of blocks)
      await this.#slices.run(() =>
        splitBatches(all.subarray(position, position + bytes)).forEach(take),
      );
  }
}
