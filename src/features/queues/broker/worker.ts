import type { ApiError } from '../../../base/model/errors.ts';
import type { TopicPartition } from '../../../base/model/ids.ts';
import type { QueueWorker } from '../../../base/rpc/generated/varve/v1/job.ts';
import type { QueueImage } from '../../../core/metadata/queues.ts';
import type { Job } from '../rules/job-chunks.ts';
import type { Offer } from './job-records.ts';
import type { QueuePartition } from './queue-partition.ts';

/**
 * A worker is checked this often within the time of a lock. A broker that stands still counts no
 * checks.
 */
export const CHECKS_PER_LOCK = 4;

/** What waits at this broker. The numbers are 1 plus the highest priority, or 0 for nothing. */
export interface Backlog {
  readonly jobs: number;
  readonly suspects: number;
  /** Whether a worker has capacity for it. */
  readonly isTaken: boolean;
  /** Whether the rate or the concurrency of the queue allows no more jobs now. */
  readonly isAtLimit: boolean;
}

export type WorkerIdentity = Omit<QueueWorker, 'running'>;

/** The queue on this broker, as its workers see it. */
export interface WorkerHost {
  readonly queue: QueueImage;
  readonly workers: Iterable<Worker>;
  /** Makes the queue hand out jobs, and call `flush`. */
  wake(): void;
  /** A worker has finished a job without running it. */
  skipped(): void;
  /** Undefined unless this broker leads the partition, and has it open. One at rest has no locks. */
  find(place: TopicPartition): QueuePartition | undefined;
  /** Whether the queue has the partition, and this broker has not loaded it. */
  awaits(place: TopicPartition): boolean;
}

/**
 * Whoever gets jobs from a `Dispatcher`: the stream of a gRPC worker, or the share session of a
 * Kafka client.
 */
export interface Worker {
  readonly identity: WorkerIdentity;
  readonly isClosed: boolean;
  /** How many more jobs it takes now. */
  readonly freeCapacity: number;
  /** How many jobs the worker gets in each round. */
  readonly batchSize: number;
  readonly maySuspect: boolean;
  heldJobs(): Iterable<Job>;
  /** Whether it takes jobs of this partition. */
  reads(partition: QueuePartition): boolean;
  deliver(from: QueuePartition, offer: Offer): void;
  /** Takes a run of up to `most` jobs, if there is one. Returns their number. */
  takeRun?(from: QueuePartition, most: number): number;
  /** Sends what is new. */
  flush(backlog: Backlog): void;
  /** This broker no longer leads the partition. */
  forget(ended: QueuePartition): void;
  /** A share of `CHECKS_PER_LOCK` of this time has passed. Ends the locks that are over. */
  check(lockMs: number): void;
  /** Ends the worker. The attempts of its jobs do not count. */
  fail(error: ApiError): void;
}
