import type { ApiError } from '../../model/errors.ts';
import type { Offer } from './job-records.ts';
import type { QueuePartition } from './queue-partition.ts';

/**
 * A worker is checked this often within the time of a lock. A broker that stands still counts no
 * checks.
 */
export const CHECKS_PER_LOCK = 4;

/**
 * Whoever gets jobs from a `Dispatcher`: the stream of a gRPC worker, or the share session of a
 * Kafka client.
 */
export interface Worker {
  readonly isClosed: boolean;
  readonly hasRoom: boolean;
  readonly maySuspect: boolean;
  /** Whether it takes jobs of this partition. */
  reads(partition: QueuePartition): boolean;
  deliver(from: QueuePartition, offer: Offer): void;
  /** Sends what is new. */
  flush(): void;
  /** This broker no longer leads the partition. */
  forget(ended: QueuePartition): void;
  /** Ends the locks that have lasted for `CHECKS_PER_LOCK` checks. */
  check(lockMs: number): void;
  /** Ends the worker. The attempts of its jobs do not count. */
  fail(error: ApiError): void;
}
