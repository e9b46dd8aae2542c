import { Compression, compress, decompress } from '../../../base/codec/compression.ts';
import { CorruptError } from '../../../base/codec/reader.ts';
import { ApiError, Errors } from '../../../base/model/errors.ts';
import { MAX_HEADERS } from '../../../base/rpc/api/message-limits.ts';
import { type ScannedLog, type ScanOptions, scanLog } from '../../../core/log/read/scan.ts';
import type { BatchView } from '../../../core/records/batch-view.ts';
import { RecordCursor, recordsOf } from '../../../core/records/record-cursor.ts';
import { MAX_DECOMPRESSED_BYTES } from '../../../core/records/record-times.ts';
import { splitBatches } from '../../../core/records/validate-batch.ts';
import { type Origin, originOf } from '../rules/origin.ts';

/** The size of the parts in which the rest of a large batch waits, before their compression. */
const SLICE_BYTES = 256 * 1024;

/** Records in a row of one batch, compressed by themselves. */
interface Slice {
  readonly batch: BatchView;
  readonly packed: Uint8Array;
  readonly count: number;
}

/** The records of one read, in order. A record is decoded only when it is asked for. */
export class RecordWalk {
  /** Where the next read begins. */
  nextOffset: number;
  readonly bytes: number;
  /** That of the current record. */
  batch: BatchView | undefined;
  readonly #batches: readonly Uint8Array[];
  readonly #unread: Iterator<BatchView, undefined>;
  #cursor: RecordCursor | undefined;
  /** The rest of the current batch, the next slice last. */
  #slices: Slice[] = [];
  #isCompressed = false;
  #isAtRecord = false;

  constructor(batches: readonly Uint8Array[], bytes: number, nextOffset: number) {
    this.nextOffset = nextOffset;
    this.bytes = bytes;
    this.#batches = batches;
    this.#unread = withRecords(batches);
  }

  /** It stands where the last `seek` has found a record. */
  get cursor(): RecordCursor | undefined {
    return this.#cursor;
  }

  /** The memory that it takes: the read, and the records of the current batch once decompressed. */
  get heldBytes(): number {
    const openBytes = this.#isCompressed ? (this.#cursor?.keptBytes ?? 0) : 0;
    return this.#slices.reduce((sum, { packed }) => sum + packed.length, this.bytes + openBytes);
  }

  /** Goes through the records from an offset on, and leaves this walk where it is. */
  *records(from: number): Generator<RecordCursor> {
    const walk = new RecordWalk(this.#batches, this.bytes, this.nextOffset);
    for (let at = walk.seek(from); at !== undefined; at = walk.seek(at.offset + 1)) yield at;
  }

  /** How many offsets of a range have lost their records. `to` is exclusive. */
  gaps(from: number, to: number): number {
    const end = Math.min(to, this.nextOffset);
    if (from >= end) return 0;
    let count = end - from;
    for (const { offset } of this.records(from)) if (offset < end) count--;
    for (const { isControl, baseOffset } of this.#batches.flatMap(splitBatches))
      if (isControl && baseOffset >= from && baseOffset < end) count--;
    return count;
  }

  /**
   * Moves to the first record from an offset on. Undefined if there is none.
   *
   * @param room for a walk that is kept: how many decompressed bytes it may hold. It may end within
   * a larger batch, and then lowers `nextOffset`.
   * @throws ApiError CORRUPT_MESSAGE
   */
  seek(from: number, room?: { readonly batchBytes: number }): RecordCursor | undefined {
    try {
      while (!this.#isAtRecord || this.#cursor!.offset < from) {
        this.#isAtRecord = this.#cursor?.advance() ?? false;
        if (this.#isAtRecord) continue;
        this.#cursor = cursorOf(this.#slices.pop());
        if (this.#cursor !== undefined) continue;
        const batch = this.#unread.next().value;
        if (batch === undefined) return undefined;
        this.batch = batch;
        this.#isCompressed = batch.compression !== 0;
        this.#cursor =
          this.#isCompressed && room !== undefined
            ? this.#openWithin(batch, from, room.batchBytes)
            : new RecordCursor(batch, { maxDecompressedBytes: MAX_DECOMPRESSED_BYTES });
      }
      return this.#cursor;
    } catch (cause) {
      if (!(cause instanceof CorruptError)) throw cause;
      const detail = `a batch after offset ${from} cannot be read (${cause.message}); to go on without it, delete the records up to its end`;
      throw new ApiError(Errors.CORRUPT_MESSAGE, detail, { cause });
    }
  }

  /**
   * Keeps the records from an offset on, up to the one that reaches `maxBytes`. The rest is
   * compressed again in slices, or the whole batch would be decompressed for each of them.
   */
  #openWithin(batch: BatchView, from: number, maxBytes: number): RecordCursor {
    const records = recordsOf(batch, MAX_DECOMPRESSED_BYTES);
    const all = new RecordCursor(batch, { records });
    if (records.length <= maxBytes) return all;
    const take = (bytes: number): { readonly part: Uint8Array; readonly count: number } => {
      let [start, count] = [all.position, 0];
      while (all.position - start < bytes && all.advance()) {
        if (all.offset < from) start = all.position;
        else count++;
      }
      return { part: records.subarray(start, all.position), count };
    };
    const first = take(maxBytes);
    // Slices lose the repetitions that lie far apart, so they may need far more than their batch.
    for (let room = Math.max(SLICE_BYTES, 2 * batch.sizeInBytes); room > 0 && !all.isAtEnd;) {
      const { part, count } = take(Math.min(maxBytes, SLICE_BYTES));
      const packed = new Uint8Array(compress(Compression.zstd, part));
      this.#slices.push({ batch, packed, count });
      room -= packed.length;
    }
    this.#slices.reverse();
    if (!all.isAtEnd) {
      this.nextOffset = all.offset + 1;
      this.#unread.return?.();
    }
    return new RecordCursor(batch, { records: new Uint8Array(first.part), count: first.count });
  }
}

function cursorOf(slice: Slice | undefined): RecordCursor | undefined {
  if (slice === undefined) return undefined;
  const records = decompress(Compression.zstd, slice.packed, MAX_DECOMPRESSED_BYTES);
  return new RecordCursor(slice.batch, { records, count: slice.count });
}

function* withRecords(batches: readonly Uint8Array[]): Generator<BatchView, undefined> {
  for (const batch of batches.flatMap(splitBatches)) if (!batch.isControl) yield batch;
}

/** `scanLog` by records. A walk is valid until the next one, and may begin before its `from`. */
export async function* walkLog(
  log: ScannedLog,
  options: ScanOptions,
): AsyncGenerator<{ readonly from: number; readonly walk: RecordWalk }> {
  for await (const { from, batches, bytes, nextOffset } of scanLog(log, options))
    yield { from, walk: new RecordWalk(batches, bytes, nextOffset) };
}

/** None if the record has too many for a dead letter, which has only a few more than its job. */
export const deadLetterHeadersAt = (cursor: RecordCursor): RecordCursor['headers'] =>
  cursor.headerCount > 2 * MAX_HEADERS ? [] : cursor.headers;

/** Undefined if the record is not a dead letter. */
export const originAt = (cursor: RecordCursor): Origin | undefined =>
  originOf(deadLetterHeadersAt(cursor));
