import type { CallOptions } from './calls.ts';
import type { ConsumerRecord } from './records.ts';

/** What an unfinished job does. `describeQueue` counts the jobs of each state. */
export type JobState = 'waiting' | 'running' | 'retrying';

/** A job that is not finished. A redriven one has the topic, partition and offset that it first had. */
export interface UnfinishedJob extends ConsumerRecord<Uint8Array, Uint8Array> {
  /**
   * Names it in `retryJobs` and `dropJobs`. It is `TOPIC/PARTITION/OFFSET`, unless the job was
   * redriven.
   */
  readonly id: string;
  /** What it does. */
  readonly state: JobState;
  /** How many of its attempts have failed. */
  readonly failures: number;
  /** The start of the error of the last one; null if there is none. */
  readonly lastError: string | null;
  /** The stack trace of that error. Absent if it is not known, as after a change of leader. */
  readonly stack?: string | undefined;
  /** When its back-off or postponement ends, in ms since 1970; null if it waits for no time. */
  readonly dueMs: number | null;
  /** The `id` of the worker that runs it; null if there is none, or it is changing brokers. */
  readonly workerId: string | null;
  /** Whether it waits for an earlier job of its key, or for that key's limits. */
  readonly isBlocked: boolean;
}

/** Options of `Admin.listJobs`. */
export interface ListJobsOptions extends CallOptions {
  /** All states by default. */
  readonly state?: JobState | undefined;
  /** The most jobs of the page: 100 by default, and up to 1,000. It also ends at about 1 MiB. */
  readonly limit?: number | undefined;
  /** `cursor` of the page before. */
  readonly cursor?: string | undefined;
}

/** One page of `listJobs`. */
export interface JobPage {
  /** By topic, partition and offset. A page before the last may be short or empty. */
  readonly jobs: readonly UnfinishedJob[];
  /** Asks for the next page. Undefined on the last one. */
  readonly cursor: string | undefined;
}

/** What `retryJobs` or `dropJobs` has done. */
export interface SteeredJobs {
  /** The number of jobs that it has changed. */
  readonly count: number;
  /** The others that it was given, each with the reason in words. */
  readonly skipped: readonly { readonly id: string; readonly reason: string }[];
}

/** One `run` or loop of a client, a worker in another language, or a share consumer. */
export interface QueueWorker {
  /** Unique within the queue. A share consumer's is its member id. */
  readonly id: string;
  /** The name that its client gives itself. */
  readonly clientId: string;
  /** As whom it has logged in. */
  readonly principal: string;
  /** The worker's IP address. */
  readonly host: string;
  /** When its oldest stream began, in ms since 1970. */
  readonly sinceMs: number;
  /** How many jobs it holds. */
  readonly running: number;
}

/** The methods of `Admin` for the unfinished jobs and the workers of a queue. */
export interface JobMethods {
  /** A page of the unfinished jobs of a queue. Jobs behind an open transaction are left out. */
  listJobs(name: string, options?: ListJobsOptions): Promise<JobPage>;

  /**
   * Ends the back-off or postponement of these jobs, or the back-off of all jobs. They keep their
   * attempts.
   */
  retryJobs(
    name: string,
    choice: { readonly ids: readonly string[] } | { readonly all: true },
    options?: CallOptions,
  ): Promise<SteeredJobs>;

  /** Finishes jobs without running them, and without a dead letter. It skips jobs that run. */
  dropJobs(
    name: string,
    choice: { readonly ids: readonly string[] },
    options?: CallOptions,
  ): Promise<SteeredJobs>;

  /** The workers of a queue, the oldest first. */
  listWorkers(name: string, options?: CallOptions): Promise<QueueWorker[]>;
}
