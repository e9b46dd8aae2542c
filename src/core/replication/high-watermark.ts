import { type Offset, offset } from '../../base/model/ids.ts';

/**
 * The new high watermark: the lowest flushed offset of the replicas that are or may be in sync. It
 * never moves back.
 *
 * @param flushedOffsets exclusive; one for each of those replicas, including the leader
 */
export function nextHighWatermark(current: Offset, flushedOffsets: readonly Offset[]): Offset {
  let lowest = Number.MAX_SAFE_INTEGER;
  for (const flushed of flushedOffsets) lowest = Math.min(lowest, flushed);
  return flushedOffsets.length === 0 || lowest <= current ? current : offset(lowest);
}
