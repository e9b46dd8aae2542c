import { nextTurn } from '../../../../base/env/abortable.ts';
import type { Timers } from '../../../../base/env/ports.ts';
import { firstIndex } from '../../../../base/model/first-index.ts';
import { splitBatches } from '../../../records/validate-batch.ts';
import { scanLog } from '../../read/scan.ts';
import type { LiveLog } from '../derived-state.ts';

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
  for await (const read of scanLog(log, { from, to, pause: () => nextTurn(timers) })) {
    signal.throwIfAborted();
    for (const { baseOffset, nextOffset, recordCount } of read.batches.flatMap(splitBatches)) {
      if (recordCount === 0) continue;
      if (bounds.at(-1) === baseOffset) bounds[bounds.length - 1] = nextOffset;
      else bounds.push(baseOffset, nextOffset);
    }
  }
  return (at) => at < to && countUpTo(bounds, at) % 2 === 0;
}

const countUpTo = (ascending: readonly number[], limit: number): number =>
  firstIndex(ascending.length, (at) => ascending[at]! > limit);
