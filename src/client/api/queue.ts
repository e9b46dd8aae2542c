import type { CloseOptions, Running } from './calls.ts';
import type { HandlerContext } from './group.ts';
import type { ConsumerRecord } from './records.ts';
import type { InputOf, OutputOf, Serialization } from './serialization.ts';

/** Options of `Client.queue`. */
export interface QueueOptions<
  K extends Serialization = 'bytes',
  V extends Serialization = 'bytes',
  R extends Serialization = 'json',
> {
  /** `bytes` by default. */
  readonly key?: K;
  /**
   * `bytes` by default. A record that cannot be deserialized becomes a dead letter, but a rejected
   * promise of `deserialize` is only a failed attempt.
   */
  readonly value?: V;
  /** How results are written for a `Requester` that waits for them; `json` by default. */
  readonly result?: R;
  /** How long `close` waits for running jobs; 10,000 by default. */
  readonly closeTimeoutMs?: number;
}

/** Options of `Job.retry`. */
export interface RetryOptions {
  /** How long the job waits, up to a year; the queue's back-off by default. */
  readonly delayMs?: number;
  /**
   * Why the attempt failed. Shown as the job's `lastError`, or in the dead letter after the last
   * attempt.
   */
  readonly reason?: unknown;
}

/**
 * A record that a queue has handed to this worker. Call at most one of its methods. Each resolves
 * when the outcome is stored, and rejects with JOB_LOST if that cannot be confirmed. You need not
 * await it.
 */
export interface Job<K = Uint8Array, V = Uint8Array, R = unknown> extends ConsumerRecord<K, V> {
  /** Counted from 1. */
  readonly attempt: number;

  /** The job is done. If a `Requester` sent the job, it receives the result. */
  accept(result?: R | null): Promise<void>;

  /**
   * This attempt has failed. The job is redelivered later, or becomes a dead letter if it was the
   * last attempt.
   */
  retry(options?: RetryOptions): Promise<void>;

  /**
   * The job is redelivered after a delay of up to a year, and this attempt does not count. With
   * `order: 'key'` the later jobs of its key wait, too.
   */
  postpone(options: { readonly delayMs: number }): Promise<void>;

  /** Makes the job a dead letter now. */
  reject(reason?: unknown): Promise<void>;
}

/** Works on one job. If a `Requester` sent the job, it receives the return value. */
export type JobHandler<K, V, R = unknown> = (
  job: Job<K, V, R>,
  context: HandlerContext,
  // biome-ignore lint/suspicious/noConfusingVoidType: a handler may return the promise of `job.reject`
) => R | null | void | PromiseLike<R | null | void>;

/** Options of `Queue.run`. */
export interface WorkOptions<K = unknown, V = unknown> {
  /** How many jobs run at a time; 16 by default, and at most 10,000. */
  readonly concurrency?: number;
  /**
   * After this long a handler's signal aborts, and its attempt has failed; 30 minutes by default.
   */
  readonly timeoutMs?: number;
  /**
   * Called when a handler has thrown or timed out, at every attempt. Without it the client warns,
   * at most every 10 s.
   */
  onError?(error: unknown, job: Job<K, V>): unknown;
}

/** Works on the jobs of a queue, beside any number of other workers. */
export interface Queue<
  K extends Serialization = 'bytes',
  V extends Serialization = 'bytes',
  R extends Serialization = 'json',
> extends Running {
  /**
   * Calls the handler for each job. If the handler returns, the job is accepted. If it throws, the
   * job is retried. Resolves after `stop` or `close`.
   */
  run(handler: JobHandler<OutputOf<K>, OutputOf<V>, InputOf<R>>): Promise<void>;
  /** Like `run(handler)`, with options such as `concurrency`. */
  run(
    options: WorkOptions<OutputOf<K>, OutputOf<V>>,
    handler: JobHandler<OutputOf<K>, OutputOf<V>, InputOf<R>>,
  ): Promise<void>;

  /** One job at a time. Asking for the next one accepts a job, and leaving the loop retries it. */
  [Symbol.asyncIterator](): AsyncIterator<Job<OutputOf<K>, OutputOf<V>, InputOf<R>>, undefined>;

  /**
   * Stops starting jobs, waits for running ones, and disconnects once their outcomes are stored. It
   * waits for jobs at most for `closeTimeoutMs` or until the signal aborts, and never for the
   * handler or loop that calls it. Unfinished jobs go to other workers, and their attempts do not
   * count.
   */
  close(options?: CloseOptions): Promise<void>;
}
