import type { File } from '../../../base/env/ports.ts';
import { type Offset, offset } from '../../../base/model/ids.ts';
import type { BatchView } from '../../records/batch-view.ts';
import { isEraseMarker } from '../../records/erase-marker.ts';
import { RecordCursor } from '../../records/record-cursor.ts';
import { MAX_DECOMPRESSED_BYTES } from '../../records/record-times.ts';
import { LogCorruptError } from '../disk/disk-health.ts';
import type { HashSeed } from '../format/key-hash.ts';
import { DamagedError, SegmentInspection } from '../format/segment-inspection.ts';
import type { LogShared } from '../log-shared.ts';
import type { LogState } from '../log-state.ts';
import type { AbortedBatches } from '../read/aborted-batches.ts';
import { Segment } from '../segment/segment.ts';
import { commitSwap, finishSwap, temporaryName } from '../segment/segment-swap.ts';
import type { TopicLogConfig } from '../topic-config.ts';
import { hasEvents } from '../topic-config.ts';
import { BatchCleaner } from './batch-cleaner.ts';
import { CompactedSegment } from './compacted-segment.ts';
import type { DirtyPart } from './dirty-part.ts';
import { OffsetMap } from './offset-map.ts';

/** What the cleaner of the data directory gives to a pass. */
export interface CleaningContext {
  /** Wall clock time; -1 if the clock cannot be trusted, so that no tombstone goes. */
  readonly nowMs: number;
  readonly maxMapBytes: number;
  readonly seed: HashSeed;
  readonly isStopped: () => boolean;
  readonly pace: Pace;
}

/** Throttles a pass. Call it with the bytes that were read and written, and wait for it. */
export type Pace = (bytes: number) => Promise<void>;

/** Finds the offsets of records that are to be removed. */
export type RecordSearch = (pace: Pace) => Promise<ReadonlySet<number>>;

/** How a pass changes the files of its log. */
export interface CompactionQueue {
  /** Runs work in the serial queue of the log. An error takes the directory out of service. */
  run(work: () => Promise<void>): Promise<void>;
  /** Inside the serial queue: writes all that is queued, and cancels the entries in the journal. */
  settle(): Promise<void>;
  /** The checkpoint of the log has changed. */
  checkpointed(): void;
  /** Whether every follower that is connected has the tombstones before an offset. */
  mayDropTombstones(endOffset: Offset): boolean;
}

/** What one pass did. */
export interface CompactionResult {
  /** False if it ended early. What it has done until then stays. */
  readonly isDone: boolean;
  readonly readBytes: number;
  readonly writtenBytes: number;
}

/** The disk has no space for what stays of a segment. */
export class NoSpaceError extends Error {}

/** The size of one read, small enough not to delay other work for long. */
const CHUNK_BYTES = 256 * 1024;
/**
 * The pass yields to the event loop after this time. One chunk of compressed batches may take much
 * longer, and so may the first keys of a large map.
 */
const TURN_MS = 10;
const RECORDS_PER_LOOK = 256;
/** Indexes store relative offsets and positions in 32 bits. */
const MAX_INT32 = 2 ** 31 - 1;
/**
 * The largest delete horizon. The timestamps of a batch's records are deltas from it, and must fit.
 */
const MAX_HORIZON_MS = 2 ** 51;

/** A new segment that is being written, and those that it replaces. */
interface Output {
  readonly segment: CompactedSegment;
  readonly file: File;
  readonly sources: Segment[];
}

/**
 * Compacts one log once. It reads the dirty part for the newest offset of each key. Then it writes
 * the segments from the first one on again, without the records that newer ones supersede, and
 * joins small ones. Only the swap of files runs in the serial queue of the log, so appends go on
 * meanwhile.
 *
 * In a log of events only erase markers supersede records, and only the segments that lose some are
 * written.
 *
 * The pass ends early when it is stopped, or when the log is closed or truncated.
 */
export class CompactionPass {
  readonly #folder: string;
  readonly #shared: LogShared;
  readonly #state: LogState;
  readonly #queue: CompactionQueue;
  readonly #config: TopicLogConfig;
  readonly #context: CleaningContext;
  readonly #generation: number;
  readonly #aborted: AbortedBatches;
  #turnBeganMs = 0;
  #readBytes = 0;
  #writtenBytes = 0;

  constructor(
    log: {
      readonly folder: string;
      readonly shared: LogShared;
      readonly state: LogState;
      readonly queue: CompactionQueue;
    },
    config: TopicLogConfig,
    context: CleaningContext,
  ) {
    this.#folder = log.folder;
    this.#shared = log.shared;
    this.#state = log.state;
    this.#queue = log.queue;
    this.#config = config;
    this.#context = context;
    this.#generation = log.state.generation;
    this.#aborted = log.state.abortedBatches;
  }

