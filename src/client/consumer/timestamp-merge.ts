import { CorruptError } from '../../codec/reader.ts';
import { Heap } from '../../model/heap.ts';
import { BatchView } from '../../records/batch-view.ts';
import { Fifo } from '../fifo.ts';
import type { Arrival, ArrivalQueue } from './fetch-buffer.ts';
import type { PartitionReader } from './partition-reader.ts';

/** With less, round trips would limit a topic with many partitions. */
const MIN_SHARE_BYTES = 32 * 1024;
/** Each share costs a pause and a new fetch, so smaller ones are raised, at most fourfold. */
const EFFICIENT_SHARE_BYTES = 128 * 1024;
/** The timestamp of an error, or of anything else that need not wait for other partitions. */
const AT_ONCE = Number.NEGATIVE_INFINITY;

/** What is buffered of one partition. */
interface Lane {
  readonly reader: PartitionReader;
  /** Orders equal timestamps. */
  readonly rank: number;
  readonly arrivals: Fifo<Arrival>;
  bytes: number;
  /** Of its next batch. */
  timestampMs: number;
  /** The broker has more records, or has not said yet that it has none. */
  isBehind: boolean;
  isFull: boolean;
}

/**
 * Orders the batches of several partitions by their newest timestamp. It hands out none while a
 * partition that is behind has none buffered, as that may have an older one. Pure.
 *
 * A stream's credit is shared by its partitions, so those that wait here would use it up, and starve
 * the one that they wait for. The merge therefore returns credit at once, and bounds its memory by
 * pausing each partition that has its share.
 */
export class TimestampMerge implements ArrivalQueue {
  /** Also the credit of all streams, which is how much can still arrive after a pause. */
  readonly shareBytes: number;
  readonly #readers: readonly PartitionReader[];
  readonly #setPaused: (reader: PartitionReader, isPaused: boolean) => void;
  readonly #lanes = new Map<PartitionReader, Lane>();
  /** The lanes with arrivals, except `#current`. */
  readonly #ready = new Heap<Lane>((a, b) =>
    a.timestampMs === b.timestampMs ? a.rank < b.rank : a.timestampMs < b.timestampMs,
  );
  /** The lanes that are empty and behind. */
  readonly #awaited = new Set<Lane>();
  /** The lane that `peek` has chosen last. The caller may have read on in it. */
  #current: Lane | undefined;

  /** @param readers may grow */
  constructor(
    readers: readonly PartitionReader[],
    prefetchBytes: number,
    setPaused: (reader: PartitionReader, isPaused: boolean) => void,
  ) {
    const even = Math.ceil(prefetchBytes / (2 * readers.length));
    const raised = Math.max(MIN_SHARE_BYTES, Math.min(4 * even, EFFICIENT_SHARE_BYTES));
    this.shareBytes = Math.max(even, Math.min(raised, prefetchBytes));
    this.#readers = readers;
    this.#setPaused = setPaused;
  }

  /** A response has told whether the partition has records beyond those that were pushed. */
  setBehind(reader: PartitionReader, isBehind: boolean): void {
    const lane = this.#laneOf(reader);
    // A paused partition's broker reports no new records.
    lane.isBehind = isBehind || lane.isFull;
    if (lane.arrivals.size === 0) this.#file(lane);
  }

  push(arrival: Arrival): void {
    const lane = this.#laneOf(arrival.reader);
    // A view would keep the whole response in memory while it waits.
    const bytes = Buffer.allocUnsafeSlow(arrival.bytes.length);
    bytes.set(arrival.bytes);
    lane.arrivals.push({ ...arrival, bytes, owner: undefined });
    lane.bytes += bytes.length;
    if (lane.arrivals.size === 1) this.#file(lane);
    if (!lane.isFull && unreadBytes(lane) >= this.shareBytes) {
      lane.isFull = true;
      this.#setPaused(lane.reader, true);
    }
    arrival.owner?.release(bytes.length);
  }

  peek(): Arrival | undefined {
    this.#fileCurrent();
    const lane = this.#ready.peek();
    if (lane === undefined || (this.#awaited.size > 0 && lane.timestampMs !== AT_ONCE)) return;
    this.#current = this.#ready.pop();
    return lane.arrivals.peek();
  }

  shift(): void {
    const lane = this.#current!;
    lane.bytes -= lane.arrivals.shift()!.bytes.length;
    this.#fileCurrent();
  }

  remove(isUnwanted: (arrival: Arrival) => boolean): void {
    this.#current = undefined;
    while (this.#ready.size > 0) this.#ready.pop();
    for (const lane of this.#lanes.values()) {
      lane.arrivals.remove(isUnwanted);
      lane.bytes = lane.arrivals.toArray().reduce((sum, { bytes }) => sum + bytes.length, 0);
      this.#file(lane);
    }
  }

  *[Symbol.iterator](): Generator<Arrival, undefined> {
    for (const { arrivals } of this.#lanes.values()) yield* arrivals;
  }

  #laneOf(wanted: PartitionReader): Lane {
    for (let rank = this.#lanes.size; rank < this.#readers.length; rank++) {
      const reader = this.#readers[rank]!;
      const arrivals = new Fifo<Arrival>();
      const lane = {
        reader,
        rank,
        arrivals,
        bytes: 0,
        timestampMs: 0,
        isBehind: true,
        isFull: false,
      };
      this.#lanes.set(reader, lane);
      this.#file(lane);
    }
    return this.#lanes.get(wanted)!;
  }

  #fileCurrent(): void {
    if (this.#current !== undefined) this.#file(this.#current);
    this.#current = undefined;
  }

  /** Enters a lane that is not in the heap where it now belongs. */
  #file(lane: Lane): void {
    const next = lane.arrivals.peek();
    if (lane.isFull && 2 * unreadBytes(lane) <= this.shareBytes) {
      lane.isFull = false;
      this.#setPaused(lane.reader, false);
    }
    if (next === undefined && lane.isBehind && !lane.reader.isFinished) this.#awaited.add(lane);
    else this.#awaited.delete(lane);
    if (next === undefined) return;
    lane.timestampMs = timestampOf(next);
    this.#ready.push(lane);
  }
}

const unreadBytes = ({ bytes, arrivals }: Lane): number => bytes - (arrivals.peek()?.position ?? 0);

function timestampOf({ bytes, position, soundBytes }: Arrival): number {
  if (position >= soundBytes) return AT_ONCE;
  try {
    const batch = new BatchView(bytes, position);
    // A marker has a broker's time, which must not delay records with a producer's time.
    return batch.isControl || batch.recordCount === 0 ? AT_ONCE : batch.maxTimestamp;
  } catch (error) {
    if (error instanceof CorruptError) return AT_ONCE;
    throw error;
  }
}
