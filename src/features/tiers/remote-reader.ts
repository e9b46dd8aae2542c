import type { Clock } from '../../base/env/ports.ts';
import { Errors } from '../../base/model/errors.ts';
import { partitionName } from '../../base/model/ids.ts';
import { RecentMap } from '../../base/model/recent-map.ts';
import { DamageError, StoreError } from '../../base/object-store/store.ts';
import type { Logger } from '../../base/telemetry/logger.ts';
import { type BatchRange, sliceBatches } from '../../core/log/format/batch-slice.ts';
import type { TimedOffset } from '../../core/log/format/time-lookup.ts';
import type {
  LogReadOutcome,
  RemotePurpose,
  RemoteRefusal,
} from '../../core/log/read/read-types.ts';
import { type LogName, type OffsetRange, RemoteReadError } from '../../core/log/remote-logs.ts';
import type { MetadataImage } from '../../core/metadata/image.ts';
import { pointerOf, type TierPointer } from '../../core/metadata/tiers.ts';
import type { Bucket } from './bucket.ts';
import type { Block } from './format/chunk.ts';
import { bytesOf, type ChunkEntry, endOf, indexAt, type Root } from './format/manifest.ts';
import { LoadCache, type Loaded, when } from './load-cache.ts';
import { PartitionObjects } from './partition-objects.ts';
import type { ReadThrottle } from './read-throttle.ts';
import { type Replay, Replays } from './replays.ts';
import { firstFrom, largestIn } from './time-search.ts';

/** The reader of a quiet topic need not wait behind the ranges of large replays. */
const UNTHROTTLED_BYTES = 128 * 1024;
/**
 * After this many consecutive `nearby` reads, large ranges are cheaper than a request per block.
 */
const NEARBY_READS_MAX = 16;
const LOGGED_MAX = 4_096;
const LOGGED_EVERY_MS = 60_000;

interface Damage {
  readonly message: string;
  readonly root: string | undefined;
  readonly atMs: number;
}

export interface RemoteReaderDeps {
  readonly bucket: Bucket;
  readonly throttle: ReadThrottle;
  readonly clock: Clock;
  readonly logger: Logger;
  image(): MetadataImage;
}

/**
 * Serves evicted records from the bucket to the logs of a broker, through one cache for all
 * partitions. The purpose of a read decides whether it loads one block or a range of them.
 */
export class RemoteReader {
  readonly #deps: RemoteReaderDeps;
  /** Apart from the records, so that those never push out the way to themselves. */
  readonly #indexes: LoadCache;
  readonly #records: LoadCache;
  readonly #replays: Replays;
  /** By partition, the last damage that a reader has met. */
  readonly #damage = new RecentMap<string, Damage>(LOGGED_MAX);
  readonly #loggedMs = new RecentMap<string, number>(LOGGED_MAX);

  constructor(cacheBytes: number, deps: RemoteReaderDeps) {
    this.#deps = deps;
    const recordBytes = (cacheBytes * 3) / 4;
    this.#indexes = new LoadCache(cacheBytes - recordBytes, deps.clock);
    this.#records = new LoadCache(recordBytes, deps.clock);
    this.#replays = new Replays(recordBytes, deps.throttle, deps.clock);
  }

  get cachedBytes(): number {
    return this.#indexes.bytes + this.#records.bytes;
  }

  expire(): void {
    this.#indexes.expire();
    this.#records.expire();
    this.#replays.expire();
  }

