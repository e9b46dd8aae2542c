import { CorruptError } from '../../../base/codec/reader.ts';
import type { Offset } from '../../../base/model/ids.ts';
import type { Log } from '../../log/log.ts';
import { EVICTED, type LogReadOutcome } from '../../log/read/read-types.ts';
import type { BatchView } from '../../records/batch-view.ts';
import { RecordCursor } from '../../records/record-cursor.ts';
import { MAX_DECOMPRESSED_BYTES } from '../../records/record-times.ts';
import { splitBatches } from '../../records/validate-batch.ts';
import type { Partition, ReadOptions } from '../../replication/partition.ts';

const EXACT: ReadOptions = {
  purpose: 'sequential',
  maxBytes: 128 * 1024,
  isolation: 'read_committed',
  // Empty batches in the place of aborted ones would hide how many bytes were read.
  keepsAborted: true,
};
const HELD_BACK: ReadOptions = { ...EXACT, isolation: 'read_uncommitted' };
const RANGE: ReadOptions = { ...EXACT, maxBytes: 256 * 1024 };
const SAMPLE: ReadOptions = { ...EXACT, purpose: 'nearby', maxBytes: 16 * 1024 };
const SAMPLES = 4;
const RANGES_PER_CALL = 32;

interface Counted {
  readonly count: number;
  /** Exclusive. */
  readonly end: number;
}

/** The ranges of dead letters that earlier calls have counted, by their first offsets. */
const counted = new WeakMap<Log, { revision: number; ranges: Map<number, Counted> }>();

/**
 * How many records a reader of committed records would get from an offset on. Markers, aborted
 * records and all behind an open transaction do not count. It counts the first part, and estimates
 * the rest from samples. Without transactions or dead letters, of which some may be erased, or if
 * the log cannot be read, it counts offsets. The empty start of a copied store does not count.
 * Rejects only for an unexpected error.
 */
export async function countRecords(
  partition: Partition,
  offset: number,
  before: number = Number.POSITIVE_INFINITY,
): Promise<number> {
  const { log } = partition;
  const end = Math.min(partition.lastStableOffset, before);
  const from = Math.max(offset, log.logStartOffset);
  if (from >= end) return 0;
  // A store that was filled begins with empty offsets.
  const hasGaps =
    log.hasTransactions || log.config.hasDeadLetters || (from === 0 && log.config.copySource);
  // After a restart a log has forgotten the producers that had expired, but a marker may still be
  // its last batch.
  if (!hasGaps && end - from > 1) return end - from;
  const exact = log.config.hasDeadLetters
    ? await countLetters(partition, from, end)
    : await countSome(partition, from, end, EXACT);
  const rest = end - exact.end;
  let count = exact.count;
  for (let sample = 0; sample < SAMPLES; sample++) {
    const first = exact.end + Math.floor((rest * sample) / SAMPLES);
    const next = exact.end + Math.floor((rest * (sample + 1)) / SAMPLES);
    if (first === next) continue;
    const some = await countSome(partition, first, next, SAMPLE);
    count += (next - first) * (some.end === first ? 1 : some.count / (some.end - first));
  }
  // The samples may miss all records, and an application takes 0 for done.
  return Math.max(rest > 0 ? 1 : 0, Math.round(count));
}

/**
 * How many finished records lie behind an open transaction. It counts the first part, and estimates
 * the rest by that.
 */
export async function countHeldBack(partition: Partition): Promise<number> {
  const { lastStableOffset: from, highWatermark: end } = partition;
  if (from >= end) return 0;
  const { count, end: at } = await countSome(partition, from, end, HELD_BACK);
  return at === from ? 0 : Math.round((count * (end - from)) / (at - from));
}

/** Erasures leave gaps that samples miss. So each call goes on where the last one has stopped. */
async function countLetters(partition: Partition, from: number, end: number): Promise<Counted> {
  const { log } = partition;
  const { revision } = log;
  if (counted.get(log)?.revision !== revision) counted.set(log, { revision, ranges: new Map() });
  const { ranges } = counted.get(log)!;
  for (const first of ranges.keys()) if (first < log.logStartOffset) ranges.delete(first);
  let [count, at, left] = [0, from, RANGES_PER_CALL];
  while (at < end) {
    let range = ranges.get(at);
    if (range === undefined || range.end > end) {
      if (left-- === 0) break;
      let next = end;
      for (const first of ranges.keys()) if (first > at && first < next) next = first;
      range = await countSome(partition, at, next, RANGE);
      if (range.end === at) break;
      // Short ranges are not kept, as each call might add one.
      if (range.end < next) ranges.set(at, range);
    }
    count += range.count;
    at = range.end;
  }
  return { count, end: at };
}

/** Counts from `from` up to the end that it returns. */
async function countSome(
  partition: Partition,
  from: number,
  end: number,
  options: ReadOptions,
): Promise<Counted> {
  let [count, at, left] = [0, from, options.maxBytes];
  while (at < end && left > 0) {
    const { abortedBatches } = partition.log;
    // A second sequential read would start a read-ahead that nobody uses.
    const purpose = at === from ? options.purpose : 'nearby';
    const read = await readWithoutWait(partition, at as Offset, {
      ...options,
      purpose,
      maxBytes: left,
    });
    if (!read.ok) break;
    for (const batch of read.batches.flatMap(splitBatches)) {
      if (batch.isControl || abortedBatches?.has(batch) || isOpen(batch, partition.log)) continue;
      count += countIn(batch, at, end);
    }
    read.release?.();
    if (read.nextOffset <= at) break;
    at = Math.min(read.nextOffset, end);
    left -= read.bytes;
  }
  return { count, end: at };
}

/** A count must not wait for the bucket. It only starts the load, which the next count finds cached. */
async function readWithoutWait(
  partition: Partition,
  from: Offset,
  options: ReadOptions,
): Promise<LogReadOutcome> {
  const local = await partition.read(from, { ...options, purpose: 'local' });
  const read = local === EVICTED ? partition.read(from, options) : local;
  if (!(read instanceof Promise)) return read;
  read.catch(() => {});
  return EVICTED;
}

const isOpen = ({ isTransactional, producerId, baseOffset }: BatchView, log: Log): boolean =>
  isTransactional && baseOffset >= (log.openTransaction(producerId)?.firstOffset ?? Infinity);

/** The header tells it, unless the range cuts a batch with gaps. */
function countIn(batch: BatchView, from: number, end: number): number {
  const { baseOffset, nextOffset, recordCount } = batch;
  const offsets = Math.max(0, Math.min(nextOffset, end) - Math.max(baseOffset, from));
  const most = Math.min(recordCount, offsets);
  if (most === 0 || Math.max(recordCount, offsets) === nextOffset - baseOffset) return most;
  try {
    const cursor = new RecordCursor(batch, { maxDecompressedBytes: MAX_DECOMPRESSED_BYTES });
    let count = 0;
    while (cursor.advance()) if (cursor.offset >= from && cursor.offset < end) count++;
    return count;
  } catch (error) {
    if (!(error instanceof CorruptError)) throw error;
    return most;
  }
}
