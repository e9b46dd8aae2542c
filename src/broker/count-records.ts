import type { Offset } from '../model/ids.ts';
import { splitBatches } from '../records/validate-batch.ts';
import type { Partition } from '../replication/partition.ts';

const EXACT_BYTES = 128 * 1024;
const SAMPLES = 4;
const SAMPLE_BYTES = 16 * 1024;

/**
 * How many records a reader of committed records would get from an offset on. Markers, aborted records and all behind
 * an open transaction do not count. It reads the first `EXACT_BYTES`, and estimates the rest from samples.
 * Without transactions or dead letters, of which some may be erased, or if the log cannot be read, it counts offsets. Rejects only for an unexpected error.
 */
export async function countRecords(partition: Partition, offset: number): Promise<number> {
  const { log, lastStableOffset: end } = partition;
  const from = Math.max(offset, log.logStartOffset);
  if (from >= end) return 0;
  // After a restart a log has forgotten the producers that had expired, but a marker may still be its last batch.
  if (!log.hasTransactions && !log.config.hasDeadLetters && end - from > 1) return end - from;
  const exact = await countSome(partition, from, end, EXACT_BYTES);
  const rest = end - exact.end;
  let count = exact.count;
  for (let sample = 0; sample < SAMPLES; sample++) {
    const first = exact.end + Math.floor((rest * sample) / SAMPLES);
    const next = exact.end + Math.floor((rest * (sample + 1)) / SAMPLES);
    if (first === next) continue;
    const some = await countSome(partition, first, next, SAMPLE_BYTES);
    count += (next - first) * (some.end === first ? 1 : some.count / (some.end - first));
  }
  // The samples may miss all records, and a program takes 0 for done.
  return Math.max(rest > 0 ? 1 : 0, Math.round(count));
}

/** Counts by the headers of batches, from `from` up to the end that it returns. */
async function countSome(
  partition: Partition,
  from: number,
  end: number,
  maxBytes: number,
): Promise<{ readonly count: number; readonly end: number }> {
  let [count, at, left] = [0, from, maxBytes];
  while (at < end && left > 0) {
    const { abortedBatches } = partition.log;
    // Empty batches in the place of aborted ones would hide how many bytes were read.
    const options = { maxBytes: left, isolation: 'read_committed', keepsAborted: true } as const;
    const read = await partition.read(at as Offset, options);
    if (!read.ok) break;
    for (const batch of read.batches.flatMap(splitBatches)) {
      if (batch.isControl || abortedBatches?.has(batch)) continue;
      const offsets = Math.min(batch.nextOffset, end) - Math.max(batch.baseOffset, at);
      count += Math.max(0, Math.min(batch.recordCount, offsets));
    }
    read.release?.();
    if (read.nextOffset <= at) break;
    at = Math.min(read.nextOffset, end);
    left -= read.bytes;
  }
  return { count, end: at };
}
