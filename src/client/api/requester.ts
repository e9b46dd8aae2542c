import type { CallOptions, CloseOptions } from './calls.ts';
import type { ProducerRecord } from './records.ts';
import type { InputOf, OutputOf, Serialization } from './serialization.ts';

/** Options of `Client.requester`. */
export interface RequesterOptions<
  K extends Serialization = 'bytes',
  V extends Serialization = 'bytes',
  R extends Serialization = 'json',
> {
  /** How the keys of jobs are written; `bytes` by default. */
  readonly key?: K;
  /** How their values are written; `bytes` by default. */
  readonly value?: V;
  /** How results are read; `json` by default, as for workers. */
  readonly result?: R;
  /** How long `close` waits for results; 10,000 by default. */
  readonly closeTimeoutMs?: number;
}

/** A job to send. */
export interface JobRequest<K, V> extends Omit<ProducerRecord<K, V>, 'topic' | 'deduplicationId'> {
  /** A topic of the queue. It may be left out if the queue has only one. */
  readonly topic?: string;
}

/** Options of `Requester.request`. */
export interface RequestOptions extends CallOptions {
  /** True (the default): no worker begins the job after `timeoutMs`. False: it still runs then. */
  readonly expires?: boolean;
}

/** Sends jobs to a queue, and waits for their results. Any number of requests may be under way. */
export interface Requester<
  K extends Serialization = 'bytes',
  V extends Serialization = 'bytes',
  R extends Serialization = 'json',
> extends AsyncDisposable {
  /**
   * Resolves with what the job's handler returns, or with `null` if that is nothing. Rejects with
   * JOB_FAILED when the job is rejected or its last attempt has failed, and with REQUEST_TIMED_OUT
   * after `timeoutMs`. After a timeout the job may have run, or still be running.
   */
  request(
    job: JobRequest<InputOf<K>, InputOf<V>>,
    options?: RequestOptions,
  ): Promise<OutputOf<R> | null>;

  /**
   * Takes no more requests, and waits for those under way, at most for `closeTimeoutMs` or until the
   * signal aborts. The others reject with CLOSED, and their jobs may still run.
   */
  close(options?: CloseOptions): Promise<void>;
}