  /**
   * Throws `CorruptError` or `FileError` if the log cannot be read, or `NoSpaceError`. The segments
   * that were swapped by then stay.
   */
  async run({ firstDirtyOffset, endOffset: wantedEnd }: DirtyPart): Promise<CompactionResult> {
    const { maxMapBytes, seed } = this.#context;
    const mayDrop = !this.#isErasing && this.#queue.mayDropTombstones(firstDirtyOffset);
    const nowMs = mayDrop ? this.#context.nowMs : -1;
    const { deleteRetentionMs } = this.#config;
    const state = this.#state;
    const mapBytes = Math.min(maxMapBytes, OffsetMap.bytesFor(wantedEnd - firstDirtyOffset));
    const newestOffsets = new OffsetMap(mapBytes, firstDirtyOffset, seed);
    const endOffset = await this.#readKeys(newestOffsets, { firstDirtyOffset, wantedEnd });
    state.compacting(endOffset);
    const cleaner = new BatchCleaner({
      newestOffsets,
      firstDirtyOffset,
      endOffset,
      nowMs,
      // Events and erase markers stay for good, so they need no horizon.
      deleteHorizonMs: this.#isErasing
        ? -1
        : Math.min(this.#shared.latestMs() + deleteRetentionMs, MAX_HORIZON_MS),
      lastOffset: state.active!.baseOffset - 1,
      pinnedBatches: state.derived.pinnedBatches(),
      isAborted: (batch) => this.#aborted.has(batch),
    });
    const isIdle = this.#isErasing && newestOffsets.size === 0;
    const isDone = isIdle
      ? !this.#isOver
      : await this.#rewrite(cleaner, endOffset, this.#isErasing);
    if (isDone) {
      state.compacted(endOffset);
      if (!this.#isErasing) state.forgetAborts(endOffset, cleaner.keptMarkers);
      this.#queue.checkpointed();
    }
    return { isDone, readBytes: this.#readBytes, writtenBytes: this.#writtenBytes };
  }

  /**
   * Removes the chosen records before `endOffset`, and no others. They must lie in segments that
   * may be replaced. Returns false if it ended early, and throws as `run` does.
   */
  remove(isRemoved: (offset: number) => boolean, endOffset: Offset): Promise<boolean> {
    const cleaner = new BatchCleaner({
      newestOffsets: { newest: () => -1 },
      firstDirtyOffset: this.#state.firstDirtyOffset,
      endOffset: offset(0),
      nowMs: -1,
      deleteHorizonMs: -1,
      lastOffset: -1,
      pinnedBatches: this.#state.derived.pinnedBatches(),
      isAborted: () => false,
      isRemoved,
    });
    return this.#rewrite(cleaner, endOffset, true);
  }

  get #isErasing(): boolean {
    return hasEvents(this.#config);
  }

  get #isOver(): boolean {
    const { isReleased, generation } = this.#state;
    return this.#context.isStopped() || isReleased || generation !== this.#generation;
  }

  /** Fills the map, and returns the offset up to which it has all keys. */
  async #readKeys(
    map: OffsetMap,
    range: { readonly firstDirtyOffset: Offset; readonly wantedEnd: Offset },
  ): Promise<Offset> {
    const { firstDirtyOffset, wantedEnd } = range;
    for (const segment of [...this.#state.segments]) {
      if (segment.endOffset <= firstDirtyOffset) continue;
      if (segment.baseOffset >= wantedEnd || this.#isOver) break;
      let fullAt: Offset | null = null;
      await this.#read(segment, async (batch) => {
        fullAt = await this.#addKeys(map, batch, firstDirtyOffset);
        return fullAt === null;
      });
      if (fullAt !== null) return fullAt;
    }
    return wantedEnd;
  }

  /**
   * Adds the keys of a batch from `from` on. Returns the offset of the first record for which there
   * is no space; `null` if there is for all. Throws `CorruptError`.
   */
  async #addKeys(map: OffsetMap, batch: BatchView, from: Offset): Promise<Offset | null> {
    if (batch.isControl || this.#aborted.has(batch)) return null;
    const cursor = new RecordCursor(batch, { maxDecompressedBytes: MAX_DECOMPRESSED_BYTES });
    for (let count = 1; cursor.advance(); count++) {
      const { offset: at, key } = cursor;
      const supersedes = key !== null && at >= from && (!this.#isErasing || isEraseMarker(cursor));
      if (supersedes && !map.put(key, at)) return at;
      if (count % RECORDS_PER_LOOK === 0) await this.#shareTurn();
    }
    return null;
  }

  /** Lets other work run if this turn of the event loop is used up. */
  async #shareTurn(): Promise<void> {
    const { clock } = this.#shared;
    if (clock.monotonicMs() - this.#turnBeganMs < TURN_MS) return;
    await this.#context.pace(0);
    this.#turnBeganMs = clock.monotonicMs();
  }

  /**
   * Returns whether all segments up to `endOffset` are compacted.
   *
   * @param isSparse few records go, so it writes only the segments that lose some
   */
  async #rewrite(cleaner: BatchCleaner, endOffset: Offset, isSparse: boolean): Promise<boolean> {
    let output: Output | null = null;
    try {
      for (const source of [...this.#state.segments]) {
        if (source.baseOffset >= endOffset) break;
        const isSkipped = isSparse && !(await this.#losesRecords(source, cleaner));
        if (this.#isOver) return false;
        if (output !== null && (isSkipped || !this.#hasCapacity(output, source))) {
          const full: Output = output;
          output = null;
          if (!(await this.#swapIn(full, cleaner))) return false;
        }
        if (isSkipped) continue;
        if (output === null) await this.#checkSpace(source, cleaner.twin());
        output ??= await this.#begin(source.baseOffset);
        if (output === null) return false;
        const { segment, sources } = output;
        sources.push(source);
        await this.#read(
          source,
          (batch) => {
            segment.add(batch, cleaner.clean(batch));
            return true;
          },
          () => this.#write(segment),
        );
        if (this.#isOver) return false;
      }
      const last = output;
      output = null;
      return last === null || (await this.#swapIn(last, cleaner));
    } finally {
      if (output !== null) await this.#giveUp(output);
    }
  }

  /**
   * A pass that cannot end would fill the disk in vain, and deleted topics would be purged for it.
   */
  async #checkSpace(source: Segment, cleaner: BatchCleaner): Promise<void> {
    const { space } = this.#shared;
    if (source.sizeInBytes <= space.bytesForCompaction) return;
    await space.refresh();
    let keptBytes = 0;
    await this.#read(source, (batch) => {
      keptBytes += cleaner.clean(batch)?.bytes.length ?? 0;
      if (keptBytes > space.bytesForCompaction) throw new NoSpaceError();
      return true;
    });
  }

  async #losesRecords(source: Segment, cleaner: BatchCleaner): Promise<boolean> {
    let losesSome = false;
    await this.#read(source, (batch) => {
      losesSome = cleaner.removesFrom(batch);
      return !losesSome;
    });
    return losesSome;
  }

  /** Whether the next source fits into the output, so that small segments are merged. */
  #hasCapacity({ segment }: Output, { sizeInBytes, endOffset }: Segment): boolean {
    const { segmentBytes, segmentIndexBytes } = this.#config;
    // On a full disk each swap makes the space for the next segment.
    if (segment.sizeInBytes + sizeInBytes > this.#shared.space.bytesForCompaction) return false;
    return (
      segment.sizeInBytes + sizeInBytes <= segmentBytes &&
      endOffset - segment.baseOffset <= MAX_INT32 &&
      !segment.indexes.isFull(segmentIndexBytes)
    );
  }

  /**
   * Reads the batches of a segment until `take` returns false. They are valid until `afterChunk`
   * resolves.
   */
  async #read(
    segment: Segment,
    take: (batch: BatchView) => boolean | Promise<boolean>,
    afterChunk: () => Promise<void> = async () => {},
  ): Promise<void> {
    const { readers, clock } = this.#shared;
    // Retention may have deleted the segment meanwhile.
    if (this.#isOver || !this.#state.segments.includes(segment)) return;
    await readers.use(segment, this.#config.indexIntervalBytes, async ({ file }) => {
      const { baseOffset: nextOffset, sizeInBytes: to, endOffset } = segment;
      const range = { from: 0, to, nextOffset, endOffset, epochs: this.#state.epochs };
      const inspection = new SegmentInspection(file, range, CHUNK_BYTES);
      let position = 0;
      let hasMore = true;
      while (hasMore && !this.#isOver) {
        hasMore = await inspection.fill();
        if (this.#isOver) return;
        this.#turnBeganMs = clock.monotonicMs();
        for (
          let batch = hasMore ? inspection.next() : null;
          batch !== null;
          batch = inspection.next()
        ) {
          if (!(await take(batch))) return;
          await this.#shareTurn();
          if (this.#isOver) return;
        }
        const [damage] = inspection.damages;
        if (damage !== undefined) throw new DamagedError(segment.path('.log'), damage);
        const before = this.#writtenBytes;
        await afterChunk();
        const readBytes = inspection.position - position;
        position = inspection.position;
        this.#readBytes += readBytes;
        await this.#context.pace(readBytes + this.#writtenBytes - before);
      }
    });
  }

  /** Opens the file of a new segment; `null` if the pass is over. */
  async #begin(baseOffset: Offset): Promise<Output | null> {
    const { files } = this.#shared;
    let output: Output | null = null;
    // In the serial queue, as another log may have the folder after this one is closed.
    await this.#queue.run(async () => {
      if (this.#isOver) return;
      const file = await files.open(`${this.#folder}/${temporaryName(baseOffset)}`, 'create');
      await file.truncate(0);
      const { indexIntervalBytes } = this.#config;
      const segment = new CompactedSegment(baseOffset, file, indexIntervalBytes);
      output = { segment, file, sources: [] };
    });
    return output;
  }

  async #write(segment: CompactedSegment): Promise<void> {
    const { health, space } = this.#shared;
    // What stays of a segment needs disk space twice, until the swap.
    const take = (): boolean => space.takeFromReserve(segment.unwrittenBytes, 'compaction');
    if (space.take(segment.unwrittenBytes) !== null && !take()) {
      await space.refresh();
      if (!take()) throw new NoSpaceError();
    }
    this.#writtenBytes += await health.guard(() => segment.write());
  }

  /** Returns false if the old segments stay, and the pass must end. */
  async #swapIn(output: Output, cleaner: BatchCleaner): Promise<boolean> {
    const { segment, file, sources } = output;
    const { files, checkpoints, readers, readAhead, health } = this.#shared;
    const state = this.#state;
    this.#writtenBytes += await health.guard(() => segment.finish());
    const isTooLarge = segment.sizeInBytes > MAX_INT32;
    if (isTooLarge || (!segment.isChanged && sources.length === 1)) {
      await this.#giveUp(output);
      if (!isTooLarge) return true;
      // Delete horizons add a few bytes, and the source may already have had the largest size.
      throw new LogCorruptError(`${sources[0]!.path('.log')} would grow beyond ${MAX_INT32} bytes`);
    }
    await file.close();
    const first = sources[0]!;
    const range = { from: first.baseOffset, to: sources.at(-1)!.endOffset };
    let isCommitted = false;
    await this.#queue.run(async () => {
      if (this.#isOver || !sources.every((source) => state.segments.includes(source))) return;
      const { tombstonesFrom } = cleaner;
      // A follower that needs the tombstones may have connected since the pass began.
      if (!this.#queue.mayDropTombstones(offset(tombstonesFrom))) return;
      if (tombstonesFrom > 0) state.tombstonesDropped(offset(tombstonesFrom));
      // The journal may hold bytes of the old segments, which must not be written into the new one.
      await this.#queue.settle();
      // The checkpoints on disk may still refer to a segment that is about to go.
      await checkpoints.save();
      await commitSwap(files, this.#folder, range);
      isCommitted = true;
      const fresh = this.#segmentOf(output, range.to);
      fresh.isSwapping = true;
      state.segments.splice(state.segments.indexOf(first), sources.length, fresh);
      // Memory still has the records that this pass has removed.
      state.tail.dropBefore(range.to);
      readAhead.forget(state);
      await readers.replace(sources, fresh, this.#config.indexIntervalBytes, () =>
        finishSwap(files, this.#folder, range, segment.indexes),
      );
      fresh.isSwapping = false;
    });
    if (!isCommitted) await this.#giveUp(output);
    return isCommitted;
  }

  #segmentOf({ segment }: Output, endOffset: Offset): Segment {
    const fresh = new Segment(this.#folder, segment.baseOffset);
    fresh.endOffset = endOffset;
    fresh.sizeInBytes = segment.sizeInBytes;
    fresh.writtenBytes = segment.sizeInBytes;
    fresh.syncedBytes = segment.sizeInBytes;
    fresh.indexes = null;
    fresh.isNamed = true;
    fresh.isFinished = true;
    return fresh;
  }

  /** Removes an unused temporary file. After a crash the next start removes it. */
  async #giveUp({ segment, file }: Output): Promise<void> {
    await file.close();
    await this.#queue.run(async () => {
      if (this.#state.isReleased) return;
      await this.#shared.files.removeFile(`${this.#folder}/${temporaryName(segment.baseOffset)}`);
    });
  }
}
