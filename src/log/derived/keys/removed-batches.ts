import { nextTurn } from '../../../env/abortable.ts';
import type { Timers } from '../../../env/ports.ts';
import { offset } from '../../../model/ids.ts';
import { splitBatches } from '../../../records/validate-batch.ts';
import type { LiveLog } from '../derived-state.ts';

const READ_BYTES = 256 * 1024;

/**
 * Reads a compacted range of a log, and returns a test of whether an offset has lost its whole
 * batch. Only this tells of aborted records there, as the log forgets their transactions.
 */
export async function findRemovedBatches(
  log: LiveLog,
  { from, to }: { readonly from: number; readonly to: number },
  timers: Timers,
  signal: AbortSignal,
): Promise<(at: number) => boolean> {
  // The start and the end of each run of batches with records, in turn.
  const bounds: number[] = [];
  for (let at = from; Math.max(at, log.logStartOffset) < to; ) {
    at = Math.max(at, log.logStartOffset);
    const read = await log.read(offset(at), READ_BYTES, log.logEndOffset);
    signal.throwIfAborted();
    if (!read.ok && at < log.logStartOffset) continue;
    if (!read.ok) throw new Error(read.detail);
    for (const { baseOffset, nextOffset, recordCount } of read.batches.flatMap(splitBatches)) {
      at = nextOffset;
      if (recordCount === 0) continue;
      if (bounds.at(-1) === baseOffset) bounds[bounds.length - 1] = nextOffset;
      else bounds.push(baseOffset, nextOffset);
    }
    read.release?.();
    await nextTurn(timers);
  }
  return (at) => at < to && countUpTo(bounds, at) % 2 === 0;
}

function countUpTo(ascending: readonly number[], limit: number): number {
  let low = 0;
  for (let high = ascending.length; low < high; ) {
    const middle = (low + high) >>> 1;
    if (ascending[middle]! <= limit) low = middle + 1;
    else high = middle;
  }
  return low;
}
