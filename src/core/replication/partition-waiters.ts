import type { Offset } from '../../base/model/ids.ts';
import type { HandedOverWrites } from './handed-over-writes.ts';
import type { OffsetWaiters } from './offset-waiters.ts';

/** The requests that wait in a partition, by the offset that they wait for. */
export interface PartitionWaiters {
  /** Produce requests with acks=leader. */
  readonly flushed: OffsetWaiters;
  /** Produce requests with acks=all, and readers at the end. */
  readonly highWatermark: OffsetWaiters;
  /** Readers of committed records at the end. */
  readonly lastStable: OffsetWaiters;
  /** Deletions of records, which wait for the log start of all in-sync replicas. */
  readonly logStart: OffsetWaiters;
  /** Produce requests from a leadership that has ended. Most partitions never have one. */
  handedOver: HandedOverWrites | undefined;
}

/**
 * Settles the waiters for the high watermark and the last stable offset. The second rises only with
 * the first.
 */
export function releaseReadable(
  { highWatermark, lastStable, handedOver }: PartitionWaiters,
  log: { readonly highWatermark: Offset; readonly lastStableOffset: Offset },
): void {
  highWatermark.release(log.highWatermark);
  if (lastStable.size > 0) lastStable.release(log.lastStableOffset);
  handedOver?.check();
}
