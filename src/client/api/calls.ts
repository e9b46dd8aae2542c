import type { VarveError } from '../errors.ts';

/** Limits of a call to the cluster. */
export interface CallOptions {
  /** Gives up waiting: the call rejects with the signal's reason. A change may still happen. */
  readonly signal?: AbortSignal;
  /** Time limit of the call with all its retries, in ms; the client's by default. */
  readonly timeoutMs?: number;
}

/**
 * The result of one item of a list. If `error` is set, the other fields have no meaning. A call that
 * changes the items rejects if one has failed, and its error has these results as `outcomes`.
 */
export type Outcome<T> = T & { readonly error: VarveError | undefined };

/** An option of the calls that can be tried without effect. */
export interface ValidateOption {
  /** True to check only, and change nothing. */
  readonly validateOnly?: boolean;
}

/** The option of calls that can lose something as a side effect. */
export interface ForceOption {
  /** True confirms the loss. Otherwise the call fails with POLICY_VIOLATION, and names it. */
  readonly force?: boolean;
}

/** Options of `close`. */
export interface CloseOptions {
  /** Gives up waiting for handlers, and for records that are not yet stored: those fail. */
  readonly signal?: AbortSignal;
}

/** What consumers, members, pipelines, queues, replays, projections and views have in common. */
export interface Running extends AsyncDisposable {
  /**
   * Begins no more work, and lets the work in progress finish. It returns at once, so a handler or
   * a signal listener may call it. It cannot be undone.
   */
  stop(): void;
  /**
   * Stops, stores the progress, and frees all that it holds. Call it, or that of the client, also
   * after `stop`.
   */
  close(options?: CloseOptions): Promise<void>;
  /**
   * Resolves when the work has ended: after `stop` or `close`, or with `until: 'end'`. Rejects with
   * the first error that ends it. A loop that is left by `break` or by an error of its own body
   * does not settle it, as another loop may follow.
   */
  readonly done: Promise<void>;
}
