import { CorruptError } from '../../codec/reader.ts';
import { BatchView, batchSizeAt } from '../../records/batch-view.ts';
import { VarveError } from '../errors.ts';
import { Fifo } from '../fifo.ts';
import type { PartitionReader } from './partition-reader.ts';

/** Notified when the buffer releases bytes. */
export interface BytesOwner {
  release(bytes: number): void;
}

/** A batch of which the reader wants at least one record. */
export interface FetchedBatch {
  readonly reader: PartitionReader;
  readonly batch: BatchView;
}

/** Unread batches of one partition, or a callback that runs after the earlier arrivals. */
export interface Arrival {
  readonly reader: PartitionReader;
  readonly generation: number;
  readonly owner: BytesOwner | undefined;
  readonly bytes: Uint8Array;
  /** The batches before this position have valid checksums. */
  readonly soundBytes: number;
  /** How far `bytes` were taken. */
  position: number;
  readonly reached: (() => void) | undefined;
}

/** Decides the order in which arrivals are read. Those of one partition keep theirs. */
export interface ArrivalQueue extends Iterable<Arrival> {
  push(arrival: Arrival): void;
  /** The arrival whose next batch is due, if any. */
  peek(): Arrival | undefined;
  /** Removes the arrival that `peek` has returned. */
  shift(): void;
  remove(isUnwanted: (arrival: Arrival) => boolean): void;
}

const NO_BYTES = new Uint8Array(0);

/**
 * Fetched batches, by default in arrival order, which is fair because brokers serve partitions
 * round-robin. Errors wait in the same queue, so each is thrown only after the records that were
 * fetched before it.
 */
export class FetchBuffer {
  readonly #checkCrcs: boolean;
  readonly #onFinished: (reader: PartitionReader) => void;
  readonly #arrivals: ArrivalQueue;
  #arrival: PromiseWithResolvers<void> | undefined;
  #bytes = 0;
  #isClosed = false;

  /** @param onFinished called when a reader has reached its end offset */
  constructor(
    checkCrcs: boolean,
    onFinished: (reader: PartitionReader) => void,
    arrivals: ArrivalQueue = new Fifo<Arrival>(),
  ) {
    this.#arrivals = arrivals;
    this.#checkCrcs = checkCrcs;
    this.#onFinished = onFinished;
  }

  /** The size of the batches that wait. */
  get bytes(): number {
    return this.#bytes;
  }

  /** The readers of those batches, in the order of their arrival. */
  get readers(): Set<PartitionReader> {
    const batches = [...this.#arrivals].filter(({ bytes }) => bytes.length > 0);
    return new Set(batches.map(({ reader }) => reader));
  }

  /** Adds whole batches. Throws a `VarveError` if malformed; the owner then keeps the bytes. */
  push(reader: PartitionReader, bytes: Uint8Array, owner: BytesOwner): void {
    try {
      const { nextOffset, leaderEpoch } = lastBatchOf(bytes);
      reader.fetched(nextOffset, leaderEpoch);
    } catch (error) {
      throw corruption(error, reader);
    }
    const { generation } = reader;
    // Verified now, while the bytes are in the CPU cache. `take` reports a mismatch later.
    const soundBytes = this.#checkCrcs ? soundBytesOf(bytes) : bytes.length;
    this.#add({ reader, generation, owner, bytes, soundBytes, position: 0, reached: undefined });
  }

  /** Queues `reached`, which `take` calls after the reader's earlier batches. */
  pushCallback(reader: PartitionReader, reached: () => void): void {
    const { generation } = reader;
    const nothing = { owner: undefined, bytes: NO_BYTES, soundBytes: 0, position: 0 };
    this.#add({ reader, generation, ...nothing, reached });
  }

  /** The next wanted batch, `undefined` if none is buffered. Throws what a callback throws. */
  take(): FetchedBatch | undefined {
    for (let first = this.#arrivals.peek(); first !== undefined; first = this.#arrivals.peek()) {
      const { reader, bytes } = first;
      const isStale = first.generation !== reader.generation;
      if (isStale || first.position === bytes.length) {
        this.#arrivals.shift();
        this.#release(first);
        if (!isStale) first.reached?.();
        continue;
      }
      const batch = this.#nextBatch(first);
      if (batch !== undefined) return { reader, batch };
    }
    return undefined;
  }

  /** Records below `offset` were handed out or are not wanted. */
  advance(reader: PartitionReader, offset: number): void {
    reader.advance(offset);
    if (!reader.isFinished) return;
    this.#onFinished(reader);
    this.drop(reader);
  }

  /** Drops a reader's buffered batches, and rewinds it to its position. */
  drop(reader: PartitionReader): void {
    reader.rewind();
    this.#arrivals.remove((arrival) => {
      if (arrival.reader !== reader) return false;
      this.#release(arrival);
      return true;
    });
  }

  /** Resolves when `take` may have more to give, or never will again. */
  whenArrived(): Promise<void> {
    if (this.#arrivals.peek() !== undefined || this.#isClosed) return Promise.resolve();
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
    this.#arrivals.remove(() => true);
    this.#bytes = 0;
    this.wake();
  }

  #add(arrival: Arrival): void {
    this.#arrivals.push(arrival);
    this.#bytes += arrival.bytes.length;
    this.wake();
  }

  #release({ owner, bytes, position }: Arrival): void {
    this.#bytes -= bytes.length;
    owner?.release(bytes.length - position);
  }

  /** Takes a batch out of an arrival; `undefined` if nothing in it is wanted. */
  #nextBatch(arrival: Arrival): BatchView | undefined {
    const { reader } = arrival;
    let batch: BatchView;
    try {
      batch = new BatchView(arrival.bytes, arrival.position);
      if (arrival.position >= arrival.soundBytes)
        throw new CorruptError('the batch fails its checksum');
      // Reads the header now, so that a malformed batch throws here.
      arrival.position += batch.nextOffset > 0 ? batch.sizeInBytes : 0;
    } catch (error) {
      throw corruption(error, reader);
    }
    arrival.owner?.release(batch.sizeInBytes);
    if (batch.nextOffset <= reader.position) return undefined;
    reader.meetBatch(batch);
    const isBeyondEnd = batch.baseOffset >= reader.endOffset;
    if (!batch.isControl && batch.recordCount > 0 && !isBeyondEnd) return batch;
    // A marker is not a gap in which a tombstone may have been.
    if (batch.recordCount > 0 && batch.baseOffset === reader.unbrokenTo && !isBeyondEnd)
      reader.unbrokenTo = batch.nextOffset;
    // Control batches are for brokers, and compaction can leave nothing of a batch.
    this.advance(reader, batch.nextOffset);
    return undefined;
  }
}

/** Throws `CorruptError` if the bytes are not whole batches. */
function lastBatchOf(bytes: Uint8Array): BatchView {
  let last = 0;
  for (let at = 0; at < bytes.length; ) {
    last = at;
    const size = batchSizeAt(bytes, at);
    if (size <= 0)
      throw new CorruptError(`no batch begins ${bytes.length - at} bytes before the end`);
    at += size;
  }
  return new BatchView(bytes, last);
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
