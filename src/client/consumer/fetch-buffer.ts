import { reserveShareOf } from '../../base/model/reserve-share.ts';
import type { MessageMemory } from '../../base/rpc/message-memory.ts';
import type { BatchView } from '../../core/records/batch-view.ts';
import {
  corruption,
  decompressedBytesOf,
  type FetchedBatch,
  Lane,
  type LaneOrder,
  type LaneTotals,
} from './lane.ts';
import type { PartitionReader } from './partition-reader.ts';

/** The reserve of `reserveShareOf`, as a share of the limit for decompressed batches. */
const DECOMPRESSED_RESERVE = 1 / 2;

export interface FetchBufferSettings {
  readonly checkCrcs: boolean;
  /** The limit of `LaneTotals.decompressedBytes`. */
  readonly decompressedBytes: number;
}

export interface FetchBufferEvents {
  /** Batches of the lane were taken, finished or dropped. */
  onShrunk(lane: Lane): void;
  /** The reader has reached its end offset, and is to be dropped. */
  onFinished(reader: PartitionReader): void;
}

/**
 * The fetched batches of a consumer. Each partition has a lane, and the lanes take turns. An error
 * waits in its lane, so it is thrown only after the records that the partition had before it.
 */
export class FetchBuffer {
  readonly totals: LaneTotals = { keptBytes: 0, unreadBytes: 0, decompressedBytes: 0 };
  readonly #settings: FetchBufferSettings;
  readonly #order: LaneOrder;
  readonly #events: FetchBufferEvents;
  readonly #lanes = new WeakMap<PartitionReader, Lane>();
  readonly #filled = new Set<Lane>();
  /** Lanes that have been passed over because too much is decompressed. They come first. */
  readonly #deferred = new Set<Lane>();
  #laneCount = 0;
  /** The lane whose turn it is. It is not in `#order` meanwhile. */
  #current: Lane | undefined;
  /** The last batch of `take`, and its memory. A seek may empty its lane while it is in use. */
  #taken: FetchedBatch | undefined;
  #takenMemory: MessageMemory | undefined;
  #arrival: PromiseWithResolvers<void> | undefined;
  #isClosed = false;

  constructor(settings: FetchBufferSettings, order: LaneOrder, events: FetchBufferEvents) {
    this.#settings = settings;
    this.#order = order;
    this.#events = events;
  }

  /** The lanes that are not empty. */
  get filled(): ReadonlySet<Lane> {
    return this.#filled;
  }

  /** The size of the batches that wait. */
  get bytes(): number {
    return this.totals.keptBytes;
  }