  objectsOf({ topicId, topicPartition: { partition } }: LogName): PartitionObjects {
    return new PartitionObjects({ topicId, partition }, this.#deps.bucket, this.#indexes);
  }

  /** What a reader has lately found missing or damaged under the present manifest. */
  damageOf(log: LogName): string | undefined {
    const damage = this.#damage.get(partitionName(log.topicPartition));
    if (damage === undefined || damage.root !== this.#pointerOf(log)?.root) return undefined;
    const isRecent = this.#deps.clock.monotonicMs() - damage.atMs < LOGGED_EVERY_MS;
    return isRecent ? `at a read, ${damage.message}` : undefined;
  }

  read(log: LogName, range: BatchRange, purpose: RemotePurpose): Loaded<LogReadOutcome> {
    try {
      const pointer = this.#covering(log, range.from, range.from + 1);
      const objects = this.objectsOf(log);
      const read = when(objects.rootOf(pointer), (root) =>
        this.#readUnder(objects, root, range, purpose),
      );
      return read instanceof Promise ? read.catch((error) => this.#refusal(log, error)) : read;
    } catch (error) {
      return this.#refusal(log, error);
    }
  }

  async offsetForTime(
    log: LogName,
    time: number | 'largest',
    range: OffsetRange,
  ): Promise<TimedOffset | undefined> {
    try {
      const pointer = this.#covering(log, range.from, range.to);
      // This check lets a search for a recent time work while the bucket is unreachable.
      const latestMs =
        range.to <= pointer.evictedTo ? pointer.evictedTimestampMs : pointer.maxTimestampMs;
      if (time !== 'largest' && latestMs < time) return undefined;
      const objects = this.objectsOf(log);
      const root = await objects.rootOf(pointer);
      return await (time === 'largest'
        ? largestIn(objects, root, range)
        : firstFrom(objects, root, time, range));
    } catch (error) {
      throw new RemoteReadError(this.#refusal(log, error).detail);
    }
  }

  #pointerOf({ topicId, topicPartition }: LogName): TierPointer | undefined {
    return pointerOf(this.#deps.image(), topicId, topicPartition.partition);
  }

  /** The metadata of this node may lag, or a recovery of the quorum may have set them back. */
  #covering(log: LogName, from: number, to: number): TierPointer {
    const pointer = this.#pointerOf(log);
    if (pointer !== undefined && pointer.startOffset <= from && to <= pointer.endOffset)
      return pointer;
    throw new StoreError(`the manifest does not cover offsets ${from} to ${to - 1}`);
  }

  #readUnder(
    objects: PartitionObjects,
    root: Root,
    range: BatchRange,
    purpose: RemotePurpose,
  ): Loaded<LogReadOutcome> {
    const { from } = range;
    // Point reads follow each other only by chance, so they never add up to a replay.
    const replay = purpose !== 'point' ? this.#replays.at(objects.folder, from) : undefined;
    const isReplay = purpose === 'sequential' || (replay?.reads ?? 0) >= NEARBY_READS_MAX;
    return when(objects.chunkAt(root, from), (chunk) =>
      when(objects.index(chunk), (index) => {
        if (isReplay) this.#replays.count(objects.folder, chunk.bytes);
        const wide = blocksAround(index, from, this.#replays.rangeBytes);
        const isWide = isReplay || this.#records.isAtHand(keyOf(chunk, wide));
        const block = index[indexAt(index, from)]!;
        const blocks = isWide ? wide : [block];
        const key = keyOf(chunk, blocks);
        const { endOffset } = blocks.at(-1)!;
        const loaded = this.#records.get(
          key,
          () => (isWide ? this.#loadRange(objects, chunk, blocks) : objects.batches(chunk, blocks)),
          ({ length }) => length,
        );
        // The reader's own request reports a failure.
        if (replay && isReplay) this.#readAhead(objects, root, endOffset, replay).catch(() => {});
        return when(loaded, (bytes): LogReadOutcome => {
          const { start, end, nextOffset } = sliceBatches(
            bytes,
            block.position - blocks[0]!.position,
            range,
          );
          if (purpose !== 'point')
            this.#replays.advance(
              objects.folder,
              nextOffset,
              replay,
              isReplay && nextOffset === endOffset,
            );
          // A fetch that had to wait comes back for what it has loaded.
          if (nextOffset === endOffset && loaded === bytes) this.#records.passed(key);
          // A small view that waits for a slow client would keep the whole range in memory.
          const batches =
            (end - start) * 4 < bytes.length ? bytes.slice(start, end) : bytes.subarray(start, end);
          return {
            ok: true,
            batches: start === end ? [] : [batches],
            bytes: end - start,
            nextOffset,
          };
        });
      }),
    );
  }

  async #readAhead(
    objects: PartitionObjects,
    root: Root,
    from: number,
    { rangesAhead }: Replay,
  ): Promise<void> {
    for (let at = from, count = 0; count < rangesAhead && at < endOf(root); count++) {
      const chunk = await objects.chunkAt(root, at);
      const blocks = blocksAround(await objects.index(chunk), at, this.#replays.rangeBytes);
      if (!this.#deps.throttle.hasCapacity) return;
      this.#records.readAhead(
        keyOf(chunk, blocks),
        () => this.#loadRange(objects, chunk, blocks),
        bytesOf(blocks),
      );
      at = blocks.at(-1)!.endOffset;
    }
  }

  #loadRange(objects: PartitionObjects, chunk: ChunkEntry, blocks: Block[]): Promise<Uint8Array> {
    const load = () => objects.batches(chunk, blocks);
    const bytes = bytesOf(blocks);
    return bytes > UNTHROTTLED_BYTES ? this.#deps.throttle.run(bytes, load) : load();
  }

  /** Clients retry this error. So they go on by themselves when an object is put back. */
  #refusal(log: LogName, error: unknown): RemoteRefusal {
    if (!(error instanceof StoreError)) throw error;
    const { clock, logger } = this.#deps;
    const partition = partitionName(log.topicPartition);
    const isOutage = !(error instanceof DamageError);
    const subject = isOutage ? partition : error.message;
    const nowMs = clock.monotonicMs();
    const root = this.#pointerOf(log)?.root;
    if (!isOutage) this.#damage.set(partition, { message: error.message, root, atMs: nowMs });
    if (nowMs - (this.#loggedMs.get(subject) ?? Number.NEGATIVE_INFINITY) >= LOGGED_EVERY_MS) {
      this.#loggedMs.set(subject, nowMs);
      logger[isOutage ? 'warn' : 'error'](
        { partition, reason: error.message },
        'cannot read from the bucket',
      );
    }
    // Other messages name the address of the bucket, which clients need not know.
    const why = isOutage ? 'the log of the broker says why' : error.message;
    const detail = `the bucket cannot give these records of ${partition} now: ${why}`;
    return { ok: false, error: Errors.KAFKA_STORAGE_ERROR, detail, isOutage };
  }
}

const keyOf = ({ name }: ChunkEntry, blocks: readonly Block[]): string =>
  `${name}:${blocks[0]!.position}:${blocks.length}`;

function blocksAround(index: readonly Block[], at: number, rangeBytes: number): Block[] {
  const rangeOf = ({ position }: Block): number => Math.floor(position / rangeBytes);
  const wanted = rangeOf(index[indexAt(index, at)]!);
  return index.filter((block) => rangeOf(block) === wanted);
}
