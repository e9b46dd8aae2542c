import type { Timers } from '../../../base/env/ports.ts';
import type { PartitionId } from '../../../base/model/ids.ts';
import { DamageError, type Store } from '../../../base/object-store/store.ts';
import { noMetrics } from '../../../base/telemetry/no-metrics.ts';
import { Bucket } from '../../tiers/bucket.ts';
import {
  type ChunkEntry,
  type Entry,
  endOf,
  indexAt,
  type Root,
} from '../../tiers/format/manifest.ts';
import { PartitionObjects } from '../../tiers/partition-objects.ts';
import { Archive } from '../archive.ts';
import { type Chunk, folderOf, type PartitionBackup } from '../manifest.ts';

/**
 * Lets a restore read the bucket of tiered storage as it reads a backup. A page of the bucket
 * passes for one large chunk, so a terabyte takes about 250 entries in memory.
 */
export class BucketArchive extends Archive {
  readonly bucket: Bucket;
  readonly #onLost: ((text: string) => void) | undefined;
  /** By `folderOf`. */
  readonly #partitions = new Map<string, { name: string; objects: PartitionObjects; root: Root }>();

  /** @param onLost if given, a lost object leaves a gap instead of failing the read */
  constructor(store: Store, timers: Timers, onLost?: (text: string) => void) {
    super(store);
    this.bucket = new Bucket(store, timers, noMetrics);
    this.#onLost = onLost;
  }

  objectsOf(id: PartitionId): PartitionObjects {
    return new PartitionObjects(id, this.bucket);
  }

  /** Makes the records under a root readable. @param name for messages */
  add(id: PartitionId, name: string, root: Root, leaderEpoch: number): PartitionBackup {
    const objects = this.objectsOf(id);
    this.#partitions.set(folderOf(id.topicId, id.partition), { name, objects, root });
    const end = endOf(root);
    return {
      chunks: root.pages.map((page) => summaryOf(page, root)),
      tail: [],
      start: root.startOffset,
      stable: end,
      end,
      leaderEpoch,
      tombstonesSeenTo: end,
      compactedTo: 0,
      // The bucket does not tell which batches an early release has stored.
      uncheckedBefore: end,
    };
  }

  override async *readChunks(
    folder: string,
    pages: readonly Pick<Chunk, 'from'>[],
    isWanted: (entry: Chunk) => boolean = () => true,
  ): AsyncIterable<Uint8Array> {
    const { name, objects, root } = this.#partitions.get(folder)!;
    const passes = (entry: Entry): boolean => isWanted(summaryOf(entry, root));
    const load = async (chunk: ChunkEntry) => objects.batches(chunk, await objects.index(chunk));
    const read = (chunk: ChunkEntry | undefined) => {
      const reading = chunk && this.#unlessLost(name, chunk, load(chunk));
      // The loop throws the error when it comes to this chunk.
      reading?.catch(() => {});
      return reading;
    };
    for (const page of pages
      .map(({ from }) => root.pages[indexAt(root.pages, from)]!)
      .filter(passes)) {
      const chunks = (await this.#unlessLost(name, page, objects.page(page)))?.filter(passes) ?? [];
      for (let at = 1, next = read(chunks[0]); next !== undefined; at++) {
        const bytes = await next;
        next = read(chunks[at]);
        if (bytes !== undefined) yield bytes;
      }
    }
  }

  async #unlessLost<T>(
    name: string,
    { baseOffset, endOffset, markers }: Entry,
    read: T | Promise<T>,
  ): Promise<T | undefined> {
    try {
      return await read;
    } catch (error) {
      if (!(error instanceof DamageError) || this.#onLost === undefined) throw error;
      const erasures =
        markers > 0 ? '; they had erase markers, so erased events may come back' : '';
      this.#onLost(
        `${name} lacks offsets ${baseOffset} to ${endOffset - 1}, as ${error.message}${erasures}`,
      );
      return undefined;
    }
  }
}

/** Markers that the chunks already obey are not read, so their keys take no memory. */
const summaryOf = (entry: Entry, { erasedTo }: Root): Chunk => ({
  from: entry.baseOffset,
  to: entry.endOffset,
  bytes: entry.bytes,
  latestMs: entry.maxTimestampMs,
  ...(entry.markers > 0 && entry.endOffset > erasedTo && { erases: true }),
  // Only backups compare these.
  crc: 0,
  lastEpoch: -1,
});
