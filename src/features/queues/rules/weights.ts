import { type Chunk, decodeChunk } from './job-chunks.ts';
import { SharedTexts } from './shared-texts.ts';

/** What the parts of a queue take of the heap, in bytes, beyond their `FIXED_BYTES`. */
export const WEIGHTS = {
  openPartition: 11_000,
  /** Without its jobs. */
  chunk: 120,
  job: 236,
  fatalError: 500,
  drop: 100,
  busyKey: 260,
  /** The typed array of a key that blocks records. It counts from the first, as only that is stored. */
  blockedList: 250,
  throttledKey: 330,
  restingKey: 90,
  /** A record that was read ahead, without its bytes. */
  offer: 700,
  /** At the coordinator. */
  storedChunk: 300,
} as const;

/** Each key that blocks records pays for a chunk, as its next job may be alone in one. */
export const weighLayout = (chunks: number, blockingKeys: number): number =>
  Math.max(chunks, blockingKeys) * WEIGHTS.chunk + blockingKeys * WEIGHTS.blockedList;

/** Outside the heap. */
export const BLOCKED_RECORD_BYTES = 2;

/**
 * What stored jobs will take of the heap. It decodes one chunk at a time, as all may not fit.
 *
 * @throws CorruptError
 */
export function weighChunks(chunks: readonly Chunk[], hasThrottle: boolean): number {
  const errors = new SharedTexts();
  const startedKeys = new Set<number>();
  let [bytes, blockingKeys] = [0, 0];
  for (const chunk of chunks) {
    const { jobs, drops } = decodeChunk(chunk);
    bytes += jobs.length * WEIGHTS.job + drops.length * WEIGHTS.drop;
    for (const { lastError, fatalError, keyHash, startedKeyHash, blocksOthers } of jobs) {
      errors.replace('', lastError);
      if (fatalError !== undefined) bytes += WEIGHTS.fatalError;
      if (keyHash !== undefined) bytes += WEIGHTS.busyKey;
      if (blocksOthers) blockingKeys++;
      if (hasThrottle && startedKeyHash !== undefined) startedKeys.add(startedKeyHash);
    }
  }
  bytes += weighLayout(chunks.length, blockingKeys);
  return bytes + errors.bytes + startedKeys.size * WEIGHTS.throttledKey;
}
