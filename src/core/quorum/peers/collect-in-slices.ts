import { nextTurn } from '../../../base/env/abortable.ts';
import type { Timers } from '../../../base/env/ports.ts';

/** The most bytes produced per turn of the event loop; that takes some milliseconds. */
const TURN_BYTES = 64 * 1024;

/**
 * Collects records that are made on demand. This takes several turns of the event loop, so that
 * other work can run. Resolves with `undefined` as soon as the records are no longer wanted.
 */
export async function collectInSlices(
  records: Iterable<Uint8Array>,
  timers: Timers,
  isWanted: () => boolean,
): Promise<Uint8Array[] | undefined> {
  const taken: Uint8Array[] = [];
  let bytes = 0;
  for (const record of records) {
    taken.push(record);
    bytes += record.length;
    if (bytes < TURN_BYTES) continue;
    bytes = 0;
    await nextTurn(timers);
    if (!isWanted()) return undefined;
  }
  return taken;
}
