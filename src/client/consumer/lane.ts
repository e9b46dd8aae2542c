import { CorruptError } from '../../base/codec/reader.ts';
import { MessageMemory } from '../../base/rpc/message-memory.ts';
import { BatchView, batchSizeAt } from '../../core/records/batch-view.ts';
import type { RecordCursor } from '../../core/records/record-cursor.ts';
import { VarveError } from '../errors.ts';
import { Fifo } from '../fifo.ts';
import type { PartitionReader } from './partition-reader.ts';

/** A batch of which the reader wants at least one record. */
export interface FetchedBatch {
  readonly reader: PartitionReader;
  readonly batch: BatchView;
  /** A seek or a pause begins a new generation, which drops the rest of the batch. */
  readonly generation: number;
  /** Set once its records are being read. */
  cursor: RecordCursor | undefined;
  /** The taker sets it if nothing uses a view of the batch after the next `take`. */
  isBorrowed: boolean;
}

/** The bytes of all lanes of a consumer. */
export interface LaneTotals {
  /** Responses stay in memory until their last batch is finished. */
  keptBytes: number;
  unreadBytes: number;
  /** Of the compressed batches that are partly read. */
  decompressedBytes: number;
}

/** The batches of one response, or a callback that runs after the earlier arrivals. */
interface Arrival {
  readonly generation: number;
  /** Where the reader was fetching before. */
  readonly fetchOffset: number;
  readonly lastEpoch: number;
  readonly bytes: Uint8Array;
  /** Held until the arrival leaves its lane. */
  readonly memory: MessageMemory | undefined;
  /** The batches before this position have valid checksums. */
  readonly soundBytes: number;
  /** How far `bytes` were taken. */
  position: number;
  readonly reached: (() => void) | undefined;
}

const NO_BYTES = new Uint8Array(0);
/** A view keeps its whole message in memory, so one below this part of it is copied. */
const MIN_VIEW_FRACTION = 1 / 4;

/** The buffer of one partition: its undecoded batches, and the errors that follow them. Pure. */
export class Lane {
  readonly reader: PartitionReader;
  /** The broker has more records, or has not said yet that it has none. */
  isBehind = true;
  /** Its partition had no backlog when the first of its batches came. */
  wasCaughtUp = false;
  /** Whether it waits for a visit. Only its `LaneOrder` uses this and the next two. */
  isQueued = false;
  timestampMs = 0;
  readonly rank: number;
  readonly #totals: LaneTotals;
  readonly #arrivals = new Fifo<Arrival>();
  #next: BatchView | undefined;
  #partlyRead: FetchedBatch | undefined;
  #unreadBytes = 0;
  #takenBytes = 0;

  constructor(reader: PartitionReader, rank: number, totals: LaneTotals) {
    this.reader = reader;
    this.rank = rank;
    this.#totals = totals;
  }

  get isEmpty(): boolean {
    return this.#arrivals.size === 0;
  }

  /** The size of the batches that are not finished. */
  get bytes(): number {
    return this.#unreadBytes + this.#takenBytes;
  }

  /** Where the next batch lies, or the one that was taken and is not finished. */
  get memory(): MessageMemory | undefined {
    return this.#arrivals.peek()?.memory;
  }

  /** The batch with which its next visit goes on. */
  get partlyRead(): FetchedBatch | undefined {
    return this.#partlyRead;
  }