  /** The readers of those batches, in the order of their arrival. */
  get readers(): Set<PartitionReader> {
    const lanes = [...this.#filled].filter(({ bytes }) => bytes > 0);
    return new Set(lanes.map(({ reader }) => reader));
  }

  /** The reader of the last batch or error of `take`. */
  get currentReader(): PartitionReader | undefined {
    return this.#current?.reader;
  }

  /** Some lane waits for memory to decompress its next batch. */
  get hasDeferred(): boolean {
    return this.#deferred.size > 0;
  }

  laneOf(reader: PartitionReader): Lane {
    let lane = this.#lanes.get(reader);
    if (lane === undefined) {
      lane = new Lane(reader, this.#laneCount++, this.totals);
      this.#lanes.set(reader, lane);
      this.#order.update(lane);
    }
    return lane;
  }

  /** Adds whole batches. Throws a `VarveError` if they are malformed. */
  push(reader: PartitionReader, bytes: Uint8Array): void {
    const lane = this.laneOf(reader);
    try {
      lane.push(bytes, this.#settings.checkCrcs);
    } catch (error) {
      throw corruption(error, reader);
    }
    this.#filled.add(lane);
    this.update(lane);
  }

  /** Queues `reached`, which `take` calls after the reader's earlier batches. */
  pushCallback(reader: PartitionReader, reached: () => void): void {
    const lane = this.laneOf(reader);
    lane.pushCallback(reached);
    this.#filled.add(lane);
    this.update(lane);
  }

  /** Must be called after `isBehind` of a lane has changed, or its reader is no longer blocked. */
  update(lane: Lane): void {
    if (lane !== this.#current) this.#order.update(lane);
    if (this.#hasNext) this.wake();
  }

  /**
   * Finishes the last batch, and returns the next wanted one; `undefined` if none is buffered.
   * Throws what a callback throws.
   */
  take(): FetchedBatch | undefined {
    if (this.#taken?.isBorrowed) this.#takenMemory?.release();
    this.#taken = this.#takenMemory = undefined;
    this.#taken = this.#nextBatch();
    if (this.#taken !== undefined) this.#takenMemory = this.#current!.memory?.hold();
    return this.#taken;
  }

  #nextBatch(): FetchedBatch | undefined {
    for (let lane = this.#nextTurn(); lane !== undefined; lane = this.#nextTurn()) {
      if (lane.partlyRead !== undefined) return lane.partlyRead;
      const { reader } = lane;
      try {
        if (this.#mustDefer(lane)) continue;
        const batch = lane.take();
        if (batch === undefined) continue;
        this.#events.onShrunk(lane);
        if (this.#isWanted(batch, reader))
          return {
            reader,
            batch,
            generation: reader.generation,
            cursor: undefined,
            isBorrowed: false,
          };
      } catch (error) {
        throw corruption(error, reader);
      }
    }
    return undefined;
  }

  /**
   * Ends the visit within the last batch, which `take` returns again at its lane's next visit. False
   * if the caller is to read on, because no other lane waits, or too much is decompressed.
   */
  putBack(fetched: FetchedBatch): boolean {
    const lane = this.#current!;
    if (!lane.reader.isBlocked) {
      if (!this.#hasNext) return false;
      const bytes = lane.partlyRead === fetched ? 0 : decompressedBytesOf(fetched);
      if (bytes > 0 && bytes > this.#freeToDecompress) return false;
    }
    lane.partlyRead = fetched;
    this.#current = undefined;
    this.#order.update(lane);
    return true;
  }

  /** Records below `offset` were handed out or are not wanted. */
  advance(reader: PartitionReader, offset: number): void {
    reader.advance(offset);
    if (reader.isFinished) this.#events.onFinished(reader);
  }

  /** Drops a reader's buffered batches, and rewinds it to its position. */
  drop(reader: PartitionReader): void {
    const lane = this.laneOf(reader);
    reader.rewind();
    lane.clear();
    this.#deferred.delete(lane);
    this.#shrunk(lane);
    this.update(lane);
  }

  /** Resolves when `take` may have more to give, or never will again. */
  whenArrived(): Promise<void> {
    const isDue = this.#current !== undefined || this.#hasNext || this.#isClosed;
    return isDue ? Promise.resolve() : this.whenWoken();
  }

  /** Resolves at the next arrival or `wake`, whatever is buffered now. */
  whenWoken(): Promise<void> {
    this.#arrival ??= Promise.withResolvers();
    return this.#arrival.promise;
  }

  /** Ends the wait of `whenArrived`: there may be nothing left to wait for. */
  wake(): void {
    this.#arrival?.resolve();
    this.#arrival = undefined;
  }

  close(): void {
    this.#isClosed = true;
    for (const lane of this.#filled) lane.clear();
    this.#filled.clear();
    this.#current = this.#taken = this.#takenMemory = undefined;
    this.wake();
  }

  get #freeToDecompress(): number {
    return this.#settings.decompressedBytes - this.totals.decompressedBytes;
  }

  get #hasNext(): boolean {
    return this.#order.hasNext || (this.hasDeferred && this.#freeToDecompress >= 0);
  }

  #nextTurn(): Lane | undefined {
    const ended = this.#current;
    this.#current = undefined;
    if (ended !== undefined) {
      ended.finishBatch();
      this.#shrunk(ended);
      this.#order.update(ended);
    }
    let lane: Lane | undefined;
    do lane = this.#nextDeferred() ?? this.#order.next();
    while (lane !== undefined && (lane.isEmpty || lane.reader.isBlocked));
    this.#current = lane;
    return lane;
  }

  #nextDeferred(): Lane | undefined {
    if (!this.hasDeferred || this.#freeToDecompress < 0) return undefined;
    const [lane] = this.#deferred;
    this.#deferred.delete(lane!);
    return lane;
  }

  /** Whether the lane must wait to decompress its next batch. Only blocked readers exceed the limit. */
  #mustDefer(lane: Lane): boolean {
    if (this.#freeToDecompress >= 0) return false;
    const batch = lane.peek();
    // A batch of one record is never put back.
    if (batch === undefined || batch.compression === 0 || batch.recordCount <= 1) return false;
    const reserve = DECOMPRESSED_RESERVE * reserveShareOf(batch.recordCount, lane.wasCaughtUp);
    if (this.#freeToDecompress + reserve * this.#settings.decompressedBytes > 0) return false;
    this.#deferred.add(lane);
    this.#current = undefined;
    return true;
  }

  #shrunk(lane: Lane): void {
    if (lane.isEmpty) this.#filled.delete(lane);
    this.#events.onShrunk(lane);
  }

  /** Moves the reader past a batch that has no record for it. */
  #isWanted(batch: BatchView, reader: PartitionReader): boolean {
    if (batch.nextOffset <= reader.position) return false;
    reader.meetBatch(batch);
    const isBeyondEnd = batch.baseOffset >= reader.endOffset;
    if (!batch.isControl && batch.recordCount > 0 && !isBeyondEnd) return true;
    // A marker is not a gap in which a tombstone may have been.
    if (batch.recordCount > 0 && batch.baseOffset === reader.unbrokenTo && !isBeyondEnd)
      reader.unbrokenTo = batch.nextOffset;
    // Control batches are for brokers, and compaction can leave nothing of a batch.
    this.advance(reader, batch.nextOffset);
    return false;
  }
}