  set partlyRead(fetched: FetchedBatch | undefined) {
    if (fetched === this.#partlyRead) return;
    this.#totals.decompressedBytes +=
      decompressedBytesOf(fetched) - decompressedBytesOf(this.#partlyRead);
    this.#partlyRead = fetched;
  }

  /** Adds whole batches. Throws `CorruptError` if they are malformed. */
  push(view: Uint8Array, checkCrcs: boolean): void {
    const { nextOffset, leaderEpoch } = lastBatchOf(view);
    const isSmall = view.length < MIN_VIEW_FRACTION * view.buffer.byteLength;
    const bytes = isSmall ? MessageMemory.allocate(view.length) : view;
    if (isSmall) bytes.set(view);
    else MessageMemory.of(view)?.hold();
    if (this.isEmpty) this.wasCaughtUp = !this.isBehind;
    // Verified now, while the bytes are in the CPU cache. `take` reports a mismatch later.
    this.#add(bytes, checkCrcs ? soundBytesOf(bytes) : bytes.length, undefined);
    this.reader.fetched(nextOffset, leaderEpoch);
  }

  pushCallback(reached: () => void): void {
    this.#add(NO_BYTES, 0, reached);
  }

  /** The next batch; undefined if an error or a callback is next. Throws `CorruptError`. */
  peek(): BatchView | undefined {
    const { bytes, position, soundBytes } = this.#arrivals.peek()!;
    if (position < soundBytes) this.#next ??= new BatchView(bytes, position);
    return this.#next;
  }

  /** Takes the next batch, or else runs the next callback. Throws `CorruptError`. */
  take(): BatchView | undefined {
    const first = this.#arrivals.peek()!;
    const isStale = first.generation !== this.reader.generation;
    if (isStale || first.reached !== undefined) {
      this.#shift();
      if (!isStale) first.reached!();
      return undefined;
    }
    const batch = this.peek();
    if (batch === undefined) {
      // A malformed header has a more telling error.
      new BatchView(first.bytes, first.position);
      throw new CorruptError('the batch fails its checksum');
    }
    this.#next = undefined;
    this.#takenBytes = batch.sizeInBytes;
    first.position += this.#takenBytes;
    this.#count(0, -this.#takenBytes);
    return batch;
  }

  /** The batch that was taken last is no longer needed. */
  finishBatch(): void {
    if (this.#takenBytes === 0) return;
    this.#takenBytes = 0;
    this.partlyRead = undefined;
    const { position, bytes } = this.#arrivals.peek()!;
    if (position === bytes.length) this.#shift();
  }

  /** Drops the responses after the first `bytes`, which are fetched again. False if it has none. */
  trim(bytes: number): boolean {
    const dropped = new Set<Arrival>();
    let before = 0;
    for (const arrival of this.#arrivals) {
      if (before >= bytes) dropped.add(arrival);
      before += arrival.bytes.length - arrival.position;
    }
    const [first] = dropped;
    if (first === undefined) return false;
    this.#arrivals.remove((arrival) => dropped.has(arrival));
    for (const arrival of dropped) this.#release(arrival);
    this.reader.refetchFrom(first.fetchOffset, first.lastEpoch);
    return true;
  }

  clear(): void {
    this.finishBatch();
    while (!this.isEmpty) this.#shift();
  }

  #add(bytes: Uint8Array, soundBytes: number, reached: (() => void) | undefined): void {
    const { generation, fetchOffset, lastEpoch } = this.reader;
    const memory = MessageMemory.of(bytes);
    this.#arrivals.push({
      generation,
      fetchOffset,
      lastEpoch,
      bytes,
      memory,
      soundBytes,
      position: 0,
      reached,
    });
    this.#count(bytes.length, bytes.length);
  }

  #shift(): void {
    this.#next = undefined;
    this.#release(this.#arrivals.shift()!);
  }

  #release({ bytes, position, memory }: Arrival): void {
    this.#count(-bytes.length, position - bytes.length);
    memory?.release();
  }

  #count(keptBytes: number, unreadBytes: number): void {
    this.#totals.keptBytes += keptBytes;
    this.#totals.unreadBytes += unreadBytes;
    this.#unreadBytes += unreadBytes;
  }
}

/** Decides which lane is read next. */
export interface LaneOrder {
  /** The lane has changed, or its visit has ended. */
  update(lane: Lane): void;
  /** Whether `next` has a lane. */
  readonly hasNext: boolean;
  /** Removes the lane whose turn it is. It may have been emptied or blocked while it waited. */
  next(): Lane | undefined;
}

export const decompressedBytesOf = (fetched: FetchedBatch | undefined): number =>
  fetched === undefined || fetched.batch.compression === 0 ? 0 : (fetched.cursor?.keptBytes ?? 0);

/** Throws `CorruptError` if the bytes are not whole batches. */
function lastBatchOf(bytes: Uint8Array): BatchView {
  let last = 0;
  for (let at = 0; at < bytes.length;) {
    last = at;
    const size = batchSizeAt(bytes, at);
    if (size <= 0)
      throw new CorruptError(`no batch begins ${bytes.length - at} bytes before the end`);
    at += size;
  }
  return new BatchView(bytes, last);
}

/** The leading batches that begin before an offset. Malformed ones are left to `Lane.push`. */
export function batchesBefore(bytes: Uint8Array, offset: number): Uint8Array {
  for (let at = 0, size = 0; at < bytes.length; at += size) {
    size = batchSizeAt(bytes, at);
    if (size <= 0) break;
    if (new BatchView(bytes, at).baseOffset >= offset) return bytes.subarray(0, at);
  }
  return bytes;
}

/** The length of the leading batches whose checksums are valid. */
function soundBytesOf(bytes: Uint8Array): number {
  let at = 0;
  try {
    while (at < bytes.length) {
      const batch = new BatchView(bytes, at);
      if (!batch.isCrcValid()) break;
      at += batch.sizeInBytes;
    }
  } catch (error) {
    // The error is thrown again when the batch is taken.
    if (!(error instanceof CorruptError)) throw error;
  }
  return at;
}

/** Turns an error from reading a batch into one that names topic, partition and offset. */
export function corruption(error: unknown, reader: PartitionReader): unknown {
  if (!(error instanceof CorruptError)) return error;
  const { topic, partition, position: offset } = reader;
  return new VarveError(
    'CORRUPT_MESSAGE',
    `${topic}-${partition} cannot be read at offset ${offset}: ${error.message}`,
    { cause: error, record: { topic, partition, offset } },
  );
}
